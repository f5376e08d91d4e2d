# Taking over from a dead holder when the servers answer in different orders.
bats_require_minimum_version 1.5.0

setup() {
  load ../../lib/ssh_locks.bash
  locks_setup
}

teardown() {
  locks_teardown
}

# The first call hears of the holder from servers 1 and 2, the second one from 2 and 3, and from 1 a little later.
second_call_takes_over() {
  local lock=job$((rounds += 1))
  server_profile 1 </dev/null
  on_host dead get-lock "$lock" 2 || return
  echo 'sleep 2' | server_profile 3
  [[ $(on_host other get-lock --verbose "$lock" 2 2>&1) == *"held by "* ]] || return
  server_profile 3 </dev/null
  echo 'sleep 0.3' | server_profile 1
  sleep 2.5 # longer than its timeout
  on_host other get-lock "$lock" 2
}

@test "get-lock takes over from a dead holder with its second call, whichever servers answer first" {
  init-lock job
  rounds=0
  wait_for 180 second_call_takes_over
}
