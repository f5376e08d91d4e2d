# The installed library in programs that have their own dependencies and compiler settings.
# tests/package/runtimes.bats tests another version of Boost, which it has to download.

bats_require_minimum_version 1.5.0
# bats file_tags=plain
load ../lib/place.bash
load ../lib/consumer.bash
load ../lib/guest.bash
load ../lib/missing.bash

setup_file() {
  export INSTALLED=$BATS_FILE_TMPDIR/installed
  cmake --install "${DEXLOCK_BIN%/bin}" --prefix "$INSTALLED" >/dev/null
}

setup() {
  place_setup
}

teardown() {
  place_teardown
}

gets_one_error() { # COMPILER STANDARD HEADER...
  printf '#include <dexlock/%s>\n' "${@:3}" >old.cpp
  echo 'int main() { return dexlock::Client::connect() ? 0 : 1; }' >>old.cpp
  LC_ALL=C run -1 "$1" "-std=$2" -fsyntax-only -I "$INSTALLED/include" old.cpp
  [ "$(grep -c 'error: ' <<<"$output")" -eq 1 ]
  grep -qi 'error: .*C++23' <<<"$output"
}

@test "the library and its plugins contain their dependencies under private names" {
  has_private_names "$(find "$INSTALLED" -name libdexlock.a)" "$INSTALLED"/lib*/dex-lock/*.so
}

@test "a program whose Asio has no threads takes a lock" {
  locks_with_own_asio "$INSTALLED" -DBOOST_ASIO_DISABLE_THREADS
}

# bats test_tags=long
@test "a program whose Asio tracks handlers takes a lock" {
  locks_with_own_asio "$INSTALLED" -DBOOST_ASIO_ENABLE_HANDLER_TRACKING
}

# bats test_tags=long
@test "a program whose Asio has no epoll takes a lock" {
  locks_with_own_asio "$INSTALLED" -DBOOST_ASIO_DISABLE_EPOLL
}

# bats test_tags=long
@test "a program whose Asio uses io_uring takes a lock" {
  g++ -x c++ -o probe - -luring <<<'#include <liburing.h>
    int main() { io_uring ring; return io_uring_queue_init(1, &ring, 0) != 0; }'
  ./probe || skip "this system does not permit io_uring"
  locks_with_own_asio "$INSTALLED" -DBOOST_ASIO_HAS_IO_URING -DBOOST_ASIO_DISABLE_EPOLL -luring
}

# bats test_tags=long
@test "a program with AddressSanitizer finds the plugins" {
  compiled "$INSTALLED" -fsanitize=address -o job
  finds_plugins "$INSTALLED" ./job
}

@test "an older standard gets one error, which names C++23" {
  gets_one_error g++ c++17 client.hpp lease.hpp
}

# bats test_tags=long
@test "every header that needs C++23 gives that error, with both compilers" {
  local header clang
  for header in "$INSTALLED"/include/dexlock/*; do
    [[ $header == */exit_status.hpp ]] || gets_one_error g++ c++17 "${header##*/}"
  done
  gets_one_error g++ c++20 client.hpp
  clang=$(command -v clang++-19 || command -v clang++) || skip_missing "clang is not installed"
  gets_one_error "$clang" c++20 client.hpp
}
