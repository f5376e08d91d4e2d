# shellcheck shell=bash
# One native server has two scheduled jobs, which were due six hours ago whenever the test runs.

dex-lock() {
  case $1 in
    check | status) command dex-lock "$@" --patience "$PATIENCE" ;;
    run) command dex-lock run --timeout 5m "${@:2}" ;;
    metrics) eventually metrics_in_time && cat "$PLACE/metrics" ;;
    health) eventually health_in_time "${@:2}" && cat "$PLACE/health" ;;
    *) command dex-lock "$@" ;;
  esac
}

# A stalled machine looks like a hung disk to the health check.
health_in_time() {
  command dex-lock health "$@" "$metrics" >"$PLACE/health" 2>&1
}

# metrics has no --patience, and omits the jobs if the server is slow.
metrics_in_time() {
  command dex-lock metrics >"$PLACE/metrics" 2>/dev/null && grep -q '^dexlock_job_deadline.*"backup"' "$PLACE/metrics"
}

# run does not wait long for its schedule to be stored, so it may have to be started again.
has_schedule() { # LOCK COMMAND
  dex-lock show "$1" --patience "$PATIENCE" | grep '^  schedule:' >/dev/null && return
  dex-lock run --schedule "$schedule" "$1" -- "$2"
  return 1
}

curl() {
  eventually command curl --fail "$@"
}

journalctl() {
  cat "$PLACE/log"
}

system_configuration
address=tcp://127.0.0.1:$("$TOP/tests/lib/free-port")
metrics=127.0.0.1:$("$TOP/tests/lib/free-port")
serve a --listen "$address" --metrics "$metrics"
configured "$address"
stands_for 127.0.0.1:7412 "$metrics"
export no_proxy=127.0.0.1

printf -v schedule '%(%-M %-H)T * * *' $((EPOCHSECONDS - 6 * 3600))
varies '\d\d:\d\d UTC'
varies '(?<=_duration_seconds\{lock="backup"\} )\S+'
varies 'age=\d+s'
varies 'duration=[\d.]+s'
write_script make-backup <<<'exit 0'
write_script import-orders <<<'exit 7'
dex-lock run --schedule "$schedule" backup -- make-backup
eventually grep -q 'released lock=backup' "$PLACE/a.err"
cp "$PLACE/a.err" "$PLACE/log"
eventually has_schedule backup make-backup
eventually has_schedule import import-orders

# This block needs a server that is down, so it has a group of its own.
before_get_warnings_as_well() {
  local name addresses=()
  export DEXLOCK_CONF=$PLACE/group-conf DEXLOCK_STATE=$PLACE/group-state
  for name in b c d; do
    one_more_server "$name" $((${#addresses[@]} + 1))
    addresses+=("$address")
  done
  mkdir "$DEXLOCK_CONF"
  echo "${addresses[*]}" >"$DEXLOCK_CONF/lock_servers"
  eventually all_vote
  eventually has_schedule backup make-backup
  kill "${PID[d]}"
  status_of d >/dev/null
}

all_vote() {
  dex-lock run other -- true && [ "$(dex-lock status | grep -c 'up, voting')" = 3 ]
}

before_check_a_job_that_has_no_schedule() {
  export DEXLOCK_CONF=$PLACE/conf DEXLOCK_STATE=$PLACE/state
  dex-lock run report -- true
}
