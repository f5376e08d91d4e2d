# `run --schedule`, and the commands that report late jobs. ../stores/schedules.bats has the other kinds of server.
bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/served.bash
load ../lib/json.bash
load ../lib/schedule.bash

setup() {
  place_setup
  needs_preloading libfaketime
  one_store
}

teardown() {
  place_teardown
}

# Starts a command beside the test, as at_time() would.
beside_at() { # NAME TIME COMMAND...
  on_host "$1" beside "$1" env TZ=Europe/Berlin "$AT_TIME" "2037-$2" "${@:3}"
}

# bats test_tags=plain
@test "due times agree with a model of cron and with croniter" {
  /usr/bin/python3 "$BATS_TEST_DIRNAME/schedule_oracle.py" 62 "$([ -n "${DEXLOCK_LONG-}" ] && echo 3000 || echo 200)"
}

@test "a wrong schedule or option exits with 64 and writes nothing" {
  local options
  run -64 dex-lock run --schedule '' job -- true
  run -64 dex-lock run --schedule '0 0 31 4 *' job -- true
  [[ $output == *'never due'* ]]
  TZ=Nowhere run -64 dex-lock run --schedule @daily job -- true
  [[ $output == *'"Nowhere" is unknown'* ]]
  for options in '--once x' --replace --latest --shared '--of 2' '--also other' '--any other'; do
    # shellcheck disable=SC2086  # These are several arguments.
    run -64 dex-lock run --schedule @daily job $options -- true
    [[ $output == *--schedule* ]]
  done
  [ ! -e store ]
}

@test "the schedule is stored before the command starts, and a change is announced once" {
  local job=(job -- dex-lock check job)
  run -0 dex-lock run --schedule @yearly "${job[@]}"
  [[ $output == 'OK - job: due '*', running;'* ]]
  run -9 dex-lock run --schedule '0 0 1 jan *' --quiet --done-exit-code 9 "${job[@]}"
  [ -z "$output" ]
  run -0 dex-lock run --schedule '0 0 1 1 0' --try "${job[@]}"
  [[ $output == *"changed from 'CRON_TZ="*" @yearly' to 'CRON_TZ="*" 0 0 1 1 0'"* ]]
  run -0 dex-lock run --schedule '0 0 1 1 0' --quiet "${job[@]}"
  [ -z "$output" ]
}

# bats test_tags=plain
@test "a waiter gives up when the next run is due" {
  run -0 dex-lock freeze backup
  [[ $output == *'has never been used'* ]]
  run -124 at_time '01-05 03:00:44' dex-lock run --schedule '* * * * *' backup -- touch ran
  [[ $output == *'gave up the run for 2037-01-05T02:00:00Z, because the next run is due'* && ! -e ran ]]
  run -2 at_time '01-05 03:01:02' dex-lock check backup
  [[ $output == *frozen* ]]
}

# bats test_tags=plain
@test "a mailing that has failed is not repeated by the next host" {
  local mailing=(dex-lock run --schedule "$WEEKDAYS" --try --min-hold 1d backup -- sh -c 'echo >>sent; false')
  beside_at first '01-05 03:07:00' "${mailing[@]}"
  eventually test -e sent
  run -124 at_time '01-05 03:07:20' "${mailing[@]}"
  [ "$(wc -l <sent)" -eq 1 ]
  has_failed() { dex-lock metrics | grep -x 'dexlock_job_last_run_failed{lock="backup"} 1'; }
  eventually has_failed
  run -2 at_time '01-05 04:53:00' dex-lock check backup
  [[ $output == *'with exit status 1'* && $output != *running* ]]
  [ "$(dex-lock history --json backup | json 'd["holds"][0]["how"]')" = holding ]
  kill -TERM "$(dex-lock show --json backup | json 'd["lock"]["holders"][0]["who"].split()[2]')"
  eventually dex-lock run --try backup -- true
}

@test "a mailing that has succeeded is stored immediately" {
  dex-lock run --schedule @yearly --try --min-hold 1d backup -- true
  dex-lock once backup "$(dex-lock once backup --json | json 'd["done"][0]["key"]')"
  dex-lock run --try backup -- true
}

# bats test_tags=plain
@test "hosts that disagree about the schedule do not excuse a failing job" {
  local hour
  for hour in 04 05; do
    run -1 at_time "01-05 $hour:00:01" dex-lock run --schedule '0 * * * *' backup -- false
    run -1 at_time "01-05 $hour:30:01" dex-lock run --schedule '30 * * * *' backup -- false
  done
  run -2 at_time '01-05 05:53:00' dex-lock check backup
  run -1 at_time '01-05 06:30:01' dex-lock run --schedule 'TZ=UTC 30 * * * *' backup -- false
  [ -z "$output" ]
}

# bats test_tags=plain
@test "a run by hand counts as running if it starts in time, and a crashed one does not" {
  # shellcheck disable=SC2016
  local job=(sh -c 'exec sleep "${LENGTH-0}"')
  backup_at '01-05 03:07:00' "${job[@]}"
  beside_at hand '01-06 04:00:00' env LENGTH=600 dex-lock run --timeout 8 --no-cgroup backup -- "${job[@]}"
  eventually at_time '01-06 14:00:00' dex-lock check backup --warnings
  has_overlong_run() { at_time '01-07 04:05:00' dex-lock check --all --warnings | grep '^WARNING .* still going after 1 d'; }
  eventually has_overlong_run
  run -2 at_time '01-07 04:08:00' dex-lock check backup
  [[ $output == *'still running'* ]]
  kill -KILL -- "-${PID[hand]}"
  run -2 at_time '01-06 14:00:00' dex-lock check backup --patience 60
  [[ $output == *crashed* ]]
}

# bats test_tags=plain
@test "a late job stays late during a new attempt" {
  backup_at '01-05 03:07:00'
  run -2 backup_at '01-06 03:07:00' sh -c 'exit 2'
  run -2 backup_at '01-06 12:00:00' dex-lock check --all
  [[ $output == *'due Tue 03:07 CET, failed on '*' with exit status 2, and is running again'* ]]
  backup_at '01-06 13:00:00' dex-lock metrics | grep '^dexlock_job_verdict{lock="backup",verdict="failed",.*exit_status="2"'
}

hourly_at() { # TIME COMMAND [OPTION]...
  at_time "01-05 $1:01" dex-lock run --schedule '0 * * * *' "${@:3}" import -- "$2"
}

# bats test_tags=plain
@test "a missed run is reported for an hour, and is a warning only with --warnings" {
  hourly_at 06:00 true
  run -1 hourly_at 07:00 false
  hourly_at 08:00 true
  run -0 at_time '01-05 08:53:00' dex-lock check import
  [[ $output == 'OK - import: '*'missed the run due Mon 07:00 CET (failed on '*' with exit status 1)' ]]
  run -1 at_time '01-05 08:53:00' dex-lock check --all --warnings
  [[ $output == 'WARNING - on time: 1 of 1 scheduled job; import: missed the run due Mon 07:00'* ]]
  at_time '01-05 08:53:00' dex-lock metrics >page
  grep -x 'dexlock_job_missed_runs{lock="import"} 1' page
  grep '^dexlock_job_verdict{lock="import",verdict="failed",host=".\+",exit_status="1"} 1' page
  promtool check metrics <page
  hourly_at 09:00 true
  run -0 at_time '01-05 09:53:00' dex-lock check --all --warnings
  [[ $output != *missed* ]]
}

# bats test_tags=plain
@test "a crash keeps its verdict after the same host has run the job again" {
  export DEXLOCK_STATE=$PLACE/one-host TZ=UTC
  beside dead "$AT_TIME" '2037-01-05 06:00:01' dex-lock run --schedule @hourly --timeout 3 import -- \
    sh -c 'touch started; exec sleep 600'
  eventually test -e started
  kill -KILL -- "-${PID[dead]}"
  "$AT_TIME" '2037-01-05 07:00:01' dex-lock run --schedule @hourly import -- true
  run -1 "$AT_TIME" '2037-01-05 07:53:00' dex-lock check import --warnings
  [[ $output == *'missed the run due Mon 06:00 UTC (crashed on '* ]]
}

# bats test_tags=plain
@test "a job's own grace period spans due times, survives a change of schedule, and can be overridden" {
  run -64 dex-lock run --grace 1h import -- true
  run -64 hourly_at 06:00 true --grace soon
  hourly_at 06:00 true --grace 150m
  dex-lock show import | grep -F 'grace period 2 h 30 min'
  at_time '01-05 09:29:00' dex-lock check import --warnings
  run -2 at_time '01-05 09:31:00' dex-lock check import
  run -2 at_time '01-05 09:29:00' dex-lock check import --grace 2h
  at_time '01-05 09:31:00' dex-lock metrics | grep -x 'dexlock_job_deadline_time_seconds{lock="import"} 2114757000'
  at_time '01-05 09:40:00' dex-lock once import --schedule '0 */2 * * *'
  run -2 at_time '01-05 09:41:00' dex-lock check import
  at_time '01-05 09:45:00' dex-lock run import -- true
  at_time '01-05 12:29:00' dex-lock check import
  run -0 at_time '01-05 12:00:01' dex-lock run --schedule '0 */2 * * *' import -- true
  [[ $output == *'grace period of lock import changed from 2 h 30 min to the default'* ]]
}

# bats test_tags=plain
@test "once --schedule stores and changes a schedule, from its next due time on" {
  run -64 dex-lock once backup --schedule '7 3 * *'
  run -64 dex-lock once backup --schedule ''
  run -64 dex-lock once backup --schedule @daily --reset
  run -0 at_time '01-05 03:08:00' dex-lock once backup --schedule '7 3 * * ?'
  [ "$output" = "dex-lock: lock backup: stored the schedule 'CRON_TZ=Europe/Berlin 7 3 * * *'; next due Tue 03:07 CET" ]
  at_time '01-06 04:00:00' dex-lock check backup
  run -0 at_time '01-06 05:00:00' dex-lock once backup --schedule '07 03 * * *'
  [[ $output == *'already has the schedule'* ]]
  run -2 at_time '01-06 05:00:00' dex-lock check backup
  run -0 at_time '01-06 05:00:00' dex-lock once backup --schedule '7 3 * * sun'
  [[ $output == *'changed the schedule from'*'next due Sun 03:07 CET' ]]
  run -2 at_time '01-07 04:00:00' dex-lock check backup
  at_time '01-07 05:00:00' dex-lock run backup -- true # The job's command is not known yet.
  at_time '01-11 04:00:00' dex-lock check backup --warnings
  configured "unix:$PLACE/none.sock"
  run -75 dex-lock once backup --schedule @daily
}

# bats test_tags=plain
@test "a terminal always gets the reason for a skip, and the command that it names allows a rerun" {
  local line="dex-lock run --schedule '$WEEKDAYS' --quiet backup -- echo ran"
  backup_at '01-05 03:07:00' echo ran
  [ -z "$(at_time '01-05 12:00:00' sh -c "$line" 2>&1)" ]
  run -0 at_time '01-05 03:08:00' script -qec "$line" /dev/null
  [[ $output == *'has already succeeded'*'was already done by'* && $output != *scheduler* ]]
  sh -c "$(grep -o 'dex-lock once .* --reset' <<<"$output")"
  run -0 dex-lock once backup 2037-01-05T02:07:00 --reset
  [[ $output == *'nothing was reset'* ]]
  [ "$(at_time '01-05 12:00:00' sh -c "$line")" = ran ]
}

# bats test_tags=plain
@test "a waiter behind a long run gives up silently" {
  beside_at long '01-05 03:00:00' dex-lock run --schedule '* * * * *' backup -- sh -c 'touch started; exec sleep 600'
  eventually test -e started
  run -124 at_time '01-05 03:01:44' dex-lock run --schedule '* * * * *' backup -- true
  [ -z "$output" ]
}

# bats test_tags=plain
@test "a run that a wrong clock has canceled is reported by check and by the start that is skipped" {
  hourly_at 06:00 true
  hourly_at 08:00 true
  run -3 at_time '01-05 06:53:00' dex-lock check --all
  [[ $output == *'check the clocks'*'dex-lock once import 2037-01-05T07:00:00Z --reset'* ]]
  hourly_at 07:00 true
  run -0 hourly_at 08:00 true
  [[ $output == *'recorded as done ahead of time'* ]]
  run -2 at_time '01-05 09:00:30' dex-lock check --all
}

@test "a zone that is mounted over a file of the database keeps its own name" {
  local zone zones=/usr/share/zoneinfo
  unshare --mount true || skip "mount namespaces are not available here"
  for zone in Etc/UTC Africa/Lagos Asia/Tokyo; do
    ln -sf "$zones/$zone" localtime
    run -0 unshare --mount sh -ec "mount --bind $zones/Asia/Tokyo localtime
      TZ=:$PLACE/localtime dex-lock once linked/$zone --schedule @daily
      TZ=$zone dex-lock once named/$zone --schedule @daily"
    [ "$(grep -c "'CRON_TZ=Asia/Tokyo @daily'" <<<"$output")" -eq 2 ]
  done
}

# bats test_tags=plain
@test "a frequent job drops its old keys silently" {
  local minute
  for minute in {0..322}; do
    backup=$(at_time "01-05 0$((minute / 60)):$((minute % 60)):00" dex-lock run --schedule '* * * * *' often -- echo ran 2>&1)
    [ "$backup" = ran ]
  done
}

# bats test_tags=plain
@test "migrate and reconfigure keep the schedule" {
  backup_at '01-05 03:07:00'
  mkdir second third
  echo "dir:$PLACE/store2" >second/lock_servers
  echo "dir:$PLACE/store3" >third/lock_servers
  run -0 dex-lock migrate --to second backup
  [[ $output == *"run dex-lock check with the new configuration"* ]]
  run -3 dex-lock check --all
  DEXLOCK_CONF=$PLACE/third dex-lock reconfigure --yes --from "dir:$PLACE/store2"
  DEXLOCK_CONF=$PLACE/third run -2 at_time '01-06 12:00:00' dex-lock check --all
  DEXLOCK_CONF=$PLACE/third run -0 at_time '01-05 12:00:00' dex-lock check --all
}

@test "a second crash keeps its host while the first still waits to be fenced" {
  local name
  for name in one two; do
    on_host "$name" beside "$name" dex-lock run --timeout 2 --no-cgroup job -- sh -c 'echo started; exec sleep 600'
    eventually grep -q started "$name.out"
    kill -KILL -- "-${PID[$name]}"
  done
  # This run evicts the second holder, and keeps the first in the record for its hook.
  dex-lock run --fence-previous 'dex-lock check job --succeeded-within 1h >report || true' job -- true
  grep "pid ${PID[two]} .* crashed" report
  [ "$(dex-lock history --json job | json '[hold["crashed"] for hold in d["holds"]]')" = '[false, true, true]' ]
  dex-lock prune --yes --idle 0
  [ "$(dex-lock list --json | json 'd["locks"]')" = '[]' ]
}

@test "likely mistakes are explained" {
  printf '#!/bin/sh\r\ntrue\r\n' >bin/windows
  chmod +x bin/windows
  run -127 dex-lock run job -- windows
  [[ $output == *'Windows line endings'* ]]
  run -64 dex-lock dashboard --port 80
  [[ $output != *--host* ]]
  configured /var/lib/locks
  run dex-lock status
  [[ $output == *'write dir: before it'* ]]
}

# bats test_tags=plain
@test "once stores the job's command, so a cleanup cannot stand in for a job that never starts" {
  run -64 dex-lock once backup true --schedule @daily
  run -64 dex-lock once backup -- key true
  at_time '01-04 12:00:00' dex-lock once backup --schedule '7 3 * * *' -- true '[a,b]' '' --x= --
  at_time '01-04 12:01:00' dex-lock once --schedule '7 3 * * *' -- backup
  run -0 at_time '01-05 03:30:00' dex-lock run backup -- true
  [ -z "$output" ]
  run -0 at_time '01-05 03:31:00' script -qec 'dex-lock run backup -- true' /dev/null
  [[ $output == *'does not count as the scheduled job backup'* ]]
  run -2 at_time '01-05 04:53:00' dex-lock check backup
  run -0 at_time '01-05 05:00:00' script -qec "dex-lock run backup -- true '[a,b]' '' --x= --" /dev/null
  [[ $output != *'does not count'* ]]
  at_time '01-05 05:53:00' dex-lock check backup
}

# bats test_tags=plain
@test "other commands under a job's lock leave its alert on, and its own command ends it" {
  local options
  run -1 backup_at '01-05 03:07:00' test -e secret-word
  for options in backup '--shared backup' '--try backup' '--also backup other' '--once v1 backup' \
    '--once 2037-01-05T02:30:00Z backup' '--min-hold 0.5 backup' '--schedule @daily outer -- dex-lock run backup'; do
    # shellcheck disable=SC2086  # These are several arguments.
    at_time '01-05 03:30:00' dex-lock run $options -- test -n secret-word
  done
  # There are more of these than the run log could hold.
  # shellcheck disable=SC2016
  at_time '01-05 03:40:00' sh -ec 'for _ in $(seq 150); do dex-lock run backup -- true; done'
  beside_at cleanup '01-05 03:50:00' dex-lock run --timeout 10m backup -- sh -c 'touch busy; while [ -e busy ]; do sleep 0.1; done'
  eventually test -e busy
  run -2 at_time '01-05 04:53:00' dex-lock check backup --patience 4
  rm busy
  [[ $output == *'with exit status 1; no successful run'* ]]
  run -2 at_time '01-05 04:53:00' dex-lock check backup --succeeded-within 1d
  at_time '01-05 04:53:00' dex-lock check other --succeeded-within 1d
  dex-lock metrics | grep -x 'dexlock_job_last_run_failed{lock="backup"} 1'
  dex-lock once backup v1
  run -1 grep -r secret-word store
  touch secret-word
  at_time '01-05 05:00:00' dex-lock run backup -- test -e secret-word
  run -0 at_time '01-05 05:53:00' dex-lock check backup
  [[ $output == *'in a run by hand'* ]]
}

# bats test_tags=plain
@test "the job's command is that of its latest start that was not skipped" {
  hourly_at 06:00 pwd
  hourly_at 07:00 true
  run -125 hourly_at 07:01 pwd
  at_time '01-05 09:10:00' dex-lock run import -- pwd
  run -2 at_time '01-05 09:20:00' dex-lock check import
  at_time '01-05 09:30:00' dex-lock run import -- true
  at_time '01-05 09:40:00' dex-lock check import
}

# bats test_tags=plain
@test "a failure keeps its deadline through changes of the schedule, until a rerun succeeds" {
  run -1 at_time '01-05 03:00:01' dex-lock run --schedule '*/10 * * * *' job -- false
  at_time '01-05 03:02:00' dex-lock once job --schedule @monthly
  at_time '01-05 03:09:00' dex-lock check job
  at_time '01-05 03:11:00' dex-lock once job --schedule @yearly
  run -2 at_time '01-05 03:12:00' dex-lock check job
  [[ $output == *'due Mon 03:00 CET, failed on '* ]]
  run -2 at_time '06-01 12:00:00' dex-lock check job
  at_time '06-01 13:00:00' dex-lock run --schedule @yearly job -- true
  at_time '06-01 15:00:00' dex-lock check job --warnings
  at_time '06-01 16:00:00' dex-lock once job --schedule @daily
  at_time '06-01 23:00:00' dex-lock check job --warnings
}

# bats test_tags=plain
@test "a snooze outlasts runs and changes of the schedule, and ends by itself" {
  run -78 dex-lock once backup --snooze 1h
  [[ $output == *'has no schedule'*'failover maintenance'* ]]
  run -64 dex-lock once backup --snooze ''
  run -64 dex-lock once backup --snooze 1h --reset
  run -1 backup_at '01-05 03:07:00' false
  at_time '01-05 09:00:00' dex-lock once backup --snooze 2d
  run -7 backup_at '01-06 03:07:00' sh -c 'exit 7'
  at_time '01-06 09:00:00' dex-lock once backup --schedule @monthly
  run -0 at_time '01-07 08:59:00' dex-lock check --all --warnings
  [[ $output == *"snoozed by $(id -un)@"* ]]
  run -2 at_time '01-07 09:01:00' dex-lock check --all
}

# bats test_tags=plain
@test "runs that were due during a snooze raise no warning after it" {
  local sync=(dex-lock run --schedule '*/15 * * * *' sync -- test ! -e broken)
  at_time '01-05 10:00:01' "${sync[@]}"
  at_time '01-05 10:05:00' dex-lock once sync --snooze 1d
  touch broken
  run -1 at_time '01-05 10:15:01' "${sync[@]}"
  rm broken
  at_time '01-05 10:45:01' "${sync[@]}"
  at_time '01-05 10:50:00' dex-lock once sync --snooze 0
  run -0 at_time '01-05 10:53:00' dex-lock check --all --warnings
  [[ $output != *snoozed* ]]
  at_time '01-05 11:15:01' "${sync[@]}"
  run -1 at_time '01-05 11:20:00' dex-lock check --all --warnings
  [[ $output == *'sync: missed the run due '*' 11:00 '* ]]
}

# bats test_tags=plain
@test "once stores a grace period, and a host that starts within it is silent" {
  local job=(dex-lock run --schedule @daily --grace 2h job -- true)
  run -64 dex-lock once job --grace 2h
  run -64 dex-lock once job --schedule @daily --grace soon
  at_time '01-04 12:00:00' dex-lock once job --schedule @daily --grace 2h
  at_time '01-05 01:30:00' dex-lock check job
  [ -z "$(at_time '01-05 01:40:00' "${job[@]}" 2>&1)" ]
  [ -z "$(at_time '01-05 01:50:00' "${job[@]}" 2>&1)" ]
  [[ $(at_time '01-05 02:10:00' "${job[@]}" 2>&1) == *skipped* ]]
}

@test "a schedule without quotes gets a hint" {
  run -64 dex-lock run --schedule 7 3 a b c job -- true
  [[ $output == *'put it in quotes'* ]]
  run -64 dex-lock once job --schedule 7 3 a b c
  [[ $output == *'put it in quotes'* ]]
  dex-lock run job true --schedule 7 3 a b c
}

# bats test_tags=plain
@test "a long run that a new schedule starts within the old grace period is on time" {
  local job=(sh -c 'mkdir first || { touch started; exec sleep 600; }')
  backup_at '01-05 03:07:00' "${job[@]}"
  beside_at long '01-06 03:37:00' dex-lock run --schedule '37 3 * * *' backup -- "${job[@]}"
  eventually test -e started
  eventually at_time '01-06 05:00:00' dex-lock check backup --warnings
}

# bats test_tags=plain
@test "a host that lacks the old time zone does not excuse a failure by changing the schedule" {
  run -1 backup_at '01-05 03:07:00' false
  at_time '01-05 09:00:00' env TZDIR="$PLACE/none" dex-lock once backup --schedule 'TZ=UTC @monthly'
  run -2 at_time '01-05 12:00:00' dex-lock check backup
}

@test "a cleanup neither hides the job's crash, nor counts as one" {
  crash() { # LOCK [OPTION]...
    beside "$1" dex-lock run --timeout 6 --stop-timeout 0 "${@:2}" "$1" -- sh -c "touch $1.started; exec sleep 600"
    eventually test -e "$1.started"
    kill -KILL "${PID[$1]}"
  }
  dex-lock run --schedule @yearly healthy -- true
  crash backup --schedule @yearly
  crash healthy
  dex-lock run backup -- pwd
  dex-lock run healthy -- dex-lock metrics >page
  [ "$(grep -cE '^dexlock_job_last_run_(failed|crashed)\{lock="(backup"\} 1|healthy"\} 0)$' page)" -eq 4 ]
  run -2 dex-lock check backup --succeeded-within 1d
  [[ $output == *'crashed or lost contact'* ]]
}

# bats test_tags=plain
@test "a changed schedule keeps the time of a failure where version 0.6.0 reads it" {
  run -1 at_time '01-05 03:00:01' dex-lock run --schedule '*/10 * * * *' job -- false
  at_time '01-05 03:12:00' dex-lock once job --schedule '*/5 * * * *'
  at_time '01-05 03:22:00' dex-lock once job --schedule @hourly
  grep -raq "$(date -d 2037-01-05T02:00Z +%s)000[^ ]*hourly" store
}

@test "the end of --min-hold does not replace the later outcome of a shared holder" {
  dex-lock run --shared --min-hold 1h --timeout 10m job -- true 3>&-
  eventually dex-lock check job --succeeded-within 1h
  run -7 dex-lock run --shared job -- sh -c 'exit 7'
  kill -TERM "$(dex-lock show --json job | json 'd["lock"]["holders"][0]["who"].split()[2]')"
  is_released() { show-lock job | grep -x 'lock job is free'; }
  eventually is_released
  dex-lock metrics | grep -x 'dexlock_job_last_run_exit_status{lock="job"} 7'
}

# bats test_tags=long
@test "a failure during an outage is stored before --min-hold ends" {
  serve a --listen "unix:$PLACE/a.sock"
  configured "unix:$PLACE/a.sock"
  eventually init-lock
  beside job dex-lock run --min-hold 1h --timeout 10m job -- sh -c 'touch busy; while [ -e busy ]; do sleep 0.1; done; false'
  eventually test -e busy
  kill "${PID[a]}"
  status_of a
  rm busy
  sleep 20 # The outage must outlast the first write.
  serve a --listen "unix:$PLACE/a.sock"
  is_failure_stored() { dex-lock metrics | grep -x 'dexlock_job_last_run_failed{lock="job"} 1'; }
  eventually is_failure_stored
  kill -TERM "$(dex-lock show --json job | json 'd["lock"]["holders"][0]["who"].split()[2]')"
  eventually dex-lock run --try job -- true
}
