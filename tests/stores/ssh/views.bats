# Every view of a job gives the same account of it, on plain SSH servers and without saved heartbeats.
# bats file_tags=plain
bats_require_minimum_version 1.5.0
load ../../lib/place.bash
load ../../lib/ssh_locks.bash

setup() {
  place_setup
  needs_preloading libfaketime
  locks_setup
  TOP=$BATS_TEST_DIRNAME/../../..
  export PYTHONPATH=$TOP/bindings/python PYTHONDONTWRITEBYTECODE=1 TERM=xterm NO_COLOR=1
  write_script work <<<'[ ! -e hang ] || { echo started; exec sleep 1d; }'
  # The job was last due about 12 hours ago, so no due time passes during a test, and no miss is recent enough for a warning.
  local schedule="0 $((($(date +%-H) + 12) % 24)) * * *"
  JOB=(dex-lock run --no-cgroup --schedule "$schedule" --timeout 8 job -- work)
  init-lock
  # The job has been late since this run.
  on_host web "$TOP/tests/lib/fake-time" -f -3d dex-lock run --schedule "$schedule" --timeout 10m job -- work
  export DEXLOCK_KEEPER_IDLE=30
}

teardown() {
  place_teardown
  locks_teardown
}

on_terminal() {
  "$TOP/tests/cli/on-terminal" --size 50x250 "$@"
}

get() {
  curl -fsS --noproxy '*' --max-time "$PATIENCE" --unix-socket dash.sock "http://localhost$1"
}

view() {
  rm -rf "$DEXLOCK_STATE/state/seen"
  case $1 in
    list) dex-lock list ;;
    # These views would otherwise reuse sessions that began before the test changed the servers.
    json) DEXLOCK_KEEPER_IDLE=0 dex-lock show --json job ;;
    show | once) DEXLOCK_KEEPER_IDLE=0 on_terminal '' nothing dex-lock "$1" job ;;
    top) on_terminal HOLDER key:q dex-lock top --patience 60 ;;
    check) dex-lock check --all --warnings ;;
    metrics) dex-lock metrics ;;
    inspect) DEXLOCK_KEEPER_IDLE=0 python3 -c 'import dexlock; print(dexlock.Client(config_dir="'"$DEXLOCK_CONF"'").inspect("job"))' ;;
    dashboard)
      beside dash dex-lock dashboard --patience 60 --listen "unix:$PLACE/dash.sock"
      eventually dashboard_has_read
      get / | sed -n '/<body>/,/<\/main>/p' | sed 's/<[^>]*>/ /g'
      kill "${PID[dash]}"
      status_of dash >/dev/null
      ;;
  esac
}

dashboard_has_read() {
  get /metrics >/dev/null 2>&1
}

# Each line of stdin has a view, and an extended regular expression that its output must match.
views_show() {
  local name pattern shown failed=0
  while read -r name pattern; do
    view "$name" >shown 2>&1 </dev/null || true
    shown=$(tr -s ' \r\n' ' ' <shown)
    if ! [[ $shown =~ $pattern ]]; then
      printf '%s does not show %s:\n%s\n' "$name" "$pattern" "$shown"
      failed=1
    fi
  done
  return "$failed"
}

crash_job() {
  touch hang
  on_host web beside job "${JOB[@]}"
  eventually grep -q started job.out
  # Reports skip a slow server, so any two servers must know the age of the heartbeat.
  eventually all_servers_agree job
  kill -KILL -- "-${PID[job]}"
}

# Makes the servers' clocks a day fast for the sessions that start from now on.
let_a_day_pass() {
  local server
  mkdir later
  # shellcheck disable=SC2016
  printf '#!/bin/sh\necho $(($(%s +%%s) + 86400))\n' "$(command -v date)" >later/date
  chmod +x later/date
  for server in 1 2 3; do
    echo "PATH=$PLACE/later:\$PATH" | server_profile "$server"
  done
}

has_overdue_heartbeat() {
  view show | grep 'Heartbeat: .* ago, which exceeds the timeout'
}

@test "a job that crashed yesterday, and a cleanup after it" {
  crash_job
  eventually has_overdue_heartbeat
  view list | grep -E '^job +held +[0-9]+ +[0-9.]+ (s|min) '
  let_a_day_pass
  run -64 dex-lock break job
  [[ $output == *'last heartbeat 24 h ago'* ]]
  views_show <<'END'
list      job lapsed [0-9]+ 24 h .*no sign of life for 864
json      "silent_ms":864[0-9]{5},"lapsed":true.*"last_run_lost":true
show      job: lapsed .*no sign of life for 864.*Last run: crashed.*Late:
top       job [0-9]+ 24 h .*no sign of life.*job crashed.*job is late: .*crashed
once      job is late: .*crashed
check     ^CRITICAL - late: job .*crashed
metrics   lock_held\{lock="job"\} 0.*last_run_crashed\{lock="job"\} 1.*name="job",kind="late"
inspect   silent_for=864[0-9]{2}\.
dashboard Problems .*job job late critical .*crashed.*job lapsed .*24 h ago
END
  dex-lock run --wait "$PATIENCE" job -- true
  views_show <<'END'
list      job free .*last run: crashed; last success: 2
json      "held":false.*"last_run_lost":true
show      job: free Last run: crashed.*Late:
top       0 locks held.*job crashed.*job is late: .*crashed
once      job is late: .*crashed
check     ^CRITICAL - late: job .*crashed
metrics   lock_held\{lock="job"\} 0.*last_run_crashed\{lock="job"\} 1.*name="job",kind="late"
inspect   holders=\[\]
dashboard Problems .*job job late critical .*crashed.*Jobs 1 job late
END
}

@test "a late job that another command blocks, and then a snooze" {
  beside cleanup dex-lock run --timeout 10 --stop-timeout 60 job -- sh -c 'echo started; exec sleep 1d'
  eventually grep -q started cleanup.out
  eventually all_servers_agree job
  views_show <<END
list      job held [0-9]+ .*pid ${PID[cleanup]}
json      "held":true.*"lapsed":false
show      job: held Holder: [^ ]+ pid ${PID[cleanup]} .*Heartbeat: .*Last run: succeeded.*Late:
top       job succeeded.*job is late: .*held by [^ ]+ pid ${PID[cleanup]}
once      job is late:
check     ^CRITICAL - late: job .*held by [^ ]+ pid ${PID[cleanup]}
metrics   lock_held\{lock="job"\} 1.*last_run_failed\{lock="job"\} 0.*name="job",kind="late"
inspect   pid ${PID[cleanup]} .*silent_for=[0-9]
dashboard Problems .*job job late critical .*held by [^ ]+ pid ${PID[cleanup]} .*job held
END
  dex-lock once job --snooze 2h
  # metrics does not wait for a slow server, and reports it as unavailable.
  views_show <<'END'
list      job held .*snoozed by
json      "snooze":\{"who"
show      Late: .*Alerts: snoozed by
top       job is snoozed by
once      job is late: .*snoozed by
check     ^OK - on time: 0 of 1 scheduled job; snoozed: job \(snoozed by
metrics   snoozed_until_time_seconds\{lock="job".*TYPE dexlock_problem gauge (dexlock_problem\{subject="server",name="s[123]",kind="unavailable"[^ ]* 1 )?$
dashboard Problems .*job job snoozed none snoozed by
END
}

# A slow server is still connecting when the others have answered.
@test "a slow server, and then a lock that is damaged on another server" {
  eventually runs_on_all_servers
  echo 'sleep 1.5' | server_profile 3
  views_show <<'END'
list      ^(dex-lock: s3: no answer yet )?LOCK .*job free .*last run: succeeded
show      job: free Last run: succeeded
check     ^OK - on time: 1 of 1 scheduled job $
metrics   dexlock_majority 1
END
  for content in "$(server_home 1)"/locks/*/job/c.*; do
    : >"$content"
  done
  dex-lock list
  views_show <<'END'
list      s1: .*damaged.*job free .*last run: succeeded
json      "held":false
show      job: free Last run: succeeded.*Server: s1: .*damaged
top       3 of 3 lock servers reachable: a majority.*job succeeded
once      job is on schedule
check     ^OK - on time: 1 of 1 scheduled job $
metrics   dexlock_majority 1.*last_run_failed\{lock="job"\} 0
inspect   holders=\[\]
dashboard a majority.*Lock servers server read error none s1: .*damaged.*job succeeded
END
}

# Server LATE logs in only after the other two have returned the lock. Server ASKED first runs COMMAND when it is asked for
# the age of the heartbeat.
inspect_shows_age() { # LATE ASKED COMMAND
  mkdir tools
  printf '#!/bin/sh\n%s\n: >%s/asked\nexec %s "$@"\n' "$3" "$PLACE" "$(command -v date)" >tools/date
  chmod +x tools/date
  echo "export SESSION=\$\$ PATH=$PLACE/tools:\$PATH" | server_profile "$2"
  echo "until test -e $PLACE/asked; do sleep 0.05; done" | server_profile "$1"
  DEXLOCK_KEEPER_IDLE=0 python3 -c 'import dexlock; print(dexlock.inspect("other"))' | tee shown
  grep -q 'silent_for=[0-9]' shown
}

# inspect waits only three seconds for the ages.
# bats test_tags=timed
@test "inspect asks a late server for the age of a heartbeat if another one has missed the lock" {
  sshd_stop 3
  DEXLOCK_KEEPER_IDLE=0 get-lock other 600 0 20
  sshd_start 3
  inspect_shows_age 2 1 true
}

# bats test_tags=timed
@test "inspect asks a late server for the age of a heartbeat if another one disconnects" {
  hold_on_all_servers other
  # shellcheck disable=SC2016
  inspect_shows_age 2 1 'kill -KILL "$SESSION"'
}

runs_on_all_servers() {
  dex-lock run --timeout 10m job -- work
  all_servers_agree job
}

@test "no majority" {
  eventually runs_on_all_servers
  sshd_kill9 2 3
  views_show <<'END'
list      no majority
json      "held":null
show      job: unknown
top       no majority
check     ^UNKNOWN - cannot read from a majority
metrics   dexlock_majority 0.*name="",kind="no majority",severity="critical"
dashboard s1, s2, s3 .*Problems [0-9]+ Name Type State Alert Details Lock servers server no majority critical
END
}
