# What is killed, stopped, hung or sick: never two at once, and somebody has it in the end.

bats_require_minimum_version 1.5.0
load ../lib/cluster.bash
load ../lib/watchdog.bash

setup() { cluster_setup; }
teardown() { cluster_teardown; }

# A supervisor that is started for HOST and NAME with other settings has looked at the others, and says so.
started_anew() {
  local before
  before=$(settings_of "$1" "$2")
  sed -i 's/^pace.*/pace = 0.6/' "conf/failover/$2.conf"
  supervise "$1" "$2"
  differs() { [ "$(settings_of "$1" "$2")" != "$before" ]; }
  eventually differs "$1" "$2"
}

# shellcheck disable=SC2317 # It is called through `eventually`.
has_ended() {
  ! ps -o stat= -p "$1" | grep -qv Z
}

two_hosts() {
  package web "$@"
  supervise a web
  eventually is running a web
  supervise b web
  eventually is standby b web
}

@test "a supervisor finds the running package after a restart, even amid signals, and after it was killed" {
  two_hosts
  pid=$(supervisor_of a web)
  on a dex-lock failover restart web
  eventually grep -q 'reconnected to the guard' web-a.err
  [ "$(supervisor_of a web)" = "$pid" ]
  is_active a web
  [ "$(grep -c . journal-web)" -eq 1 ]

  beside pester sh -c 'while kill -USR2 "$1"; do :; done' pester "$pid"
  for _ in 1 2 3; do
    before=$(grep -c 'reconnected to the guard' web-a.err)
    kill -QUIT "$pid"
    again() { [ "$(grep -c 'reconnected to the guard' web-a.err)" -gt "$before" ]; }
    eventually again
  done
  runs web-a
  [ "$(grep -c . journal-web)" -eq 1 ]

  kill -KILL "${PID[pester]}" "$pid"
  [ "$(status_of web-a)" -eq 137 ]
  supervise a web # This empties web-a.err.
  eventually grep -q 'reconnected to the guard' web-a.err
  eventually grep -q 'running, was unknown' web-a.err
  is_active a web
  [ "$(grep -c . journal-web)" -eq 1 ]
}

@test "packages that depend on another one go on while its supervisor starts again, or is killed and started" {
  package db
  package web 'after = db' 'together = db'
  supervise a db
  supervise a web
  eventually is running a web
  on a dex-lock failover restart db
  eventually grep -q 'running, was unknown' db-a.err
  kill -KILL "$(supervisor_of a db)"
  started_anew a db
  is_active a web
  [ "$(grep -c . journal-web)" -eq 1 ]
}

@test "stop has not ended while a package without a supervisor is up" {
  PACKAGE_TIMEOUT=9 package web # It must outlast the five seconds for which a dead supervisor is shown as alive.
  supervise a web
  eventually is running a web
  kill -KILL "$(supervisor_of a web)"
  eventually is dead a web
  dex-lock failover stop web
  not alive a web
}

@test "in maintenance a supervisor that comes back leaves the package alone" {
  two_hosts
  dex-lock failover maintenance web on
  # The old supervisor may have started a check before it heard of the maintenance. That check outlives it.
  supervisor=$(supervisor_of a web)
  kill -STOP "$supervisor"
  checks=$(pgrep -P "$supervisor" | grep -vx "$(guard_of a web)" || true)
  kill -KILL "$(cat up-web-a)" "$supervisor"
  for check in $checks; do
    eventually has_ended "$check"
  done
  echo "echo look >>$PLACE/looks" >status-of-web-on-a
  started_anew a web
  [ ! -e looks ]
  [ "$(grep -c . journal-web)" -eq 1 ]
  dex-lock failover maintenance web off
  eventually test -e looks
}

@test "what is taken out of the file of a package that is up is stopped with it" {
  package extra
  package web "script = $PLACE/conf/failover/web" "script = $PLACE/conf/failover/extra"
  # A stop that times out is repeated, and this case counts the stops.
  sed -i 's/^stop_timeout.*/stop_timeout = 60/' conf/failover/web.conf
  supervise a web
  eventually is running a web
  sed -i '/extra$/d' conf/failover/web.conf
  kill -KILL "$(supervisor_of a web)"
  supervise a web
  eventually grep -q 'running, was unknown' web-a.err
  alive a extra
  dex-lock failover stop web
  not alive a web
  not alive a extra
  # From now on it is none of its business.
  on a dex-lock failover restart web
  eventually is standby a web
  dex-lock failover start web
  dex-lock failover stop web
  [ "$(grep -c stop journal-extra)" -eq 1 ]
}

@test "what is put into the file while the guard stops the package is stopped the next time" {
  package extra
  PACKAGE_TIMEOUT=8 package web 'stop_timeout = 120'
  sed -i '/^stop_timeout = 2$/d' conf/failover/web.conf
  # shellcheck disable=SC2016
  echo 'until [ -e "$PLACE/go" ]; do sleep 0.1; done' >stop-of-web-on-a
  supervise a web
  eventually is running a web
  kill -KILL "$(supervisor_of a web)"
  eventually grep -q 'has exited; stopping the package' web-a.err
  printf 'script = %s\n' "$PLACE/conf/failover/web" "$PLACE/conf/failover/extra" >>conf/failover/web.conf
  supervise a web
  eventually grep -q 'halting, was' web-a.err
  rm stop-of-web-on-a
  touch go
  eventually is running a web
  is_active a extra
  kill -KILL "$(supervisor_of a web)"
  eventually not alive a web
  eventually not is_active a extra # by its own stop, not by a KILL alone
}

@test "a watchdog is disarmed when a package that could not be stopped is stopped after all" {
  watchdog_device
  PACKAGE_TIMEOUT=8 package web "watchdog = $PLACE/device"
  echo 'exit 1' >stop-of-web-on-a
  on a beside web-a "${WITH[@]}" dex-lock failover run web
  eventually is running a web
  echo 'exit 0' >status-of-web-on-a
  freeze_store "$PLACE/store"
  eventually grep -q 'could not be stopped' web-a.err
  [[ $(meals) != *V* ]]
  rm stop-of-web-on-a status-of-web-on-a
  disarmed() { [[ $(meals) == *V* ]]; }
  eventually disarmed
}

@test "a supervisor that shall leave and start itself again leaves" {
  two_hosts
  pid=$(supervisor_of a web)
  kill -STOP "$pid"
  kill -TERM "$pid"
  kill -QUIT "$pid"
  kill -CONT "$pid"
  [ "$(status_of web-a)" -eq 0 ]
  not alive a web
  eventually is_active b web
  never_two web
}

@test "a supervisor refuses broken settings and a change of an active package's parts, and the package keeps running" {
  two_hosts
  echo 'pace = fast' >>conf/failover/web.conf
  run -78 on a dex-lock failover restart web
  eventually grep -q 'the supervisor was not restarted: ' web-a.err
  runs web-a
  is_active a web
  [ "$(grep -c . journal-web)" -eq 1 ]

  cp conf/failover/web conf/failover/other
  sed -i "s|^pace = fast|script = $PLACE/conf/failover/other|" conf/failover/web.conf
  run -78 on a dex-lock failover reload web
  eventually grep -q 'cannot be changed while it is active' web-a.err
  eventually is running a web
  dex-lock failover move web --to b
  not alive a web
  never_two web
}

@test "a killed supervisor that stays away loses the package, which is stopped first" {
  PACKAGE_TIMEOUT=8 two_hosts
  # The stop command must get the name and the token, and must finish although its output is far larger than a pipe.
  # shellcheck disable=SC2016
  echo 'echo "$DEXLOCK_NAME $DEXLOCK_TOKEN" >>"$PLACE/told"; head -c 2000000 /dev/zero' >stop-of-web-on-a
  token=$(cut -d' ' -f3 journal-web)
  kill -KILL "$(supervisor_of a web)"
  eventually is_active b web
  not alive a web
  never_two web
  grep -q '^stop a' journal-web
  [ "$(cat told)" = "failover/web $token" ]
  eventually not guard_of a web
}

@test "a killed guard: the supervisor stops the package at once, and stands by again" {
  PACKAGE_TIMEOUT=8 two_hosts
  kill -KILL "$(guard_of a web)"
  eventually not alive a web
  eventually is_active b web
  never_two web
  eventually is standby a web
  dex-lock failover move web --to a
  never_two web
}

@test "a stopped guard is replaced when the lease ends" {
  PACKAGE_TIMEOUT=8 two_hosts
  stop_between_writes "$(guard_of a web)"
  eventually is_active b web
  not alive a web
  never_two web
  grep -q 'did not act when the lease expired' web-a.err
}

# The supervisor must stop the package within the stop timeout of two seconds.
# bats test_tags=timed
@test "new settings give a lease that is held no more time" {
  PACKAGE_TIMEOUT=4 two_hosts
  PACKAGE_TIMEOUT=120 package web
  on a dex-lock failover reload web
  eventually grep -q 'reloaded the settings' web-a.err
  stop_between_writes "$(guard_of a web)"
  eventually is_active b web
  not alive a web
  never_two web
}

@test "a reloaded stop_timeout does not extend the current lease, and applies to the next one" {
  PACKAGE_TIMEOUT=8 two_hosts
  sed -i 's/^stop_timeout.*/stop_timeout = 300/' conf/failover/web.conf
  on a dex-lock failover reload web
  on b dex-lock failover reload web
  eventually grep -q 'reloaded the settings' web-a.err
  eventually grep -q 'reloaded the settings' web-b.err
  eventually grep -q 'the held lock keeps its previous timeout' web-a.err
  not grep -q 'the held lock keeps' web-b.err
  # This stop would outlast the lease. The guard must kill the package by the old deadline.
  echo '[ -e "$PLACE/hung" ] || { : >"$PLACE/hung"; sleep 200; }' >stop-of-web-on-a
  freeze_store "$PLACE/store"
  eventually not alive a web
  kill "$(supervisor_of a web)"
  thaw_store
  eventually is_active b web
  has_new_lease() { [[ $(dex-lock show failover/web) == *'timeout 8000 ms + 300000 ms'* ]]; }
  eventually has_new_lease
}

@test "a stopped supervisor keeps its guard if it continues in time, and otherwise loses the package" {
  PACKAGE_TIMEOUT=8 two_hosts
  guard=$(guard_of a web)
  stop_between_writes "$(supervisor_of a web)"
  # The lease that the supervisor knows ends after 10 seconds. The guard renews it, and gives up only after 18.
  over=$((SECONDS + 11))
  slept() { [ "$SECONDS" -ge "$over" ]; }
  eventually slept
  kill -CONT "$(supervisor_of a web)"
  echo "echo look >>$PLACE/looks" >status-of-web-on-a
  eventually test -s looks
  [ "$(guard_of a web)" = "$guard" ]
  not grep -q 'did not act' web-a.err
  [ "$(grep -c . journal-web)" -eq 1 ]

  stop_between_writes "$(supervisor_of a web)"
  eventually is_active b web
  not alive a web
  never_two web
  kill -CONT "$(supervisor_of a web)"
  eventually is standby a web
}

@test "a host that cannot reach the lock servers stops the package before another one starts it" {
  PACKAGE_TIMEOUT=8 two_hosts
  freeze_store "$PLACE/store"
  eventually not alive a web
  is_stopped() { tail -n 1 journal-web | grep -q '^stop a'; }
  eventually is_stopped
  thaw_store
  eventually active_somewhere web
  never_two web
}

# A start while $PLACE/dark is there is noted.
three_servers_and_web() {
  three_sockets
  package web
  # shellcheck disable=SC2016
  echo '[ ! -e "$PLACE/dark" ] || touch "$PLACE/started-in-the-dark"' >start-of-web-on-a
  supervise a web
  eventually is running a web
}

majority_goes() {
  touch dark
  kill -KILL "${PID[b]}" "${PID[c]}"
  [ "$(status_of b)" -eq 137 ]
  [ "$(status_of c)" -eq 137 ]
}

majority_comes() {
  rm dark
  serve b --listen "unix:$PLACE/b.sock"
  serve c --listen "unix:$PLACE/c.sock"
}

@test "a supervisor that comes back while the lock servers are dark lets the package go on, and says why" {
  three_servers_and_web
  majority_goes
  kill -KILL "$(supervisor_of a web)"
  supervise a web
  eventually grep -q 'web: 1 of 3 lock servers available: no majority.* continues unless its lock is lost' web-a.err
  alive a web
  run -1 --separate-stderr dex-lock failover status
  [[ "$output" == *"web "*" a "*"running"* ]]
  # shellcheck disable=SC2154
  [[ "$stderr" == *"no majority"*"this status may be out of date"* ]]
  run -1 --separate-stderr dex-lock failover status --json
  [ -z "$output" ]
  majority_comes
  eventually grep -q 'requested state can be read from the lock servers again' web-a.err
  eventually is running a web
  [ "$(grep -c . journal-web)" -eq 1 ]
}

@test "a supervisor that comes back while the lock servers are dark starts nothing that somebody may have stopped" {
  three_servers_and_web
  majority_goes
  kill -KILL "$(cat up-web-a)" "$(supervisor_of a web)"
  supervise a web
  eventually grep -q 'this host will not start the package' web-a.err
  majority_comes
  started_again() { [ "$(grep -c 'start a' journal-web)" -eq 2 ]; }
  eventually started_again
  [ ! -e started-in-the-dark ]
}

@test "while the lock servers are dark, TERM to a supervisor stops its package" {
  three_servers_and_web
  majority_goes
  run -1 dex-lock failover stop web
  [[ "$output" == *"too few lock servers are reachable"*"systemctl stop dex-failover@web"* ]]
  alive a web
  on a dex-lock failover restart web
  eventually grep -q 'reconnected to the guard' web-a.err
  kill -TERM "$(supervisor_of a web)"
  [ "$(status_of web-a)" -eq 0 ]
  not alive a web
}

@test "a package whose process dies is started again where it was, and elsewhere at the threshold" {
  two_hosts 'migration_threshold = 2'
  kill -KILL "$(cat up-web-a)"
  twice() { [ "$(grep -c 'start a' journal-web)" -eq 2 ]; }
  eventually twice
  eventually is running a web
  kill -KILL "$(cat up-web-a)"
  eventually is_active b web
  never_two web
  shown() { dex-lock failover status web | grep -q 'the service stopped unexpectedly'; }
  eventually shown
}

@test "a package moves if its status is critical, is nonsense, or hangs and forks" {
  two_hosts 'status_timeout = 0.5'
  echo 'exit 3' >status-of-web-on-a
  eventually is_active b web
  echo 'exit 2' >status-of-web-on-b
  eventually is degraded b web
  rm status-of-web-on-a
  supervise c web
  eventually is standby c web
  echo 'exit 77' >status-of-web-on-b
  eventually active_somewhere web b
  read -r _ host _ < <(grep '^start' journal-web | tail -n 1)
  eventually is running "$host" web
  echo 'sleep 1000 & sleep 1000' >"status-of-web-on-$host"
  eventually active_somewhere web "$host"
  never_two web
}

@test "a start that hangs is ended, and its children with it" {
  package web 'start_timeout = 1'
  # shellcheck disable=SC2016
  echo 'setsid sleep 1000 & echo $! >"$PLACE/child"; sleep 1000' >start-of-web-on-a
  supervise a web
  eventually test -s child
  eventually not kill -0 "$(cat child)"
  supervise b web
  eventually is running b web
}

@test "a stop that fails is tried again after a KILL, and the lock is kept until it works" {
  two_hosts
  echo 'exit 1' >stop-of-web-on-a
  kill -TERM "$(supervisor_of a web)"
  eventually not alive a web
  eventually is failed a web
  [ "$(grep -c start journal-web)" -eq 1 ]
  rm stop-of-web-on-a
  eventually is_active b web
  [ "$(status_of web-a)" -eq 0 ]
  never_two web
}

@test "what cannot be stopped is fenced, and then it is somebody else's" {
  two_hosts "fence = echo \"\$DEXLOCK_PACKAGE \$DEXLOCK_HOST\" >$PLACE/fenced; echo gone a 0 >>$PLACE/journal-web"
  echo 'exit 1' >stop-of-web-on-a
  kill -TERM "$(supervisor_of a web)"
  eventually is_active b web
  [ "$(cat fenced)" = "web a" ]
  never_two web
}

@test "a lost lock with a stop that hangs ends in the fence, in time" {
  PACKAGE_TIMEOUT=8 two_hosts "fence = echo gone a 0 >>$PLACE/journal-web"
  echo 'sleep 1000' >stop-of-web-on-a
  kill -KILL "$(supervisor_of a web)"
  eventually is_active b web
  never_two web
  grep -q '^gone a' journal-web
}

@test "the script is gone, or changes, while the package runs" {
  two_hosts
  mv conf/failover/web away
  eventually is failing a web || eventually is failed a web
  eventually not alive a web
  mv away conf/failover/web
  eventually active_somewhere web
  never_two web
}

@test "what could not be stopped is not taken for a package that runs, by a supervisor that comes later" {
  PACKAGE_TIMEOUT=8 two_hosts
  echo 'exit 1' >stop-of-web-on-a
  echo 'exit 0' >status-of-web-on-a
  kill -KILL "$(supervisor_of a web)"
  eventually grep -q 'could not be stopped' web-a.err
  cp web-a.err before.err
  supervise a web
  stopping() { is halting a web || is failing a web || is failed a web; }
  eventually stopping
  not grep -q 'running, was' web-a.err
  rm stop-of-web-on-a status-of-web-on-a
  eventually active_somewhere web a
  never_two web
  not grep -q 'did not act' web-a.err
}

@test "a hung guard and a killed supervisor: the next one kills the guard, and stops the package first" {
  PACKAGE_TIMEOUT=8 two_hosts
  guard=$(guard_of a web)
  stop_between_writes "$guard"
  kill -KILL "$(supervisor_of a web)"
  supervise a web
  eventually not kill -0 "$guard"
  eventually not alive a web
  eventually is_active b web
  never_two web
  grep -q "the package's guard is not responding; stopping the package" web-a.err
  eventually is standby a web
  dex-lock failover move web --to a
  never_two web
}

@test "supervisor and guard killed in the same instant: a supervisor that comes in time stops the package first" {
  PACKAGE_TIMEOUT=8 two_hosts
  kill -KILL "$(supervisor_of a web)" "$(guard_of a web)"
  alive a web
  supervise a web
  eventually not alive a web
  eventually is_active b web
  never_two web
  grep -q "the package's guard has exited; stopping the package" web-a.err
  eventually is standby a web
  kill -TERM "$(supervisor_of a web)"
  eventually not guard_of a web
  supervise a web
  eventually is standby a web
  not grep -q 'stopping' web-a.err
}

@test "a start that has not ended dies with its guard, whoever sees that" {
  PACKAGE_TIMEOUT=8 package web
  # shellcheck disable=SC2016
  echo 'echo $$ >"$PLACE/starter"; read -r never <"$PLACE/pipe"' >start-of-web-on-a
  mkfifo pipe
  supervise a web
  eventually test -s starter
  supervise b web
  eventually is standby b web
  supervisor=$(supervisor_of a web)
  kill -STOP "$supervisor"
  kill -KILL "$(guard_of a web)"
  # Its heir is the stopped supervisor.
  has_ended() { case $(grep -s '^State' "/proc/$(cat starter)/status") in '' | *zombie*) ;; *) return 1 ;; esac; }
  eventually has_ended
  kill -CONT "$supervisor"
  eventually is_active b web
  never_two web
}

@test "what has thrown its environment away is found as well, also without a control group" {
  [ "$(id -u)" -eq 0 ] && unshare --mount true 2>/dev/null || skip "control groups can be hidden by root only"
  # shellcheck disable=SC2016
  hidden='mount -t tmpfs none /sys/fs/cgroup && exec "$@"'
  supervise() { on "$1" beside "$2-$1" unshare --mount sh -c "$hidden" hidden dex-lock failover run "$2"; }
  PACKAGE_TIMEOUT=8 package web
  # shellcheck disable=SC2016
  echo 'env -i setsid sleep 100000 >/dev/null 2>&1 & echo $! >"$PLACE/stray-$DEXLOCK_HOST"' |
    tee start-of-web-on-a >start-of-web-on-b
  supervise a web
  eventually is running a web
  supervise b web
  eventually is standby b web
  kill -KILL "$(guard_of a web)"
  eventually not kill -0 "$(cat stray-a)"
  eventually is running b web
  guard=$(guard_of b web)
  stop_between_writes "$guard"
  kill -KILL "$(supervisor_of b web)"
  supervise b web
  eventually not kill -0 "$(cat stray-b)"
  eventually is_active a web
  never_two web
}
