# What a scheduled job does on the configured servers. Load this file after ../cli/place.bash and ../cli/json.bash.
# shellcheck shell=bash disable=SC2154  # bats and place.bash set these variables.

AT_TIME=$BATS_TEST_DIRNAME/../cli/at-time
WEEKDAYS='CRON_TZ=Europe/Berlin 7 3 * * 1-5'

# Runs a command on a host without saved state, at a time in Berlin in the year 2037. January 5 is a Monday.
at_time() { # 'MM-DD HH:MM:SS' COMMAND...
  DEXLOCK_STATE=$(mktemp -d "$PLACE/host.XXXXXX") TZ=Europe/Berlin "$AT_TIME" "2037-$1" "${@:2}"
}

backup_at() { # TIME [COMMAND...]
  local time=$1
  shift
  (($# > 0)) || set -- printenv DEXLOCK_DUE
  at_time "$time" dex-lock run --schedule "$WEEKDAYS" backup -- "$@"
}

check_scheduled_job() {
  run -3 dex-lock check --all
  [ "$(backup_at '01-05 03:06:40')" = 2037-01-05T02:07:00Z ]
  [ -z "$(backup_at '01-05 03:11:00' 2>&1)" ]
  run -0 backup_at '01-05 23:00:00'
  [[ $output == 'dex-lock: skipped backup, because its run due Mon 03:07 CET (Europe/Berlin) has'* && ${#lines[@]} -eq 1 ]]
  run -0 at_time '01-06 04:00:00' dex-lock check backup
  run -2 at_time '01-06 04:08:00' dex-lock check backup
  [ "$output" = 'CRITICAL - backup: due Tue 03:07 CET, not started; last succeeded Mon 03:06 CET' ]
  run -1 backup_at '01-06 05:00:00' false
  run -2 at_time '01-06 06:00:00' dex-lock check --all
  [[ $output == 'CRITICAL - late: backup (due Tue 03:07 CET, failed on '*' with exit status 1;'* ]]
  at_time '01-06 06:00:00' dex-lock metrics | grep -x 'dexlock_job_deadline_time_seconds{lock="backup"} 2114824020'
  at_time '01-09 09:00:00' dex-lock run backup -- true
  run -0 at_time '01-11 23:00:00' dex-lock check --all --warnings --json
  [ "$(json '" ".join(one["verdict"] for one in d["jobs"][0]["schedule"]["verdicts"])' <<<"$output")" = \
    'succeeded not_started not_started failed succeeded' ]

  dex-lock prune --yes --idle 0
  dex-lock show backup | grep -F "schedule: $WEEKDAYS"
  run -0 dex-lock once backup --reset
  [[ $output == *"forgot 1 finished job and the schedule '$WEEKDAYS'" ]]
  run -3 dex-lock check backup
}
