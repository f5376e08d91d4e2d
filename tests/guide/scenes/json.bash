# shellcheck shell=bash
# One native server keeps the objects short, and no second server can lag behind it.

dex-lock() {
  case $1 in
    list | show | history | status | doctor | check) command dex-lock "$@" --patience "$PATIENCE" ;;
    run) command dex-lock run --timeout 5m "${@:2}" ;;
    once | value | break | freeze | unfreeze | handover | migrate | reconfigure)
      eventually succeeds "$@"
      cat "$PLACE/errors" >&2
      cat "$PLACE/output"
      ;;
    failover) cat "$PLACE/package" ;;
    *) command dex-lock "$@" ;;
  esac
}

# These commands give up on a stalled server, and are safe to repeat.
succeeds() {
  command dex-lock "$@" >"$PLACE/output" 2>"$PLACE/errors"
}

# run does not wait long for its schedule to be stored, so it may have to be started again.
has_schedule() {
  dex-lock run --schedule "$schedule" backup -- make-backup && dex-lock show backup | grep '^  schedule:' >/dev/null
}

has_waiter() {
  dex-lock show "$1" | grep -q 'waiting: 1$'
}

# The page shows this answer, because a later one could miss a stalled server or supervisor.
package_runs() {
  command dex-lock failover status --json >"$PLACE/package" && grep -q '"alive": *true.*"state": *"running"' "$PLACE/package"
}

stop_supervisor() {
  if [ -n "${PID[supervisor]-}" ] && runs supervisor; then
    kill "${PID[supervisor]}"
    status_of supervisor >/dev/null
  fi
}

finish() {
  stop_supervisor
}

system_configuration
one_more_server a 1
# shellcheck disable=SC2154 # one_more_server sets it.
first=$address
configured "$first"

varies '(?<=_[mu]s": )\d+'
varies '"heartbeat(?:_age_ms)?": (?:null|\d+)'
varies '"(?:free_)?(?:bytes|inodes)": (?:null|\d+)'
varies '"(?:unchanged|silent)_ms": (?:null|\d+)'
varies '"sync": "\w+"'
varies '"confirmed": \w+'
varies '"(?:warn|fail)": \d+'
varies '\d\d:\d\d UTC'

# The job was due six hours ago, whenever the test runs.
printf -v schedule '%(%-M %-H)T * * *' $((EPOCHSECONDS - 6 * 3600))
stands_for '"7 3 * * *"' "\"$schedule\""
write_script make-backup <<<'exit 0'
write_script deploy.sh <<<'exit 0'
eventually has_schedule
dex-lock run deploy -- deploy.sh
holding deploy.sh --timeout 5m deploy
beside waiter env DEXLOCK_STATE="$PLACE/host-b" dex-lock run --timeout 5m deploy -- deploy.sh
eventually has_waiter deploy

before_check() {
  let_go deploy.sh
  status_of waiter >/dev/null
}

before_once() {
  dex-lock run --once v42 migration -- true
}

before_value() {
  dex-lock run import -- sh -c 'until dex-lock value import --set 1000; do sleep 0.2; done'
}

before_break_freeze_unfreeze_handover_and_migrate() {
  # get-lock waits three steps for the server.
  get-lock --owner stuck report 600 0 60
  get-lock --owner me sync 600 0 60
  queue_for_sync
  mkdir "$PLACE/new"
  echo "dir:$PLACE/new-store" >"$PLACE/new/lock_servers"
  stands_for /etc/dex-lock.new "$PLACE/new"
  stands_for dir:/srv/new-locks "dir:$PLACE/new-store"
}

# The waiter keeps the lock that it is handed until the next section.
queue_for_sync() {
  write_script sync.sh <<END
until [ -e "$PLACE/sync.sh.go" ] || [ ! -d "$PLACE" ]; do sleep 0.2; done
END
  beside sync.sh env DEXLOCK_STATE="$PLACE/host-b" dex-lock run --timeout 5m sync -- sync.sh
  eventually has_waiter sync
}

before_reconfigure() {
  local second
  let_go sync.sh
  one_more_server b 2
  second=$address
  one_more_server c 3
  configured "$first" "$second" "$address"
}

before_failover_status() {
  configured "$first"
  mkdir "$DEXLOCK_CONF/failover"
  printf '%s\n' 'timeout = 300' 'status_timeout = 120' >"$DEXLOCK_CONF/failover/web.conf"
  cat >"$DEXLOCK_CONF/failover/web" <<END
#!/bin/sh
case \$1 in
  start) touch "$PLACE/web.up" ;;
  stop) rm -f "$PLACE/web.up" ;;
  status) test -e "$PLACE/web.up" ;;
esac
END
  chmod 755 "$DEXLOCK_CONF/failover/web"
  beside supervisor env DEXLOCK_HOST=web1 dex-lock failover run web
  eventually package_runs
}
