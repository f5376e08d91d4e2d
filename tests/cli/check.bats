# dex-lock check, and the metrics that report the same facts.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/json.bash

setup() {
  place_setup
  one_store
}

teardown() {
  place_teardown
}

# reports STATUS NAME LIMIT [ARGUMENT]...: a host without saved state gets STATUS and one line.
reports() {
  rm -rf "$PLACE/host-monitor"
  run "-$1" --separate-stderr on_host monitor dex-lock check "$2" --succeeded-within "${@:3}"
  echo "$output"
  [ "${#lines[@]}" -eq 1 ]
}

is_overdue() {
  local status=0
  dex-lock check "$1" --succeeded-within 1s || status=$?
  [ "$status" -eq 2 ]
}

@test "a monitor that still uses the old servers learns that the lock has moved" {
  dex-lock run job -- true
  mkdir new
  echo "dir:$PLACE/new-store" >new/lock_servers
  dex-lock migrate job --to new
  reports 3 job 1h
  [[ $output == *"has moved"*new-store* ]]
  DEXLOCK_CONF=$PLACE/new reports 0 job 800h
}

last_success() {
  dex-lock check "$1" --succeeded-within 1h --json | json 'd["last_run"]["last_success_ms"]'
}

@test "a job is OK after a success, and overdue once the limit has passed" {
  dex-lock run backup -- true
  reports 0 backup 26h
  [[ $output == "OK - backup: last succeeded "*" ago (limit: 1 d 2 h) | age="*"s;;93600;0 duration="*" exit_status=0" ]]
  [ -z "$stderr" ]
  reports 0 backup 400d --json
  [ "$(json 'd["state"], d["within_ms"], d["last_run"]["succeeded"]' <<<"$output")" = "('ok', 34560000000, True)" ]
  eventually is_overdue backup
  reports 2 backup 1s
  [[ $output == "CRITICAL - backup: last succeeded "*" ago (limit: 1 s) | age="* ]]
}

@test "a job that has never run is overdue, and checking it creates no group and no lock" {
  reports 2 backup 26h
  [ "$output" = "CRITICAL - backup: no successful run is recorded | age=U;;93600;0" ]
  [ "$(dex-lock status --json | json 'd["group"]')" = null ]
  init-lock
  reports 2 backup 26h --json
  [ "$(json 'd["state"], d["age_ms"], d["last_run"]' <<<"$output")" = "('overdue', None, None)" ]
  [ "$(dex-lock list --json | json 'd["locks"]')" = '[]' ]
}

@test "failed, skipped, interrupted and lost runs are not successes" {
  run -3 dex-lock run backup -- sh -c 'exit 3'
  reports 2 backup 26h
  [[ $output == *"no successful run is recorded; "*" failed with exit status 3 | "* ]]

  write_script graceful <<<'trap "exit 0" TERM; echo started; sleep 3600 & wait'
  beside interrupted dex-lock run backup -- graceful
  eventually grep -q started interrupted.out
  run -0 dex-lock run --try -E 0 backup -- true
  kill -TERM "${PID[interrupted]}"
  status_of interrupted
  reports 2 backup 26h
  [[ $output == *" was interrupted | "* ]]

  run -123 dex-lock run --max-run 0.2 backup -- graceful
  reports 2 backup 26h
  [[ $output == *"status 123 (possibly stopped by --max-run)"* ]]
  dex-lock history backup | grep -F 'exit 123 (possibly stopped by --max-run)'

  write_script gated <<<'echo started; until [ -e go ]; do sleep 0.05; done'
  beside lost dex-lock run backup -- gated
  eventually grep -q started lost.out
  dex-lock break backup --token "$(dex-lock show --json backup | json 'd["lock"]["last_token"]')"
  touch go
  status_of lost
  reports 2 backup 26h
}

@test "a later failure or a skipped --once job leaves the time of the last success unchanged" {
  dex-lock run --once today backup -- true
  before=$(last_success backup)
  dex-lock run --once today backup -- true
  run -1 dex-lock run backup -- false
  [ "$(last_success backup)" = "$before" ]
  reports 0 backup 26h
  [[ $output == "OK - "*" failed with exit status 1 | "*" exit_status=1" ]]
}

@test "a frozen or reserved lock can be checked" {
  dex-lock run backup -- true
  dex-lock reserve backup --as me
  dex-lock freeze backup
  reports 0 backup 26h
  eventually is_overdue backup
  reports 2 backup 1s
  [[ $output == *"; the lock is frozen"*"; the lock is reserved as me "* ]]
  dex-lock unfreeze backup
  dex-lock unreserve backup --as me
  reports 2 backup 1s --json
  [ "$(json 'd["reasons"]' <<<"$output")" = '[]' ]
}

@test "a late job that sends heartbeats is still running" {
  beside slow dex-lock run --timeout 10 backup -- sh -c 'echo started; exec sleep 1d'
  eventually grep -q started slow.out
  reports 2 backup 26h --patience "$PATIENCE"
  [[ $output == *"; the run with token 1 ("*") is still running | "* ]]
}

@test "a run that a waiter on the same host finds dead has crashed" {
  run -0 dex-lock run backup -- cat /proc/self/cgroup
  [[ $output == *"0::"*/dex-lock.* ]] || skip "cannot create a cgroup"
  beside dead dex-lock run --timeout 1000 backup -- sh -c 'echo started; exec sleep 1d'
  eventually grep -q started dead.out
  kill -KILL "${PID[dead]}"
  run -0 dex-lock run --wait "$PATIENCE" backup -- dex-lock check backup --succeeded-within 1h
  [[ $output == *"the run with token 2 ("*") crashed "* ]]
  dex-lock history backup | grep -E '^ +2 .* expired, taken over .* crashed'
}

@test "a site without jobs gets the verdict of its servers, and only a store without locks is unknown" {
  three_sockets
  run -3 dex-lock check --all
  [[ $output == 'UNKNOWN - these lock servers have no locks'* ]]
  dex-lock run job -- true
  eventually dex-lock check --all
  [ "$(dex-lock check --all --patience "$PATIENCE")" = 'OK - no lock has a schedule' ]
  kill "${PID[c]}"
  status_of c
  run -1 dex-lock check --all
  [[ $output == 'WARNING - no lock has a schedule; lock server '*'c.sock is unavailable'* ]]
  mkdir new
  echo "dir:$PLACE/new-store" >new/lock_servers
  dex-lock migrate --to new job
  run -3 dex-lock check --all
}

@test "a server that is down or hangs is a warning with --all or --warnings" {
  three_sockets
  dex-lock run --schedule @yearly backup -- true
  dex-lock check --all
  kill -STOP "${PID[b]}"
  eventually is_stopped "${PID[b]}"
  run -1 dex-lock check backup --warnings --patience 5
  [[ $output == 'WARNING - backup: '*'lock server '*'b.sock is unavailable'* ]]
  kill -KILL "${PID[b]}"
  dex-lock check backup
  run -1 dex-lock check --all
  run -1 dex-lock check --all --warnings --json
  [ "$(json 'd["state"], d["jobs"][0]["state"]' <<<"$output")" = "('warning', 'ok')" ]
  reports 1 backup 26h --warnings
  reports 2 never-used 26h --warnings
}

@test "one failed server does not matter, and an outage is unknown" {
  three_sockets
  dex-lock run backup -- true
  kill -KILL "${PID[a]}"
  reports 0 backup 26h --patience "$PATIENCE"
  reports 2 never-used 26h --patience "$PATIENCE"
  [ "$(dex-lock list --json | json '[lock["name"] for lock in d["locks"]]')" = '["backup"]' ]
  kill -STOP "${PID[b]}"
  eventually is_stopped "${PID[b]}"
  reports 3 backup 26h --patience 0.3
  [[ $output == "UNKNOWN - backup: "* && $output != *"|"* ]]
  reports 3 never-used 26h --patience 0.3 --json
  [ "$(json 'd["state"]' <<<"$output")" = unknown ]
}

@test "an overdue job stays overdue if the servers hang while check waits for its heartbeat" {
  three_sockets
  get-lock --owner me backup 600 0 60
  on_host monitor beside check dex-lock check backup --succeeded-within 1h --patience 8
  eventually test -s host-monitor/state/seen/backup
  kill -STOP "${PID[a]}" "${PID[b]}"
  [ "$(status_of check)" -eq 2 ]
}

@test "invalid arguments, an invalid configuration and a failed write are unknown" {
  reports 3 backup soon
  [[ $output == 'UNKNOWN - backup: --succeeded-within "soon": not a duration'* ]]
  reports 3 backup 0
  reports 3 $'bad|\nname' 26h
  [[ $output != *"|"* ]]
  reports 3 backup 26h --no-such-option --json
  [ "$(json 'd["state"]' <<<"$output")" = unknown ]
  run -3 --separate-stderr dex-lock check
  [[ $output == "UNKNOWN - "* && $stderr == *"NAME is required"* ]]
  run -3 sh -c 'dex-lock check backup --succeeded-within 26h >/dev/full'
  configured nonsense://x
  reports 3 backup 26h
}

@test "the metrics report outcomes and reservations" {
  dex-lock run backup -- true
  run -3 dex-lock run backup -- sh -c 'exit 3'
  run -1 dex-lock run report -- false
  dex-lock reserve reboot --of 3 --as web1
  dex-lock reserve reboot --of 3 --as web2
  dex-lock failover metrics >page
  for line in 'job_last_success_time_seconds{lock="report"} 0' 'job_last_run_exit_status{lock="backup"} 3' \
    'job_last_run_failed{lock="backup"} 1' 'lock_reservations{lock="reboot"} 2' 'locks_reserved 1'; do
    grep -xF "dexlock_$line" page
  done
  seconds=$(sed -n 's/^dexlock_job_last_success_time_seconds{lock="backup"} //p' page)
  [ "$(json 'round(d * 1000)' <<<"$seconds")" = "$(last_success backup)" ]
  promtool check metrics <page
}

@test "the documented alert rules fire for a late job or a missed run, and only then" {
  top=$BATS_TEST_DIRNAME/../..
  rules=$top/examples/prometheus/missed-job.yml
  run -7 dex-lock run --schedule @yearly backup -- sh -c 'exit 7'
  dex-lock metrics >page
  "$BATS_TEST_DIRNAME/missed-job-cases" "$rules" page >cases.json
  promtool test rules cases.json
}
