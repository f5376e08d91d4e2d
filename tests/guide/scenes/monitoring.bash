# shellcheck shell=bash
# One native server has two scheduled jobs, which were due six hours ago whenever the test runs.

dex-lock() {
  case $1 in
    check | status) command dex-lock "$@" --patience "$PATIENCE" ;;
    health) eventually health_in_time "${@:2}" && cat "$PLACE/health" ;;
    *) command dex-lock "$@" ;;
  esac
}

# A stalled machine looks like a hung disk to the health check.
health_in_time() {
  command dex-lock health "$@" "$metrics" >"$PLACE/health" 2>&1
}

curl() {
  eventually command curl --fail "$@"
}

journalctl() {
  cat "$PLACE/a.err"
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
dex-lock run --schedule "$schedule" import -- import-orders || [ $? = 7 ]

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
  dex-lock run --schedule "$schedule" backup -- make-backup
  eventually all_vote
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

before_read_a_server_s_log() {
  eventually grep -q 'released lock=backup' "$PLACE/a.err"
}
