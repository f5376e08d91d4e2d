# One command cannot stand in for another under `run --schedule`, and all hosts use the job's time zone.
# bats file_tags=plain
bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/served.bash
load ../lib/json.bash
load ../lib/schedule.bash

setup() {
  place_setup
  needs_preloading libfaketime
  one_store
  unset CRON_TZ KUBERNETES_SERVICE_HOST
  local program
  for program in backup cleanup; do
    # shellcheck disable=SC2016
    printf '#!/bin/sh\necho "$DEXLOCK_DUE" "${0##*/}" "$@" >>runs\n[ ! -e broken ]\n' >"bin/$program"
    chmod +x "bin/$program"
  done
}

teardown() {
  place_teardown
}

# Starts the job at a time on the clock of a host in ZONE, which is UTC by default.
start() { # TIME EXPRESSION COMMAND...
  TZ=${ZONE-UTC} "$AT_TIME" "2037-$1" dex-lock run --schedule "$2" --quiet job -- "${@:3}"
}

in_utc() { # TIME COMMAND...
  TZ=UTC "$AT_TIME" "2037-$1" "${@:2}"
}

has_run() { # COUNT
  [ "$(wc -l <runs)" -eq "$1" ]
}

@test "a start is skipped only for a success of its own command" {
  start '01-05 03:07:01' '7 3 * * *' backup staging
  run -125 start '01-05 03:07:20' '7 3 * * *' backup secret-word
  [[ $output == *'another command has succeeded'*'its own lock name'*"sh -c '"* && $output != *secret-word* ]]
  local reset
  reset=$(grep -o 'dex-lock once .* --reset' <<<"$output")
  run -0 start '01-05 03:07:30' '7 3 * * *' backup staging
  [ -z "$output" ]
  has_run 1
  sh -c "$reset"
  start '01-05 03:30:00' '7 3 * * *' backup secret-word
  has_run 2
  run -1 grep -r secret-word store
}

@test "a waiter is refused after another command's success, but retries after its failure" {
  local outcome day=5
  for outcome in 0:125 1:0; do
    beside first env TZ=UTC "$AT_TIME" "2037-01-0$day 03:07:01" dex-lock run --schedule '7 3 * * *' --timeout 10m job -- \
      sh -c "touch busy; while [ -e busy ]; do sleep 0.1; done; exit ${outcome%:*}"
    eventually test -e busy
    rm -f second.err
    on_host b beside second env TZ=UTC "$AT_TIME" "2037-01-0$((day++)) 03:07:02" \
      dex-lock run --schedule '7 3 * * *' --verbose job -- backup web2
    eventually grep -q waiting second.err
    rm busy
    [ "$(status_of first):$(status_of second)" = "$outcome" ]
  done
  [ "$(<runs)" = '2037-01-06T03:07:00Z backup web2' ]
}

@test "a due time without a digest matches every command" {
  # Like an older version or a library, this run stores none.
  dex-lock run --once 2037-01-05T03:07:00Z job -- cleanup
  start '01-05 03:07:01' '7 3 * * *' backup
  has_run 1
}

@test "the command, the times, or the times and the arguments can be edited between two runs" {
  start '01-05 03:07:01' '7 3 * * *' cleanup
  run -0 start '01-06 03:07:01' '7 3 * * *' backup
  [ -z "$output" ]
  run -0 start '01-07 05:00:01' '0 5 * * *' backup
  [ "$output" = "dex-lock: the schedule of lock job changed from 'CRON_TZ=UTC 7 3 * * *' to 'CRON_TZ=UTC 0 5 * * *'" ]
  start '01-08 03:07:01' '7 3 * * *' backup
  start '01-09 06:00:01' '0 6 * * *' backup --verbose
  has_run 5
}

@test "a cleanup with its own times is refused and leaves the alert on, until once changes the job" {
  touch broken
  run -1 start '01-05 03:07:01' '7 3 * * *' backup
  rm broken
  run -125 start '01-05 05:00:01' '0 5 * * *' backup --prune
  run -125 start '01-05 05:00:01' '0 5 * * *' cleanup
  [[ $output == *"belongs to a job with another command and the schedule 'CRON_TZ=UTC 7 3 * * *'"* ]]
  local change
  change=$(grep -o 'dex-lock once .*' <<<"$output")
  has_run 1
  run -2 in_utc '01-05 05:53:00' dex-lock check job
  in_utc '01-05 06:00:00' sh -c "$change"
  start '01-06 05:00:01' '0 5 * * *' cleanup
  in_utc '01-06 06:00:00' dex-lock once job --schedule '0 7 * * *' -- backup
  run -125 start '01-07 05:00:01' '0 5 * * *' cleanup
  start '01-07 07:00:01' '0 7 * * *' backup
  has_run 3
}

@test "a wrapper or a shell does not make two jobs one program" {
  local wrapper day=1
  for wrapper in 'sh -c' 'nice -n 5' '/usr/bin/env A=b timeout 1h'; do
    # shellcheck disable=SC2086  # These are several arguments.
    start "01-0$day 03:07:01" '7 3 * * *' $wrapper backup
    # shellcheck disable=SC2086
    run -125 start "01-0$((day++)) 05:00:01" '0 5 * * *' $wrapper cleanup
  done
  has_run 3
}

@test "a job takes its schedule back from a second job of the same program, and keeps it" {
  local day
  start '01-05 03:07:01' '7 3 * * *' backup
  start '01-05 05:00:01' '0 5 * * *' backup --prune # This looks like an edit.
  for day in 06 07; do
    start "01-$day 03:07:01" '7 3 * * *' backup
    run -125 start "01-$day 05:00:01" '0 5 * * *' backup --prune
  done
  run -125 start '01-08 05:00:01' '0 5 * * *' backup --prune
  run -2 in_utc '01-08 05:53:00' dex-lock check job
  has_run 4
}

@test "a host in another time zone neither repeats a run nor skips it silently" {
  start '01-05 03:07:01' '7 3 * * *' backup
  ZONE=America/New_York run -125 start '01-05 03:07:01' '7 3 * * *' backup
  ZONE=Europe/Berlin run -125 start '01-06 03:07:01' '7 3 * * *' backup
  [[ $output == *"this host's time zone is Europe/Berlin, but the job's is UTC"* ]]
  local move
  move=$(grep -o 'dex-lock once .*' <<<"$output")
  # This host's scheduler has the job's times.
  ZONE=Europe/Berlin run -0 start '01-06 04:07:01' '7 3 * * *' backup
  [ -z "$output" ]
  start '01-06 03:07:05' '7 3 * * *' backup
  # No other host has started the run of January 7.
  ZONE=Europe/Berlin run -0 start '01-08 03:07:01' '7 3 * * *' backup
  [[ $output == *'makes up for the run of job due Wed 03:07 UTC'* ]]
  [ "$(cut -d ' ' -f 1 runs | xargs)" = "$(echo 2037-01-0{5,6,7}T03:07:00Z)" ]
  TZ=Asia/Tokyo run -0 dex-lock once job --schedule '7 3 * * *'
  [[ $output == *"already has the schedule 'CRON_TZ=UTC 7 3 * * *'"* ]]
  in_utc '01-08 12:00:00' sh -c "$move"
  ZONE=Europe/Berlin run -0 start '01-09 03:07:01' '7 3 * * *' backup
  [[ -z $output && $(tail -n 1 runs) == '2037-01-09T02:07:00Z backup' ]]
}

@test "hosts in two time zones share an hourly job" {
  start '01-05 03:07:01' '7 * * * *' backup
  ZONE=Europe/Berlin run -0 start '01-05 04:07:02' '7 * * * *' backup
  [ -z "$output" ]
  has_run 1
}

@test "--before is asked about the due time in the stored zone" {
  start '01-05 03:07:01' '7 3 * * *' backup
  # shellcheck disable=SC2016
  TZ=Europe/Berlin "$AT_TIME" '2037-01-06 04:07:01' dex-lock run --schedule '7 3 * * *' \
    --before 'echo "$DEXLOCK_DUE" >asked' job -- backup
  [ "$(<asked)" = 2037-01-06T03:07:00Z ]
}

@test "a host that lacks the stored time zone is refused" {
  ZONE=Europe/Berlin start '01-05 03:07:01' '7 3 * * *' backup
  TZDIR=$PLACE/none run -125 start '01-05 03:07:01' '7 3 * * *' backup
  [[ $output == *'install tzdata'* ]]
  has_run 1
}

@test "the rules hold for starts that wait out an outage" {
  local name
  serve a --listen "unix:$PLACE/a.sock"
  configured "unix:$PLACE/a.sock"
  eventually init-lock
  start '01-05 03:07:01' '7 3 * * *' backup
  kill "${PID[a]}"
  status_of a
  on_host b beside zone env TZ=Europe/Berlin "$AT_TIME" '2037-01-06 04:07:01' \
    dex-lock run --schedule '7 3 * * *' --verbose job -- backup
  on_host c beside other env TZ=UTC "$AT_TIME" '2037-01-06 03:08:01' \
    dex-lock run --schedule '8 3 * * *' --verbose job -- cleanup
  for name in zone other; do eventually grep -q waiting "$name.err"; done
  serve a --listen "unix:$PLACE/a.sock"
  [ "$(status_of zone) $(status_of other)" = '0 125' ]
  [ "$(xargs <runs)" = "$(echo 2037-01-0{5,6}'T03:07:00Z backup')" ]
  in_utc '01-06 05:00:00' dex-lock check job
}

@test "a CRON_TZ variable that contradicts the schedule is refused, and a prefix wins" {
  CRON_TZ=Asia/Tokyo run -64 start '01-05 03:07:01' '7 3 * * *' backup
  [[ $output == *'CRON_TZ is "Asia/Tokyo"'*"--schedule 'CRON_TZ=Asia/Tokyo 7 3 * * *'"*"--schedule 'CRON_TZ=UTC 7 3 * * *'" ]]
  CRON_TZ=Asia/Tokyo TZ=UTC run -64 dex-lock once job --schedule '7 3 * * *'
  [ ! -e runs ]
  CRON_TZ=Asia/Tokyo run -0 start '01-05 02:07:01' 'CRON_TZ=Europe/Berlin 7 3 * * *' backup
  [ -z "$output" ]
  # The variable agrees with the stored zone.
  CRON_TZ=Europe/Paris run -0 start '01-06 02:07:01' '7 3 * * *' backup
  [ -z "$output" ]
  has_run 2
}

@test "a start on a day that only Kubernetes selects is refused in a pod" {
  export KUBERNETES_SERVICE_HOST=127.0.0.1
  run -0 start '01-04 04:00:01' '0 4 1-7 * */7' backup
  [ -z "$output" ]
  start '01-04 04:00:02' '0 4 1-7 * */7' backup
  run -125 start '01-05 04:00:01' '0 4 1-7 * */7' backup
  [[ $output == *'Kubernetes and cron combine'* ]]
  has_run 1
}
