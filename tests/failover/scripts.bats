# Package scripts as people write them: stops with nothing to stop, and statuses that speak another language.

bats_require_minimum_version 1.5.0
load ../lib/cluster.bash

setup() { cluster_setup; }
teardown() { cluster_teardown; }

# As `kill "$(cat PIDFILE)"` in a stop, which fails if its process is gone.
strict_stop() {
  # shellcheck disable=SC2016
  echo 'kill "$(cat "$me")" || { note gone; exit 1; }' >"stop-of-web-on-$1"
}

@test "a crashed service whose stop finds nothing to stop is another host's" {
  package web
  strict_stop a
  supervise a web
  eventually is running a web
  supervise b web
  eventually is standby b web
  kill -KILL "$(cat up-web-a)"
  eventually is_active b web
  eventually is standby a web
  kill -TERM "$(supervisor_of a web)"
  [ "$(status_of web-a)" -eq 0 ]
  never_two web
}

@test "so it is if the guard is alone with it" {
  PACKAGE_TIMEOUT=8 package web
  strict_stop a
  supervise a web
  eventually is running a web
  supervise b web
  eventually is standby b web
  kill -KILL "$(supervisor_of a web)" "$(cat up-web-a)"
  eventually is_active b web
  never_two web
  eventually not guard_of a web
  not grep -q 'could not be stopped' web-a.err
}

# A status that says 3 of what is down, and a stop that fails then.
lsb_script() {
  package web
  # shellcheck disable=SC2016
  echo '[ -s "$me" ] && kill -0 "$(cat "$me")" 2>/dev/null || exit 3' >status-of-web-on-a
  strict_stop a
  supervise a web
  eventually is running a web
  supervise b web
  eventually is standby b web
}

@test "what a status says of what is down is known to a supervisor that comes later" {
  lsb_script
  kill -KILL "$(supervisor_of a web)"
  supervise a web
  eventually grep -q 'running, was unknown' web-a.err
  kill -KILL "$(cat up-web-a)"
  eventually is_active b web
  eventually is standby a web
  never_two web
  not grep -q critical web-a.err
}

@test "it is known to a guard that is alone with the package" {
  PACKAGE_TIMEOUT=8 lsb_script
  kill -KILL "$(supervisor_of a web)" "$(cat up-web-a)"
  eventually is_active b web
  never_two web
  not grep -q 'could not be stopped' web-a.err
}

@test "what is killed in the end leaves its stop nothing to do" {
  package web
  # It does not obey TERM, and its stop says so.
  # shellcheck disable=SC2016
  echo 'kill -0 "$(cat "$me")" && exit 1; echo "no such process"; note gone; exit 2' >stop-of-web-on-a
  supervise a web
  eventually is running a web
  kill -TERM "$(supervisor_of a web)"
  [ "$(status_of web-a)" -eq 0 ]
  not alive a web
}

@test "a host on which the program is broken leaves the service to others" {
  package web
  for verb in start stop status; do
    echo 'echo "Syntax error: \"(\" unexpected" >&2; exit 2' >"$verb-of-web-on-a"
  done
  supervise a web
  eventually grep -q 'start: exited with status 2 and printed "Syntax error' web-a.err
  supervise b web
  eventually is running b web
  kill -TERM "$(supervisor_of a web)"
  [ "$(status_of web-a)" -eq 0 ]
}

@test "so does one on which it is missing" {
  package web
  supervise a web
  eventually is running a web
  # For b alone.
  # shellcheck disable=SC2016
  sed -i '1a [ "$DEXLOCK_HOST" = a ] || exec /nowhere/web "$1"' conf/failover/web
  supervise b web
  eventually is standby b web
  dex-lock failover move --wait 0 web || true
  eventually grep -q 'start: exited with status 127' web-b.err
  eventually is running a web
  never_two web
}

@test "a status in the words of the LSB, or one that always says yes, and it is started" {
  package web
  # shellcheck disable=SC2016
  echo '[ -s "$me" ] && kill -0 "$(cat "$me")" 2>/dev/null || exit 3' >status-of-web-on-a
  echo 'exit 0' >status-of-web-on-b
  supervise a web
  eventually is running a web
  is_active a web
  supervise b web
  eventually is standby b web
  kill -KILL "$(cat up-web-a)"
  eventually is running b web
  is_active b web
  eventually is standby a web
  not grep -q critical web-a.err
}

@test "a script that was started by hand runs once" {
  package web
  DEXLOCK_TOKEN=0 on a conf/failover/web start
  first=$(cat up-web-a)
  supervise a web
  eventually is running a web
  eventually not kill -0 "$first"
  alive a web
}
