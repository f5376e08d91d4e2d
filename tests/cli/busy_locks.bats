# A lock that has been acquired billions of times keeps working, also with a server that has missed all of that.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/busy_locks.bash

setup() {
  place_setup
  three_sockets
  dex-lock run busy -- true
}

teardown() {
  place_teardown
}

@test "a server that has missed billions of rounds completes a majority at the first try" {
  age_lock 50000000000 a b
  stop_server a
  dex-lock run --try busy -- true
  tokens_increase
}

@test "a lock passes round 2^31, and then survives restarts and a membership change" {
  age_lock $((2 ** 31 - 4)) a b c
  tokens_increase
  for server in a b c; do
    stop_server "$server"
    serve "$server" --listen "unix:$PLACE/$server.sock"
  done
  get-lock --owner me busy 30
  get-lock --owner me busy 30
  release-lock --owner me busy
  tokens_increase
  run -0 dex-lock doctor --clock-time 0
  serve d --listen "unix:$PLACE/d.sock"
  configured unix:"$PLACE"/{a,b,d}.sock
  dex-lock reconfigure --yes
  tokens_increase
}
