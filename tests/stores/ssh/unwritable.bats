# SSH servers that answer, but cannot store a vote.

bats_require_minimum_version 1.5.0

setup() {
  load ../../lib/ssh_locks.bash
  locks_setup
  MOUNTED=()
  for server in 1 2; do
    mount -t tmpfs -o size=8m tmpfs "$(server_home "$server")" || skip "no tmpfs can be mounted here"
    MOUNTED+=("$(server_home "$server")")
  done
  init-lock x
}

teardown() {
  ((${#MOUNTED[@]} == 0)) || umount --lazy "${MOUNTED[@]}"
  locks_teardown
}

@test "one read-only server is a warning, and a full one next to it is an outage" {
  wait_for 180 mount -o remount,ro "${MOUNTED[0]}"
  run -0 dex-lock status
  [[ $output == *"s1: up, not voting"*"cannot write its store"* ]]
  cat /dev/zero >"${MOUNTED[1]}/filler" 2>/dev/null || true
  run -1 dex-lock status
  [[ ${lines[-1]} == *"1 voting: too few servers can vote"* ]]
  run -1 dex-lock doctor --clock-time 0
  grep -q '^fail *server *s1: cannot write its store' <<<"$output"
  run -0 dex-lock failover metrics
  grep -qx 'dexlock_majority 0' <<<"$output"
  rm "${MOUNTED[1]}/filler"
  run -0 dex-lock status
}

@test "an empty store directory that cannot be written is an outage before the first lock" {
  mkdir "${MOUNTED[0]}/empty"
  write_conf "$DEXLOCK_CONF" s1
  echo empty >"$DEXLOCK_CONF/remote_path"
  export DEXLOCK_STATE=$BATS_TEST_TMPDIR/fresh
  dex-lock status
  [ -z "$(ls -A "${MOUNTED[0]}/empty")" ]
  wait_for 180 mount -o remount,ro "${MOUNTED[0]}"
  run -1 dex-lock status
  [[ $output == *"this user cannot take locks"* ]]
  dex-lock list
}
