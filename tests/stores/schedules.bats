# Scheduled jobs. ../cli/schedule.bats has the details that do not depend on the store.
bats_require_minimum_version 1.5.0
load store.bash
load ../lib/schedule.bash

# bats test_tags=plain
@test "a week of a scheduled job, with a missed run and a failed one" {
  needs clock-tolerance
  run -3 dex-lock check --all
  [ "$(backup_at '01-05 03:06:40')" = 2037-01-05T02:07:00Z ]
  [ -z "$(backup_at '01-05 03:11:00' 2>&1)" ]
  run -0 backup_at '01-05 23:00:00'
  [[ $output == 'dex-lock: skipped backup, because its run due Mon 03:07 CET (Europe/Berlin) has'* && ${#lines[@]} -eq 1 ]]
  run -0 at_time '01-06 04:00:00' dex-lock check backup
  run -2 at_time '01-06 04:08:00' dex-lock check backup
  [ "$output" = 'CRITICAL - backup: due Tue 03:07 CET, not started; last succeeded Mon 03:06 CET' ]
  run -1 backup_at '01-06 05:00:00' printenv REPAIRED
  run -2 at_time '01-06 06:00:00' dex-lock check --all
  [[ $output == 'CRITICAL - late: backup (due Tue 03:07 CET, failed on '*' with exit status 1;'* ]]
  at_time '01-06 06:00:00' dex-lock metrics | grep -x 'dexlock_job_deadline_time_seconds{lock="backup"} 2114824020'
  at_time '01-09 09:00:00' env REPAIRED=1 dex-lock run backup -- printenv REPAIRED
  run -0 at_time '01-11 23:00:00' dex-lock check --all --warnings --json
  [ "$(json '" ".join(one["verdict"] for one in d["jobs"][0]["schedule"]["verdicts"])' <<<"$output")" = \
    'succeeded not_started not_started failed succeeded' ]

  dex-lock prune --yes --idle 0
  dex-lock show backup | grep -F "schedule: $WEEKDAYS"
  run -0 dex-lock once backup --reset
  [[ $output == *"forgot 1 finished job and the schedule '$WEEKDAYS'" ]]
  run -3 dex-lock check backup
}

@test "a scheduled job is late until it succeeds, and prune keeps its schedule" {
  dex-lock once other --schedule @yearly
  run -1 dex-lock run --schedule @yearly backup -- false
  run -2 dex-lock check --all --grace 0
  dex-lock run --schedule @yearly backup -- mkdir only-once
  dex-lock run --schedule @yearly backup -- mkdir only-once
  dex-lock prune --yes --idle 0
  dex-lock check --all --grace 0
}

@test "hosts that start together run a due job once" {
  for name in a b c d; do
    on_host "$name" beside "$name" dex-lock run --schedule @yearly report -- sh -c 'echo "$DEXLOCK_DUE" >>runs'
  done
  for name in a b c d; do ends_with 0 "$name"; done
  [[ $(<runs) =~ ^[0-9]{4}-[0-9:T-]+Z$ ]]
  on_new_host dex-lock check report --grace 0
}

@test "of two commands that start together, one runs and the other is refused" {
  local name
  for name in a b; do
    on_host "$name" beside "$name" dex-lock run --schedule @yearly report -- sh -c "echo $name >>runs"
    on_host "job-$name" beside "job-$name" dex-lock run --schedule "0 0 1 $((16#$name)) *" job -- sh -c "echo $name >>job-runs"
  done
  [[ "$(status_of a)+$(status_of b)" =~ ^(0.125|125.0)$ ]]
  [[ "$(status_of job-a)+$(status_of job-b)" =~ ^(0.125|125.0)$ ]]
  [ "$(wc -l <runs) $(wc -l <job-runs)" = '1 1' ]
  [ "$(cat a.err b.err | grep -c 'another command has succeeded')" -eq 1 ]
  [ "$(cat job-a.err job-b.err | grep -c 'belongs to a job with another command')" -eq 1 ]
}

@test "migrate moves a schedule and its finished run in both directions" {
  mkdir other
  echo "dir:$PLACE/other/store" >other/lock_servers
  dex-lock run --schedule @yearly --grace 2h report -- mkdir only-once
  on_new_host dex-lock migrate --to other report
  DEXLOCK_CONF=$PLACE/other on_new_host dex-lock run --schedule @yearly --grace 2h report -- mkdir only-once
  on_new_host dex-lock migrate --from other --to conf report
  on_new_host dex-lock show report | grep 'schedule: .*@yearly, grace period 2 h'
  on_new_host dex-lock run --schedule @yearly --grace 2h report -- mkdir only-once
  run -125 on_new_host dex-lock run --schedule @yearly --grace 2h report -- true
  on_new_host dex-lock check --all
}

@test "only the job or an operator ends an alert" {
  mkdir other
  echo "dir:$PLACE/other/store" >other/lock_servers
  run -1 dex-lock run --schedule @yearly --min-hold 1h backup -- test -e repaired 3>&-
  is_late() { dex-lock check backup --grace 0 | grep '^CRITICAL.*with exit status 1'; }
  eventually is_late
  kill -TERM "$(dex-lock show --json --patience 60 backup | json 'd["lock"]["holders"][0]["who"].split()[2]')"
  dex-lock run --once cleanup backup -- true
  dex-lock once backup --schedule '0 0 29 2 *'
  dex-lock once backup --snooze 1h
  dex-lock check backup --grace 0 | grep '^OK.*snoozed by'
  dex-lock once backup --snooze 0
  is_late

  dex-lock once stays --schedule @yearly
  on_new_host dex-lock migrate --to other backup
  run -3 dex-lock check --all
  [[ $output == *moved* ]]
  dex-lock once backup --reset
  run -0 dex-lock check --all
  [[ $output != *moved* ]]
  DEXLOCK_CONF=$PLACE/other run -2 on_new_host dex-lock check backup --grace 0
  touch repaired
  DEXLOCK_CONF=$PLACE/other on_new_host dex-lock run backup -- test -e repaired
  DEXLOCK_CONF=$PLACE/other on_new_host dex-lock check backup --grace 0
}
