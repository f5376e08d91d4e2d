# `run --schedule`, and the commands that report late jobs. ../e2e/schedule.bats has the other kinds of server.
bats_require_minimum_version 1.5.0
load place.bash
load json.bash
load ../e2e/schedule.bash

setup() {
  place_setup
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
@test "a local store" {
  check_scheduled_job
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
  run -0 dex-lock run --schedule @yearly job -- dex-lock check job
  [[ $output == 'OK - job: due '*', running;'* ]]
  run -9 dex-lock run --schedule '0 0 1 jan *' --done-exit-code 9 job -- true
  [ -z "$output" ]
  run -0 dex-lock run --schedule '0 0 1 1 0' --try job -- true
  [[ $output == *"changed from 'CRON_TZ="*" @yearly' to 'CRON_TZ="*" 0 0 1 1 0'"* ]]
  run -0 dex-lock run --schedule '0 0 1 1 0' job -- true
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
@test "a run by hand counts as running, and a crashed one does not" {
  backup_at '01-05 03:07:00'
  beside_at hand '01-08 12:00:00' dex-lock run --timeout 3 --no-cgroup backup -- sleep 600
  eventually at_time '01-08 14:00:00' dex-lock check backup
  run -2 at_time '01-09 03:08:00' dex-lock check backup
  [[ $output == *'still running'* ]]
  kill -KILL -- "-${PID[hand]}"
  run -2 at_time '01-08 14:00:00' dex-lock check backup --patience 60
  [[ $output == *crashed* ]]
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
  dex-lock migrate --to second backup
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
  run -0 dex-lock run --once %F job -- true
  [[ $output == *'looks like a date format'* ]]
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
