# People try scheduled jobs under faketime. These tests use it as they do, without any other library.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
  needs_linux "faketime"
  needs_preloading libfaketime
  command -v faketime >/dev/null || skip_missing "faketime is not installed"
  three_sockets
}

teardown() {
  place_teardown
}

# This offset exceeds the uptime of any machine.
PAST=(faketime --exclude-monotonic -f -10y)

# bats test_tags=plain
@test "a client with a fake monotonic clock refuses to run, and does not take over a live holder's lock" {
  on_host other beside holder dex-lock run --timeout 600 x -- sh -c 'echo running; exec sleep 600'
  eventually grep -q running holder.out
  run -1 get-lock --owner rival x
  run timeout -s KILL 20 faketime -f -2d get-lock --owner rival x
  [[ $status -eq 78 && $output == *'faketime --exclude-monotonic'* ]]
  run -125 timeout -s KILL 20 faketime -f +2d dex-lock run --schedule @daily job -- touch ran
  [ ! -e ran ]
}

# bats test_tags=plain
@test "a reservation and a schedule are stored if only the wall clock is fake" {
  timeout -s KILL 60 "${PAST[@]}" dex-lock reserve staging --as me --for 1h
  timeout -s KILL 60 "${PAST[@]}" dex-lock run --schedule @daily job -- true
  run -2 dex-lock check job
  [[ $output == *'not started'* ]]
}

# bats test_tags=plain
@test "a command is stopped when its lease expires if only the wall clock is fake" {
  # shellcheck disable=SC2016
  beside holder "${PAST[@]}" dex-lock run --timeout 6 x -- sh -c 'echo $$; exec sleep 600'
  eventually test -s holder.out
  kill -STOP "${PID[a]}" "${PID[b]}"
  has_exited() { ! kill -0 "$(<holder.out)" 2>/dev/null; }
  wait_for 30 has_exited
}
