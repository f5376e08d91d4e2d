# A nightly job whose host died the night before, and one that still works, with `run --try` on another host.
bats_require_minimum_version 1.5.0

setup() {
  load locks.bash
  load night.bash
  locks_setup
}

teardown() {
  dies
  locks_teardown
}

with_native_stores() {
  for server in 1 2 3; do
    echo "PATH=$DEXLOCK_BIN:\$PATH" | server_profile "$server"
  done
  run -0 init-lock --verbose job
  [[ $output == *"lmdb store"* ]]
}

@test "plain ssh servers: a dead holder is followed at the first try, a living one is left alone" {
  works 3
  sleep 4 # longer than its timeout
  is_left_alone
  dies
  sleep 4
  is_taken_over
}

# bats test_tags=long
@test "native stores over ssh: a dead holder is followed at the first try, a living one is left alone" {
  with_native_stores
  works 3
  sleep 4 # longer than its timeout
  is_left_alone
  dies
  sleep 4
  is_taken_over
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
