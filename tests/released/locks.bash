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
  grep -Eq '^held +(held|lapsed) .*root@web1' <<<"$listed"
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
  # The run that took over has died since too, which every store except a fresh copy of plain files can show.
  [[ $output == *"the run with token "*" (root@web1 pid "*" sh) crashed"* ]]
  dex-lock show crashed | grep -E "before: token $2, root@web1 pid [0-9]+ sh, taken over"
  dex-lock failover status web | grep -q '^web *running, maintenance *web1 .* 2026-12-30'
}

# Checks the locks in the samples that versions 0.6.0 and 0.8.0 have written.
locks_of_sixth_release_are_complete() { # LAST-TOKEN
  dex-lock list | grep -Eq '^held +(held|lapsed) +1 .*root@web1'
  [ "$(dex-lock value import)" = offset-1000 ]
  [ "$(released_token nightly)" = $(($1 + 1)) ]
}

# Checks the scheduled job and the reservations in the samples of version 0.6.0.
jobs_of_sixth_release_are_complete() { # LAST-OF-BACKUP
  run dex-lock check --json backup # Its exit status depends on today's date.
  [[ $output == *'"expression":"7 3 * * *"'*'"grace_ms":5400000'* ]]
  dex-lock once backup 2027-01-01T03:07:00Z
  dex-lock history backup | grep -q 'failed  *exit 3 on web1'
  [ "$(released_token backup)" = $(($1 + 1)) ]
  # The end time of this reservation has passed, so it is listed only because it is a renewed one.
  dex-lock list | grep -q '^preview  *reserved .*as job-83'
  released_token --as job-83 preview
  run -124 dex-lock reserve staging --as pipeline-81 --note 'release 4.2 start-db' --unless-stamped start-
  dex-lock reserve staging --as pipeline-81 --note 'release 4.2 start-web' --unless-stamped start-
}
