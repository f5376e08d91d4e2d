# shellcheck shell=bash
# Two locks are held, one of them has a waiter, one is reserved, and the last run of a fourth has failed.

# These commands skip a slow server unless they get --patience, and show and top need a terminal. With a long
# timeout, a release waits for stalled servers.
dex-lock() {
  case $1 in
    list | history | status | doctor) command dex-lock "$@" --patience "$PATIENCE" ;;
    run) command dex-lock run --timeout 5m "${@:2}" ;;
    show) "$TOP/tests/cli/on-terminal" '' nothing dex-lock "$@" --patience "$PATIENCE" | tr -d '\r' | head -n -2 ;;
    top) last_screen_of_top ;;
    *) command dex-lock "$@" ;;
  esac
}

last_screen_of_top() {
  TERM=xterm NO_COLOR=1 "$TOP/tests/cli/on-terminal" --size 40x250 'LAST RUN' key:q dex-lock top --patience "$PATIENCE" |
    python3 -c '
import re, sys
screen = sys.stdin.read().split("\033[H")[-1].split("\033[J")[0]
print(re.sub(r"\033\[K|\r", "", screen))'
}

has_waiter() {
  [ "$(command dex-lock show --patience "$PATIENCE" deploy | grep -c 'waiting: 1$')" -ge 2 ]
}

all_vote() {
  init-lock 2>/dev/null && [ "$(dex-lock status | grep -c ': up, voting$')" = 3 ]
}

three_servers
eventually all_vote
write_script deploy.sh <<<'exit 0'
write_script send-report <<<'exit 0'
dex-lock run --quiet deploy -- deploy.sh
dex-lock run --quiet report -- send-report
write_script send-report <<<'exit 3'
dex-lock run --quiet report -- send-report || [ $? = 3 ]
dex-lock reserve --quiet staging --as pr-42 --for 2h --note 'load test'
holding backup.sh --timeout 5m db/backup
holding deploy.sh --timeout 5m deploy
beside waiter env DEXLOCK_STATE="$PLACE/host-b" dex-lock run --timeout 5m deploy -- deploy.sh
eventually has_waiter

# The unit of a heartbeat's age depends on its length.
varies '(?:-|<?\d+(?:\.\d+)? (?:m?s|min))(?= +\d  \S)'
varies 'Heartbeat: .* ago'
# A slow server can miss a change, and show then lists it.
varies 'ago\)(?:\n +Server: .* disagrees: .*)*'
# The sync method and the capacity depend on the file system.
varies 'sync \w+, .*'

finish() {
  touch "$PLACE/backup.sh.go" "$PLACE/deploy.sh.go"
  for name in backup.sh deploy.sh waiter; do
    [ -z "${PID[$name]-}" ] || status_of "$name" >/dev/null
  done
}
