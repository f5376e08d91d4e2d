# The library as programs find it once it is installed: by CMake and by pkg-config; and the examples.

bats_require_minimum_version 1.5.0
# bats file_tags=plain
load ../lib/place.bash
load ../lib/consumer.bash

setup_file() {
  INSTALLED=$BATS_FILE_TMPDIR/installed
  BUILT=$BATS_FILE_TMPDIR/examples
  export INSTALLED BUILT
  # Installed and then moved: nothing of it depends on where it was put.
  cmake --install "${DEXLOCK_BIN%/bin}" --prefix "$BATS_FILE_TMPDIR/first" >/dev/null
  mv "$BATS_FILE_TMPDIR/first" "$INSTALLED"
  examples_built "$INSTALLED" "$BUILT"
}

setup() {
  place_setup
}

teardown() {
  place_teardown
}

@test "pkg-config: a program is compiled with what it prints, and finds the lock held" {
  compiled "$INSTALLED" -o bin/job
  DEXLOCK_LOCAL=1 run -0 dex-lock run nightly-report -- job
  [[ $output == "skipped: "* ]]
  DEXLOCK_LOCAL=1 run -0 job
  [ "$output" = "making the report, token 2" ]
}

@test "the cron job is skipped by a late host, and runs again on the next day" {
  local at=$BATS_TEST_DIRNAME/../lib/at-time
  export TZ=UTC
  one_store
  run -0 on_host punctual "$at" '2030-05-01 03:00:00' "$BUILT/cron_job"
  [ "$output" = "making the report, token 1" ]
  run -0 on_host late "$at" '2030-05-01 03:10:00' "$BUILT/cron_job"
  [[ $output == "skipped: "* ]]
  run -0 on_host late "$at" '2030-05-02 03:00:00' "$BUILT/cron_job"
  [[ $output == "making the report, token "* ]]
}

@test "a program that lies elsewhere finds the plugins of the library that it is linked to" {
  compiled "$INSTALLED" -o job
  finds_plugins "$INSTALLED" ./job "$BUILT/cron_job"
}

@test "a program whose plugins were moved away says what to do, and that helps" {
  cp -r "$INSTALLED" tree
  compiled "$PLACE/tree" -o job
  mv tree moved
  unanswered tls
  run -1 ./job
  [[ $output == *"TLS: libdexlock_tls-"*".so was not found in the library search path"*"LD_LIBRARY_PATH" ]]
  LD_LIBRARY_PATH=$(dirname "$(find "$PLACE/moved" -name 'libdexlock_tls-*.so')") run -1 ./job
  [[ $output == *"cannot be reached"* ]]
}

@test "the installed manual has no dead links" {
  "$BATS_TEST_DIRNAME/../lint/links" "$INSTALLED/share/doc/dex-lock"
}

@test "an installation leaves the plugins of earlier versions as they are" {
  local directory file
  directory=$(cd "$INSTALLED" && dirname "$(find . -name 'libdexlock_tls*.so')")
  mkdir -p "tree/$directory"
  # The plugins of 0.4.0 and earlier have no version in their names.
  for file in libdexlock_{etcd,kubernetes,postgresql,s3,tls}{,-0.4.1}.so; do
    echo "the earlier $file" >"tree/$directory/$file"
  done
  sha256sum "tree/$directory"/* >before
  cmake --install "${DEXLOCK_BIN%/bin}" --prefix "$PLACE/tree" >/dev/null
  sha256sum --check --quiet before
  compiled "$PLACE/tree" -o job
  finds_plugins "$INSTALLED" ./job
}

@test "the library goes into a shared object" {
  compiled "$INSTALLED" -shared -fPIC -o job.so
  DEXLOCK_LOCAL=1 run -0 python3 -c 'import ctypes; ctypes.CDLL("./job.so").main()'
  [ "$output" = "making the report, token 1" ]
}

@test "the worker, the semaphore and the coroutines do what they say" {
  export DEXLOCK_LOCAL=1
  DATABASE_URL="" run -1 "$BUILT/worker"
  DATABASE_URL=dir:$PLACE/store run -0 "$BUILT/worker"
  [ "${lines[2]}" = "step 3 with token 1" ]
  run -0 "$BUILT/semaphore"
  [[ $output == "downloading; safe for "* ]]
  run -0 within "$PATIENCE" "$BUILT/awaitable"
  [ "$output" = "held with token 1
the second one gave up
released" ]
}

# until_file NAME FILE COMMAND...: starts COMMAND, whose input ends once FILE exists.
until_file() {
  local name=$1
  shift
  # shellcheck disable=SC2016  # for the other shell
  beside "$name" sh -c 'until [ -e "$0" ]; do sleep 0.02; done | "$@"' "$@"
}

@test "the observer is told who leads, from leader to leader" {
  until_file watch "$PLACE/enough" "$BUILT/election" watch
  eventually grep -qx "leader: nobody" "$PLACE/watch.out"
  until_file one "$PLACE/resign" "$BUILT/election" lead host1:80
  eventually grep -qx "leader: host1:80" "$PLACE/watch.out"
  dex-lock show-lock leader | grep -qF 'value of token 1: "host1:80"'
  until_file two "$PLACE/enough" "$BUILT/election" lead host2:80
  touch "$PLACE/resign"
  eventually grep -qx "leader: host2:80" "$PLACE/watch.out"
  touch "$PLACE/enough"
  [ "$(status_of one)$(status_of two)$(status_of watch)" = 000 ]
}

@test "a leader that loses its lock steps down, although its input stays open" {
  one_store
  mkfifo requests
  beside leader sh -c 'exec "$@" <>requests' sh "$BUILT/election" lead host1:80
  echo request >requests
  eventually grep -qx "serving a request with token 1" leader.out
  dex-lock break leader --token 1
  [ "$(status_of leader)" = 1 ]
  grep -q '^stepping down: the lock was taken away' leader.err
}

# bats test_tags=long
@test "the guide's recipe runs once per tick, and its fixture gives each test new locks" {
  local flags
  # shellcheck disable=SC2016  # The backticks end a block of Markdown.
  sed -nE '/^#include <(ctime|gtest.*)>/,/^```/{/^```/!p}' "$EXAMPLES/../docs/library.md" >guide.cpp
  flags=$(PKG_CONFIG_PATH=$(dirname "$(find "$INSTALLED" -name dexlock.pc)") pkg-config --cflags --libs dexlock gtest_main)
  # shellcheck disable=SC2086  # The flags are separate arguments.
  g++ -std=c++23 -O0 -Wall -Wextra -Werror guide.cpp -o guide $flags
  one_store
  mkdir temporary
  TZ=UTC TEST_TMPDIR=$PLACE/temporary/ run -0 --separate-stderr \
    "$BATS_TEST_DIRNAME/../lib/at-time" '2030-05-01 00:00:00' ./guide --gtest_repeat=3
  [ "$(grep -c 'PASSED.* 1 test' <<<"$output")" = 3 ]
  [ -z "$stderr" ]
  rmdir temporary
}
