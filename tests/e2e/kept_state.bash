# Checks that a store keeps reservations and outcomes. They use the servers of $DEXLOCK_CONF and the current directory.
#
# Load this file after ../cli/json.bash.
# shellcheck shell=bash disable=SC2154  # bats sets these variables.

# Runs a command on a host that has no saved state.
on_new_host() {
  DEXLOCK_STATE=$(mktemp -d "$BATS_TEST_TMPDIR/host.XXXXXX") "$@"
}

exit_statuses() { # LOCK
  on_new_host dex-lock history --json "$1" | json '[hold["outcome"] and hold["outcome"]["exit_status"] for hold in d["holds"]]'
}

latest_outcome() { # LOCK
  on_new_host dex-lock history --json "$1" | json 'next(hold["outcome"] for hold in d["holds"] if hold["outcome"])'
}

# Leaves the lock reserved under the key `pipeline`. Its last run has exited with status 3.
reserve_after_failed_run() { # LOCK
  run -3 on_new_host dex-lock run "$1" -- sh -c 'exit 3'
  on_new_host dex-lock reserve "$1" --as pipeline --for 1d --note 'release 4.2'
}

is_reserved_for_pipeline() { # LOCK
  run -124 on_new_host dex-lock run --try "$1" -- true
  [[ $output == *reserved*"release 4.2"* ]]
  on_new_host get-lock --owner me --as pipeline "$1" 300
  dex-lock break "$1" --token "$(dex-lock show --json "$1" | json 'd["lock"]["holders"][0]["token"]')"
}

check_outcomes_in_history() {
  dex-lock run nightly -- true
  run -3 dex-lock run nightly -- sh -c 'exit 3'
  run -143 dex-lock run nightly -- sh -c 'kill $$'
  get-lock --owner me nightly 300
  release-lock --owner me nightly
  [ "$(exit_statuses nightly)" = '[null, 143, 3, 0]' ]
}

check_prune_keeps_reservations() {
  dex-lock reserve reserved --as pipeline --note 'release 4.2'
  dex-lock reserve ended --as other
  run -0 on_new_host dex-lock unreserve ended --as pipeline
  [[ $output == *"ended is reserved as other "* ]]
  on_new_host dex-lock unreserve --all --as other
  dex-lock reserve expired --as pipeline --for 1s
  dex-lock run --wait 180 expired -- true
  run -0 dex-lock prune 'ex*' --idle 0 --yes
  [[ $output == *"expired (last success: 2"*"removed 1 lock" ]]
  dex-lock prune --idle 0 --yes
  [ "$(dex-lock list --json | json '[lock["name"] for lock in d["locks"]]')" = '["reserved"]' ]
  is_reserved_for_pipeline reserved
}

check_migrate_keeps_reservations() {
  local outcome other=$BATS_TEST_TMPDIR/other
  mkdir "$other"
  echo "dir:$other/store" >"$other/lock_servers"
  on_new_host dex-lock run staging -- true
  reserve_after_failed_run staging
  outcome=$(latest_outcome staging)
  on_new_host dex-lock migrate --to "$other" staging
  run -124 on_new_host dex-lock run --try --as pipeline staging -- true
  [[ $output == *"moved: to group"* ]]
  [ "$(DEXLOCK_CONF=$other latest_outcome staging)" = "$outcome" ]
  DEXLOCK_CONF=$other is_reserved_for_pipeline staging

  DEXLOCK_CONF=$other run -4 on_new_host dex-lock run --as pipeline staging -- sh -c 'exit 4'
  outcome=$(DEXLOCK_CONF=$other latest_outcome staging)
  on_new_host dex-lock migrate --from "$other" --to "$DEXLOCK_CONF" staging
  [ "$(latest_outcome staging)" = "$outcome" ]
  on_new_host dex-lock check staging --succeeded-within 1h
  is_reserved_for_pipeline staging
  on_new_host dex-lock unreserve staging --as pipeline
  on_new_host dex-lock run --try staging -- true
}

check_kept_state() {
  check_outcomes_in_history
  check_prune_keeps_reservations
  check_migrate_keeps_reservations
}
