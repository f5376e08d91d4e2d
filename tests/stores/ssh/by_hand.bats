# Breaking, holding and handing over where the lock servers are plain files behind ssh.
bats_require_minimum_version 1.5.0

setup() {
  load ../../lib/ssh_locks.bash
  locks_setup
  init-lock x
}

teardown() {
  locks_teardown
}

@test "a holder is broken at once, also while a server is dark" {
  get-lock x 600
  run -64 dex-lock break x
  [[ $output == *"token 1"*"dex-lock break x --token 1"* ]]
  sshd_dark 2
  run -0 within 60 dex-lock break x --token 1
  [ "$(on_host other within 60 get-lock --print-token x 600)" = 2 ]
  run -1 within 60 get-lock --verbose x 600
  [[ $output == *"taken away"* ]]
  run -1 within 60 dex-lock break x --token 9
  [[ $output == *"token 2"* ]]
}

@test "without a majority nothing is broken, and it is said" {
  get-lock x 600
  sshd_stop 1
  sshd_stop 3
  run -1 within 60 dex-lock break x --token 1
  [[ $output == *"too few lock servers "*" (2 of 3 needed)"* ]]
  run -1 within 60 dex-lock freeze x
  sshd_start 1
  wait_for 180 get-lock x 600
  [ "$(get-lock --print-token x 600)" = 1 ]
}

@test "nobody gets a frozen lock; once it is unfrozen, a waiting command does" {
  within 60 dex-lock freeze x --note 'disk swap'
  run -1 get-lock --verbose x 30
  [[ $output == *"on hold: disk swap"* ]]
  dex-lock run --verbose x -- touch "$BATS_TEST_TMPDIR/ran" 2>"$BATS_TEST_TMPDIR/said" 3>&- 4>&- &
  waiter=$!
  wait_for 180 grep -q 'on hold: disk swap' "$BATS_TEST_TMPDIR/said"
  [ ! -e "$BATS_TEST_TMPDIR/ran" ]
  sshd_kill9 3
  within 60 dex-lock unfreeze x
  wait "$waiter"
  [ -e "$BATS_TEST_TMPDIR/ran" ]
}

@test "there is no line to hand it over to: it is kept" {
  get-lock x 600
  run -1 within 60 dex-lock handover x
  [[ $output == *"a handover needs a queue"* ]]
  [ "$(get-lock --print-token x 600)" = 1 ]
}

@test "all locks move away from plain files, which refuse those that were never used" {
  mkdir "$BATS_TEST_TMPDIR/new"
  echo "dir:$BATS_TEST_TMPDIR/store" >"$BATS_TEST_TMPDIR/new/lock_servers"
  get-lock x 600
  run -1 within 60 dex-lock migrate --all --to "$BATS_TEST_TMPDIR/new"
  [[ $output == *"switch your clients to the new configuration"*"x was not moved: on the old lock servers: on hold, but still held by"* ]]
  run -77 within 60 get-lock unused
  [[ $output == *"refuses new lock names"*"to group "*": dir:"* ]]
  run -125 within 60 dex-lock run unused -- touch "$BATS_TEST_TMPDIR/ran"
  [ ! -e "$BATS_TEST_TMPDIR/ran" ]
  get-lock x 600
  release-lock x
  run -0 within 60 dex-lock migrate --all --to "$BATS_TEST_TMPDIR/new"
  DEXLOCK_CONF=$BATS_TEST_TMPDIR/new run -0 get-lock --print-token x
  [ "$output" = 2 ]
}
