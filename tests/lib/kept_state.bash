# Helpers for tests of reservations and outcomes. They use the servers of $DEXLOCK_CONF.
#
# Load this file after place.bash and json.bash.
# shellcheck shell=bash disable=SC2154  # bats sets these variables.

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

# COMMAND changes the members of the group, and points DEXLOCK_CONF to the new list.
check_kept_through() { # COMMAND...
  local outcome
  dex-lock run staging -- true
  reserve_after_failed_run staging
  outcome=$(latest_outcome staging)
  dex-lock freeze staging --note 'new disks'
  "$@"
  [ "$(latest_outcome staging)" = "$outcome" ]
  run -124 on_new_host dex-lock run --try --as pipeline staging -- true
  [[ $output == *"new disks"* ]]
  dex-lock check staging --succeeded-within 1h
  dex-lock unfreeze staging
  is_reserved_for_pipeline staging
}
