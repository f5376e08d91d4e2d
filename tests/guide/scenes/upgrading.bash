# shellcheck shell=bash
# These commands report a stalled server as unreachable unless they get --patience.
dex-lock() {
  case $1 in
    status | doctor) command dex-lock "$@" --patience "$PATIENCE" ;;
    *) command dex-lock "$@" ;;
  esac
}

three_servers

all_vote() {
  dex-lock run demo -- true && [ "$(dex-lock status | grep -c ': up, voting$')" -eq 3 ]
}

eventually all_vote

# The supervisor runs without systemd, and its standard error stands for the journal.
before_upgrade_failover_supervisors() {
  mkdir "$DEXLOCK_CONF/failover"
  write_script web <<'END'
case $1 in
  start) touch "$PLACE/up" ;;
  stop) rm -f "$PLACE/up" ;;
  status) test -e "$PLACE/up" ;;
esac
END
  mv "$PLACE/bin/web" "$DEXLOCK_CONF/failover"
  beside web dex-lock failover run web
  eventually grep -q 'running, was starting' "$PLACE/web.err"
}

journalctl() {
  eventually grep -qE 'reconnected|not restarted' "$PLACE/web.err"
  cat "$PLACE/web.err"
}

# A guard has its own session and outlives a supervisor that is killed, so the supervisor must exit normally.
finish() {
  if [ -n "${PID[web]-}" ]; then kill "${PID[web]}" && status_of web >/dev/null; fi
}
