# Without a majority nothing is granted, nothing is confirmed, and nothing hangs.
bats_require_minimum_version 1.5.0

setup() {
  load ../../lib/ssh_locks.bash
  locks_setup
  init-lock x
}

teardown() {
  locks_teardown
}

@test "a holder relies on its lease while twice its step is left, then it has lost the lock" {
  get-lock x 20 0 1
  sshd_stop 1
  sshd_stop 2
  within 60 get-lock x 20 0 1
  run -1 --separate-stderr within 60 get-lock x 20 0 15
  [[ $stderr == *"too few lock servers "*" (2 of 3 needed)"* ]]
  [[ $stderr == *"s1"* ]]
}

@test "nobody gets a free lock, and each missing server is named" {
  sshd_stop 2
  sshd_stop 3
  run -1 --separate-stderr within 60 get-lock x
  [[ $stderr == *"s2"*"s3"* ]]
  [ "$(grep -vc '^  ' <<<"$stderr")" = 1 ] # one message, with the servers on indented lines
}

# The command must stop in the last 0.6 seconds of its lease.
# bats test_tags=timed
@test "run stops its command when the majority goes, before the lease is over" {
  # shellcheck disable=SC2016  # expanded by the inner shell
  dex-lock run --timeout 6 x -- sh -c 'echo $$ >"$0"; exec sleep 1d' "$BATS_TEST_TMPDIR/pid" \
    3>&- &
  guardian=$!
  wait_for 180 test -s "$BATS_TEST_TMPDIR/pid"
  sshd_stop 1
  sshd_stop 2
  status=0
  wait "$guardian" || status=$?
  [ "$status" = 121 ]
  run -1 kill -0 "$(cat "$BATS_TEST_TMPDIR/pid")"
}

# bats test_tags=long
@test "another host takes over from a dead holder after its lease, not before" {
  on_host dead get-lock x 4 1
  run -1 get-lock x
  before=$(cut -d. -f1 /proc/uptime)
  wait_for 90 get-lock x
  after=$(cut -d. -f1 /proc/uptime)
  [ $((after - before)) -ge 3 ]
  [ "$(get-lock --print-token x)" = 2 ]
}
