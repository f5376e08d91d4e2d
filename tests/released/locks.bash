# Checks the locks in the samples that versions 0.3.0, 0.5.0 and 0.6.0 have written, which are the same for every kind of store.
# shellcheck shell=bash disable=SC2154  # bats and place.bash or cluster.bash set these variables.

released_token() {
  timeout "$PATIENCE" dex-lock run "$@" -- printenv DEXLOCK_TOKEN
}

locks_of_third_release_are_complete() { # LAST-TOKEN
  local listed
  [ "$(released_token pruned)" -gt 3 ]
  listed=$(dex-lock list)
  grep -q '^broken  *free .*failed with exit status 3 on web1' <<<"$listed"
  grep -q '^held  *held .*root@web1' <<<"$listed"
  grep -q '^paused  *closed .*on hold: disk swap' <<<"$listed"
  grep -q '^staging  *reserved .*as release-7' <<<"$listed"
  [ "$(dex-lock value import)" = offset-1000 ]
  run -9 released_token --once 2026-12-27 --done-exit-code 9 nightly
  [ "$(released_token nightly)" = $(($1 + 1)) ]
  [ "$(released_token --as release-7 staging)" = $(($1 + 1)) ]
}

# Checks the locks in the samples that version 0.5.0 has written. The arguments are tokens, which differ on etcd.
locks_of_fifth_release_are_complete() { # LAST-OF-BACKUP SECOND-OF-CRASHED
  local listed
  [ "$(released_token backup)" -gt "$1" ]
  dex-lock show backup | grep -F 'schedule: CRON_TZ=Europe/Berlin 7 3 * * *'
  dex-lock once backup 2026-12-30T02:07:00Z
  listed=$(dex-lock list)
  grep -q '^twice  *free .*failed with exit status 1 on web1.*last success: 2026-12-30' <<<"$listed"
  grep -Eq '^manual +(held|lapsed) .*root@web1' <<<"$listed" # The samples' holders stopped renewing long ago.
  grep -Eq '^keyed +(held|lapsed) .*root@web1' <<<"$listed"
  run -2 dex-lock check --succeeded-within 1h crashed
  [[ $output == *"the run with token $2 (root@web1 pid "*" sh) crashed"* ]]
  dex-lock failover status web | grep -q '^web *running, maintenance *web1 .* 2026-12-30'
}

# Checks the locks in the samples that version 0.6.0 has written.
locks_of_sixth_release_are_complete() { # LAST-TOKEN
  dex-lock list | grep -Eq '^held +(held|lapsed) +1 .*root@web1'
  [ "$(dex-lock value import)" = offset-1000 ]
  [ "$(released_token nightly)" = $(($1 + 1)) ]
}
