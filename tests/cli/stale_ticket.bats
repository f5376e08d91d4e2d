# A waiter has left while one server was unreachable, so that server still lists it.
bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
  configured "dir:$PLACE/a" "dir:$PLACE/b" "dir:$PLACE/c"
  get-lock --owner holder x 600
  eventually is_queued
  without c on_host waiter release-lock --owner waiter x
}

teardown() {
  place_teardown
}

is_queued() {
  ! on_host waiter get-lock --owner waiter x 600 && dex-lock show x | grep -q 'waiting: 1'
}

without() { # SERVER COMMAND...
  mv "$1" away
  touch "$1"
  "${@:2}"
  rm "$1"
  mv away "$1"
}

@test "the lock becomes free if a majority shows that the waiter has left" {
  release-lock --owner holder x
  dex-lock list | grep '^x  *free'
}

@test "the waiter is offered the lock, but not fenced, if only one of two reachable servers shows that it has left" {
  without b release-lock --owner holder x
  run -1 on_host other get-lock --owner other x
  on_host other release-lock --owner other x
  within "$PATIENCE" dex-lock run --fence-previous 'echo "$DEXLOCK_PREVIOUS_TOKEN" >fenced' x -- printenv DEXLOCK_TOKEN >token
  [ "$(<token)" = 3 ]
  [ ! -e fenced ]
}
