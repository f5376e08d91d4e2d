# The examples of 0.6.0 build and work unchanged with today's installed libraries.
# bats file_tags=long,plain
bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/consumer.bash
load installed.bash

setup_file() {
  local top=$BATS_TEST_DIRNAME/../..
  git -C "$top" cat-file -e 'dfe67211^{commit}' 2>/dev/null || return 0
  install_libraries
  git -C "$top" archive dfe67211 examples | tar -x -C "$INSTALLED"
  export BUILT=$BATS_FILE_TMPDIR/built
  EXAMPLES=$INSTALLED/examples examples_built "$INSTALLED" "$BUILT"
}

setup() {
  [ -n "${BUILT-}" ] || skip "the git history is missing"
  place_setup
  one_store
}

teardown() {
  place_teardown
}

@test "the cron job of 0.6.0 runs, unless the command holds its lock" {
  run -0 "$BUILT/cron_job"
  [ "$output" = "making the report, token 1" ]
  run -0 dex-lock run nightly-report -- "$BUILT/cron_job"
  [[ $output == "not now: "* ]]
}

@test "the workers of 0.6.0 run in all three languages" {
  run -0 "$BUILT/worker"
  [ "$output" = "$(printf 'step %d with token 1\n' 1 2 3)" ]
  run -0 python3 "$INSTALLED/examples/worker.py"
  [ "$output" = "$(printf 'row %d with token 1\n' 1 2 3)" ]
  run -0 node "$INSTALLED/examples/worker.mjs"
  [ "$output" = "$(printf 'row %d with token 2\n' 1 2 3)" ]
}

@test "the semaphore and the coroutines of 0.6.0 run" {
  run -0 "$BUILT/semaphore"
  [[ $output == "downloading; safe for "* ]]
  run -0 within "$PATIENCE" "$BUILT/awaitable"
  [ "$output" = $'held with token 1\nthe second one gave up\nreleased' ]
}

@test "the observer of 0.6.0 finds the leader" {
  mkfifo input
  beside leader sh -c 'exec "$@" <>input' sh "$BUILT/election" lead host1:80
  beside observer sh -c 'exec "$@" <>input' sh "$BUILT/election" watch
  eventually grep -qx "leader: host1:80" observer.out
}
