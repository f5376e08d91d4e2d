# Jobs that agree with each other where the lock servers are plain files behind ssh, which keep no line and tell nothing.
# What it all means: ../cli/jobs.bats.
bats_require_minimum_version 1.5.0

setup() {
  load locks.bash
  locks_setup
  init-lock x
}

teardown() {
  locks_teardown
}

# beside NAME COMMAND...: runs it as on a host of that name; its output and status are files there
beside() {
  local name=$1
  shift
  { on_host "$name" "$@" >"$BATS_TEST_TMPDIR/$name.out" 2>&1 </dev/null 3>&- && status=0 || status=$?
    echo "$status" >"$BATS_TEST_TMPDIR/$name.status"; } &
}

says() {
  grep -q "$2" "$BATS_TEST_TMPDIR/$1.out"
}

ends_with() {
  wait_for 180 test -s "$BATS_TEST_TMPDIR/$1.status"
  [ "$(<"$BATS_TEST_TMPDIR/$1.status")" -eq "$2" ]
}

@test "a job is done once; the others wait for its end" {
  beside m dex-lock run --once v42 x -- sh -c 'echo begun; until [ -e "$0" ]; do sleep 0.05; done' "$BATS_TEST_TMPDIR/enough"
  wait_for 180 says m begun
  beside n dex-lock run --verbose --once v42 --waiting-max 1 x -- echo twice
  wait_for 180 says n 'waiting: held'
  says n 'SSH servers do not keep a queue'
  touch "$BATS_TEST_TMPDIR/enough"
  ends_with m 0
  ends_with n 0
  says n 'v42 was already done by'
  run ! says n twice
  run -0 dex-lock once x v42
}

@test "whoever is asked hears it, stores a value, and makes way for a newer one" {
  # shellcheck disable=SC2016
  beside m dex-lock run --replaceable --on-wanted 'dex-lock ask x --answer soon' x -- \
    sh -c 'dex-lock value x --set "version 1"; echo begun; while :; do sleep 0.05; done'
  wait_for 180 says m begun
  [ "$(dex-lock value x)" = "version 1" ]
  run -1 dex-lock ask x --message please --wait 120
  [[ $output == *"the holder answered: soon"* ]]
  run -0 within 120 dex-lock run --replace x -- echo newer
  [[ $output == *newer* ]]
  ends_with m 120
}
