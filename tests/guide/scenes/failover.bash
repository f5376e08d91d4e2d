# shellcheck shell=bash disable=SC2154  # The page sets $supervisor.
# Hosts are state directories with their own DEXLOCK_HOST, and every package is a script. The reader is on host a.

# shellcheck source=repeat.bash
source "$TOP/tests/guide/scenes/repeat.bash"

three_servers
mkdir "$DEXLOCK_CONF/failover"
export DEXLOCK_HOST=a DEXLOCK_STATE=$PLACE/host-a
SUPERVISORS=()

# `status` also shows states that last only a moment, and a supervisor that is slow to report. The page shows the
# result, so this wrapper repeats that command until the hosts have settled. During the outage, it waits for the
# remaining server to reply.
write_script dex-lock <<END
[ "\$1 \$2" = 'failover status' ] || exec "$DEXLOCK_BIN/dex-lock" "\$@"
while text=\$("$DEXLOCK_BIN/dex-lock" "\$@" 2>&1) || true; do
  if [ -e "$PLACE/outage" ]; then
    case \$text in *'1 of 3 lock servers'*refused*refused*) break ;; esac
  elif printf '%s\n' "\$text" | is-settled; then
    break
  fi
  sleep 0.2
done
printf '%s\n' "\$text"
END
write_script is-settled <<'EOF'
awk 'NR == 1 { next }
  !/:[0-9][0-9]( +watchdog .*)?$/ { changing = 1 }
  / running, maintenance / { next }
  / running +[abc] +running +2/ { running[$1]++; next }
  / running +[abc] +standby(, waits: this host cannot take over)? +2/ { running[$1] += 0; next }
  !/ stopped +[abc] +standby, waits +2/ { changing = 1 }
  END { for (package in running) if (running[package] != 1) changing = 1; exit changing || NR < 2 }'
EOF

# These actions are refused, or print a notice, while a supervisor or a server is stalled.
dex-lock() {
  case $2 in
    move | stop | start | maintenance | forget) repeat_until '^$' command dex-lock "$@" ;;
    check-conf) repeat_until "^package $3: fine. +no watchdog" command dex-lock "$@" ;;
    run) exec dex-lock "$@" ;; # The page runs this in the background, and needs its process ID.
    *) command dex-lock "$@" ;;
  esac
}

write_script workerctl <<'END'
up=$PLACE/up-${DEXLOCK_NAME#*/}-$DEXLOCK_HOST
case $1 in
  start) touch "$up" ;;
  stop) rm -f "$up" ;;
  is-running) test -e "$up" ;;
esac
END

# Installs the page's script as the package NAME.
package() {
  sed -n '/^#!\/bin\/sh/,/^esac/p' "$TOP/docs/failover.md" >"$DEXLOCK_CONF/failover/$1"
  chmod +x "$DEXLOCK_CONF/failover/$1"
}

shows() { # PACKAGE HOST STATE
  "$DEXLOCK_BIN/dex-lock" failover status "$1" 2>/dev/null | grep -E " $2 +$3" >/dev/null
}

supervise() { # PACKAGE HOST STATE
  DEXLOCK_HOST=$2 DEXLOCK_STATE=$PLACE/host-$2 beside "$1-$2" dex-lock failover run "$1"
  SUPERVISORS+=("$1-$2")
  eventually shows "$@"
}

# A guard has its own session and outlives a supervisor that is killed, so the supervisors must exit normally.
end_supervisors() {
  local name
  for name in "${SUPERVISORS[@]}"; do kill "${PID[$name]}"; done
  for name in "${SUPERVISORS[@]}"; do status_of "$name" >/dev/null; done
  SUPERVISORS=()
}

finish() {
  if jobs -rp | grep -qx "${supervisor-none}"; then kill "$supervisor" && wait "$supervisor"; fi
  end_supervisors
}

before_example_an_ip_address_and_a_web_server_on_three_hosts() {
  package web
  supervise web a running
  supervise web b 'standby +2'
  supervise web c 'standby +2'
}

before_run_your_own_service_with_a_script() {
  package worker
}

before_run_your_own_service_with_a_script_2() {
  eventually grep -qs 'running, was starting' worker.log
}

before_remove_a_host() {
  kill "${PID[web-c]}"
  status_of web-c >/dev/null
  SUPERVISORS=(web-a web-b)
}

# Host a has no watchdog setting, because a test cannot use a real device.
before_check_that_a_standby_can_take_over() {
  package db
  supervise db a running
  echo "watchdog = $PLACE/no-device" >"$DEXLOCK_CONF/failover/db.conf"
  stands_for /dev/watchdog "$PLACE/no-device"
  supervise db b 'standby, waits: this host cannot take over'
}

before_the_lock_servers_are_down() {
  local server
  end_supervisors
  touch "$PLACE/outage"
  for server in b c; do
    kill -KILL -- "-${PID[$server]}"
    status_of "$server" >/dev/null
  done
}
