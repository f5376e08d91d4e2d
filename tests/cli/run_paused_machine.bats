# The clocks of a paused virtual machine stop, so its lease expires without its knowledge. These tests get the same
# effect from a rival whose clocks jump ahead.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/missing.bash

setup() {
  place_setup
  needs_linux "faketime"
  needs_preloading libfaketime
  command -v faketime >/dev/null || skip_missing "faketime is not installed"
  one_store
}

teardown() {
  place_teardown
}

start_holder() { # OPTION...
  beside holder dex-lock run --on-lost 'touch lost' "$@" -- sh -c 'echo running; until [ -e enough ]; do sleep 0.05; done'
  eventually grep -q running holder.out
}

an_hour_later() { # COMMAND...
  on_host other "$BATS_TEST_DIRNAME/../lib/fake-time" --all-clocks -f +1h "$@"
}

take_over() { # NAME
  run -1 on_host other get-lock --owner rival "$1"
  an_hour_later get-lock --owner rival "$1"
}

# bats test_tags=plain
@test "run exits with 122 if a renewal shows that one of its leases had expired" {
  start_holder --timeout 20 --also y x
  stop_between_writes "${PID[holder]}"
  take_over y
  # The record now names another holder as the last one, so only the history shows the expiry.
  an_hour_later release-lock --owner rival y
  kill -CONT "${PID[holder]}"
  [ "$(status_of holder)" -eq 122 ]
  grep -q 'the lease on lock y had already expired' holder.err
  [ -e lost ]
}

# bats test_tags=plain
@test "run exits with 122 if its release shows that the lease had expired" {
  start_holder --timeout 600 x
  take_over x
  touch enough
  [ "$(status_of holder)" -eq 122 ]
  grep -q 'the lease on lock x had already expired' holder.err
  [ -e lost ]
}

@test "a broken lock does not count as expired, even after a later holder has finished" {
  start_holder --timeout 20 x
  stop_between_writes "${PID[holder]}"
  dex-lock break x --token 1
  on_host other dex-lock run --try x -- true
  kill -CONT "${PID[holder]}"
  [ "$(status_of holder)" -eq 121 ]

  start_holder --timeout 600 z
  dex-lock break z --token 1
  touch enough
  [ "$(status_of holder)" -eq 0 ]
}
