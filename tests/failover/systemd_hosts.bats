# Units of real systemds as the parts of a package, on two hosts.

bats_require_minimum_version 1.5.0
load ../lib/cluster.bash
load ../lib/systemd_hosts.bash

setup() { systemd_setup; }
teardown() { systemd_teardown; }

# The unit keeps the journal that judges it; the time stands in for a token.
two_hosts() {
  local host
  mkdir -p "$PLACE/conf/failover"
  printf '%s\n' 'pace = 0.5' "timeout = $PACKAGE_TIMEOUT" 'stop_timeout = 2' 'unit = first.service' 'unit = web.service' \
    >"$PLACE/conf/failover/web.conf"
  for host in a b; do
    unit "$host" first.service <<END
[Service]
ExecStart=/bin/sleep 100000
END
    unit "$host" web.service <<END
[Unit]
Requires=first.service
After=first.service
[Service]
ExecStartPre=/bin/sh -c 'echo start $host \$\$(date +%%s%%N) >>$PLACE/journal-web'
ExecStart=/bin/sleep 100000
ExecStopPost=/bin/sh -c 'echo stop $host 0 >>$PLACE/journal-web'
END
  done
  supervise a web
  eventually is running a web
  supervise b web
  eventually is standby b web
}

@test "units move" {
  two_hosts
  unit_is active a web.service
  unit_is active a first.service
  dex-lock failover move web --to b
  unit_is inactive a web.service
  unit_is inactive a first.service
  unit_is active b web.service
  never_two web
}

@test "TERM hands them over" {
  two_hosts
  signal TERM a
  eventually unit_is active b web.service
  unit_is inactive a web.service
  [ "$(status_of web-a)" -eq 0 ]
  never_two web
}

@test "a unit whose process is killed is started elsewhere" {
  two_hosts
  on a systemctl kill --signal=KILL web.service
  eventually unit_is active b web.service
  eventually is standby a web
  unit_is inactive a first.service
  never_two web
}

@test "a killed supervisor: the units are stopped, though their processes are none of the guard's" {
  PACKAGE_TIMEOUT=8 two_hosts
  signal KILL a
  eventually unit_is active b web.service
  unit_is inactive a web.service
  never_two web
}

# It has a lock of its own as long as one of its processes lives, and no setting lets systemd kill it.
stubborn() {
  local host
  two_hosts
  dex-lock failover stop web
  for host in a b; do
    unit "$host" web.service <<END
[Service]
ExecStart=/bin/sh -c 'trap "" TERM; exec 9>$PLACE/alone; flock -n 9 || echo $host >>$PLACE/two; while :; do sleep 1; done'
$1
END
  done
  dex-lock failover start web
  dex-lock failover move web --to a || true
  eventually is running a web
}

@test "a unit that does not stop in its time is killed before another host starts it" {
  PACKAGE_TIMEOUT=8 stubborn $'TimeoutStopSec=900\nSendSIGKILL=no'
  signal KILL a
  eventually unit_is active b web.service
  not unit_is active a web.service
  [ ! -e two ]
  dex-lock failover move web --to b
  supervise a web
  eventually is standby a web
  dex-lock failover move web --to a
  [ ! -e two ]
}

@test "a unit that leaves its processes behind is killed as well" {
  stubborn 'KillMode=none'
  dex-lock failover move web --to b
  unit_is active b web.service
  [ ! -e two ]
}

@test "check-conf knows a unit that is missing, enabled, or slower than the lock allows" {
  mkdir -p "$PLACE/conf/failover"
  echo 'unit = web.service' >"$PLACE/conf/failover/web.conf"
  run -78 on a dex-lock failover check-conf web
  [[ "$output" == *'unit web.service does not exist on this host'* ]]
  printf '[Service]\nExecStart=/bin/sleep 1\nTimeoutStopSec=900\n[Install]\nWantedBy=basic.target\n' | unit a web.service
  run -0 on a dex-lock failover check-conf web
  [[ "$output" == *'web.service may take 15 min to stop (TimeoutStopSec), but dex-lock kills it after 30 s'* ]]
  on a systemctl enable web.service
  run -78 on a dex-lock failover check-conf web
  [[ "$output" == *'web.service starts at boot even if another host holds the lock; run systemctl disable web.service'* ]]
}

@test "a unit that cannot start says why, and is tried elsewhere" {
  PACKAGE_TIMEOUT=8 two_hosts
  on b sed -i 's|^ExecStartPre=.*|ExecStartPre=/bin/false|' /etc/systemd/system/web.service
  on b systemctl daemon-reload
  signal KILL a
  eventually grep -q 'failing, was starting: start: exited with status 1 and printed' "$PLACE/web-b.err"
  supervise a web
  eventually is running a web
  never_two web
}

@test "systemctl reload fails if the supervisor refuses the settings, and stops nothing" {
  package web
  echo 'timeout = 600' >conf/failover/web.conf
  sed "s,/usr/bin/dex-lock,$DEXLOCK_BIN/dex-lock,
    /^\[Service\]/a Environment=DEXLOCK_CONF=$DEXLOCK_CONF DEXLOCK_STATE=$PLACE/host-a DEXLOCK_HOST=a PLACE=$PLACE" \
    "$BATS_TEST_DIRNAME/../../packaging/systemd/dex-failover@.service" | unit a dex-failover@.service
  on a systemctl start dex-failover@web
  eventually is running a web
  on a systemctl reload dex-failover@web
  echo 'timeuot = 60' >>conf/failover/web.conf
  run -1 on a systemctl reload dex-failover@web
  unit_is active a dex-failover@web.service
  [ "$(wc -l <journal-web)" -eq 1 ]
}
