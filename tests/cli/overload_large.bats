# The largest case of overload.bats. It needs the whole machine, so CTest runs no other test at the same time.
# bats file_tags=long,plain

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
}

teardown() {
  place_teardown
}

@test "a million requests, ten times the documented load, cost no lock under a memory cap of 3 GB" {
  three_sockets
  (
    ulimit -c 0 -v $((3 * 1024 * 1024))
    timeout 600 python3 "$BATS_TEST_DIRNAME/agent_flood.py" burst 1000000
  )
}
