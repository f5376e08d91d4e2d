# The library in builds of others: a shared one, installed; and as a part of a project that has it from git.

bats_require_minimum_version 1.5.0
# bats file_tags=long
load ../lib/place.bash
load ../lib/consumer.bash
load ../lib/guest.bash
load ../lib/postgresql.bash

# Built beside the build that is tested, and with its flags: ccache has all objects.
setup_file() {
  TOP=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
  INSTALLED=$BATS_FILE_TMPDIR/installed
  export TOP INSTALLED
  local build=${DEXLOCK_BIN%/bin}-shared part
  cmake -S "$TOP" -B "$build" --preset ci -DBUILD_SHARED_LIBS=ON -DDEXLOCK_TESTS=OFF \
    -DDEXLOCK_{ETCD,KUBERNETES,POSTGRESQL}=OFF
  cmake --build "$build" --parallel 2 --target dexlock dexlock_tls_plugin dexlock_s3_plugin
  for part in src packaging/library; do
    cmake --install "$build/$part" --prefix "$BATS_FILE_TMPDIR/first"
  done
  mv "$BATS_FILE_TMPDIR/first" "$INSTALLED"
  postgresql_setup_file
}

teardown_file() {
  postgresql_teardown_file
  rm -rf "${DEXLOCK_BIN%/bin}-shared"
}

setup() {
  place_setup
}

teardown() {
  place_teardown
}

@test "a shared one is found by CMake and pkg-config, and finds its plugins" {
  compiled "$INSTALLED" -o job
  examples_built "$INSTALLED" built
  export LD_LIBRARY_PATH
  LD_LIBRARY_PATH=$(dirname "$(find "$INSTALLED" -name libdexlock.so)")
  DEXLOCK_LOCAL=1 run -0 ./job
  [ "$output" = "making the report, token 1" ]
  mkdir "$INSTALLED/conf"
  echo "dir:$PLACE/listed" >"$INSTALLED/conf/lock_servers"
  run ./job
  rm -r "$INSTALLED/conf"
  [[ $status != 0 && $output == *"ignores its installation's $INSTALLED/conf"* ]]
  finds_plugins "$INSTALLED" ./job built/cron_job
}

@test "a shared one has the headers and symbols for reservations and outcomes" {
  [ -f "$INSTALLED/include/dexlock/reservation.hpp" ]
  [ -f "$INSTALLED/include/dexlock/outcome.hpp" ]
  nm --dynamic --defined-only --demangle "$(find "$INSTALLED" -name libdexlock.so)" >symbols
  for name in reserve_lock unreserve_lock unreserve_all list_reservations reservation_text note_outcome last_job; do
    grep -qE " T dexlock::$name\b" symbols
  done
}

# The project has a mind of its own: an earlier standard, a unity build, its fmt and Asio, warnings that are errors.
configure_project_with_git_copy() {
  mkdir repository
  tar -C "$TOP" --exclude=./.git --exclude=./build -cf - . | tar -C repository -xf -
  git -C repository init --quiet --initial-branch=main
  git -C repository add .
  git -C repository -c user.name=nobody -c user.email=nobody@localhost commit --quiet --message=all
  echo 'find_package(fmt REQUIRED)' >own.cmake
  cmake -S "$EXAMPLES" -B built -G Ninja -DDEXLOCK_GIT="file://$PLACE/repository" \
    -DCMAKE_PROJECT_dex-lock-examples_INCLUDE="$PLACE/own.cmake" -DCMAKE_CXX_STANDARD=20 -DCMAKE_UNITY_BUILD=ON \
    -DCMAKE_CXX_FLAGS="-O0 -Wall -Wextra -Wpedantic -Wconversion -Werror -DBOOST_ASIO_DISABLE_THREADS"
}

@test "a project that has it from git gets the library and its plugins, and keeps its own settings" {
  configure_project_with_git_copy
  run -1 grep -E '^(DEXLOCK_[^G]|BUILD_|CCACHE|CLI11|CMAKE_INSTALL_[A-Z]+DIR|CMAKE_BUILD_TYPE:[A-Z]+=.)' built/CMakeCache.txt
  [ ! -e built/compile_commands.json ]
  run -0 ninja -C built -t inputs all
  [[ $output == *libdexlock.a* ]]
  run -1 grep -E '/(apps|tests)/|dexlock_(cli|server|sim)\.' <<<"$output"
  ninja -C built -t commands cron_job >steps
  for store in etcd kubernetes postgresql s3; do
    grep -q -- "-o [^ ]*/lib/dex-lock/libdexlock_$store-" steps
  done
}

# This compiles the whole library a second time.
@test "a project that has it from git takes locks, also through a plugin" {
  configure_project_with_git_copy
  cmake --build built --parallel 2 --target cron_job
  DEXLOCK_LOCAL=1 run -0 built/cron_job
  [ "$output" = "making the report, token 1" ]
  has_private_names built/_deps/dexlock-build/{packaging/library/libdexlock.a,lib/dex-lock/*.so}
  unanswered tls
  run -1 built/cron_job
  [[ $output == *"cannot be reached"* ]]
  finds_plugins built built/cron_job
  rm -r conf
  postgresql_setup
  configured "$URL"
  on_new_host run -0 --separate-stderr built/cron_job
  [[ $output == "making the report, token "* ]]
  on_new_host run -0 dex-lock history nightly-report
  [[ $output == *released* ]]
}
