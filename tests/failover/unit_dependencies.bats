# Units that consist of other units, or that other units can start, with a real systemd on each host.

bats_require_minimum_version 1.5.0
load ../lib/cluster.bash
load ../lib/systemd_hosts.bash

setup() { systemd_setup; }
teardown() { systemd_teardown; }

DAEMON=('[Service]' 'ExecStart=/bin/sleep 100000')
WRAPPER=('[Service]' Type=oneshot ExecStart=/bin/true RemainAfterExit=yes)
AT_BOOT=('[Install]' WantedBy=basic.target)

# define HOST UNIT LINE...
define() {
  printf '%s\n' "${@:3}" | unit "$1" "$2"
}

package_of() {
  { printf '%s\n' 'pace = 0.5' 'timeout = 20' 'stop_timeout = 2' && printf 'unit = %s\n' "$@"; } >conf/failover/web.conf
}

is_fine() {
  run -0 on a dex-lock failover check-conf web
}

has_problem() {
  run -78 on a dex-lock failover check-conf web
  [[ $output == *"$1"* ]]
}

is_refused() {
  has_problem "$1"
  run -78 on a timeout "$PATIENCE" dex-lock failover run web
  [[ $output == *"$1"*'refusing to start'* ]]
}

# A database like Debian's PostgreSQL, whose shutdown never finishes. The file `two` appears if it runs twice.
define_database() {
  define "$1" db.service '[Unit]' 'Wants=db@15\x2dmain.service' "${WRAPPER[@]}"
  define "$1" db@.service '[Unit]' PartOf=db.service Before=db.service '[Service]' \
    "ExecStart=/bin/sh -c 'exec 9>$PLACE/disk; flock -n 9 || touch $PLACE/two; touch $PLACE/up-$1; exec sleep 100000'" \
    'ExecStop=/bin/sleep 100000' TimeoutStopSec=1h
}

# bats test_tags=long
@test "check-conf names the units behind a wrapper" {
  define_database a
  package_of db.service
  has_problem "db.service only starts other units, and stays active when they fail; add 'unit = db@15\\x2dmain.service' to the package file"
  package_of 'db@15\x2dmain.service'
  is_fine
  package_of 'db@15\x2dmain.service' db.service
  is_fine
  package_of db@.service
  has_problem 'db@.service is a template; specify an instance'
}

@test "the units behind a wrapper are gone before another host starts them" {
  define_database a
  define_database b
  package_of db.service
  supervise a web
  eventually test -e up-a
  supervise b web
  eventually is standby b web
  signal TERM a
  eventually test -e up-b
  [ ! -e two ]
  grep -q 'warning: db.service only starts other units' web-a.err
}

# bats test_tags=long
@test "a target is refused if stopping it leaves its services running" {
  define a app.target '[Unit]' Wants=inner.target
  define a inner.target '[Unit]' Wants=web.service
  define a web.service "${DAEMON[@]}"
  package_of app.target
  is_refused "stopping it leaves them running: add 'unit = web.service'"
  package_of web.service app.target
  is_fine
}

@test "an enabled or active socket, timer or path is refused" {
  define a web.service "${DAEMON[@]}"
  define a web.socket '[Socket]' "ListenStream=$PLACE/web.sock" "${AT_BOOT[@]}"
  define a nightly.timer '[Timer]' OnActiveSec=1d Unit=web.service "${AT_BOOT[@]}"
  define a web.path '[Path]' "PathExists=$PLACE/never" "${AT_BOOT[@]}"
  package_of web.service
  is_fine
  for trigger in web.socket nightly.timer web.path; do
    on a systemctl enable --now "$trigger"
    is_refused "systemctl disable --now $trigger"
    on a systemctl disable "$trigger"
    has_problem "systemctl stop $trigger"
    on a systemctl stop "$trigger"
  done
  is_fine
}

# bats test_tags=long
@test "a unit is refused if an enabled unit pulls it in, even indirectly or by an alias" {
  define a real.service "${DAEMON[@]}"
  on a ln -s real.service /etc/systemd/system/web.service
  define a middle.service '[Unit]' BindsTo=real.service "${DAEMON[@]}"
  define a front.service '[Unit]' Wants=middle.service "${DAEMON[@]}" "${AT_BOOT[@]}"
  # This unit is enabled only to start together with the package.
  define a exporter.service '[Unit]' BindsTo=real.service "${DAEMON[@]}" '[Install]' WantedBy=real.service
  on a systemctl enable exporter.service
  package_of web.service
  is_fine
  on a systemctl enable front.service
  is_refused 'front.service is enabled and starts real.service'
  on a systemctl disable front.service
  on a systemctl add-wants --runtime basic.target middle.service
  is_refused 'remove the dependency of basic.target on middle.service'
}

@test "a socket that the service pulls in, and a service that a timer starts, stop with the package" {
  define a web.service '[Unit]' Requires=web.socket "${DAEMON[@]}"
  define a web.socket '[Socket]' "ListenStream=$PLACE/web.sock"
  define a job.service '[Service]' Type=oneshot 'ExecStart=/bin/sleep 100000'
  define a job.timer '[Timer]' OnActiveSec=0 AccuracySec=1ms
  package_of web.service job.timer
  is_fine
  supervise a web
  eventually is running a web
  eventually unit_is activating a job.service
  unit_is active a web.socket
  is_fine
  signal TERM a
  [ "$(status_of web-a)" -eq 0 ]
  unit_is inactive a web.socket
  not unit_is activating a job.service
}

# bats test_tags=long
@test "a supervisor warns about a socket that is enabled later, and can still be restarted" {
  define a web.service "${DAEMON[@]}"
  define a web.socket '[Socket]' "ListenStream=$PLACE/web.sock" "${AT_BOOT[@]}"
  package_of web.service
  supervise a web
  eventually is running a web
  on a systemctl enable web.socket
  eventually grep -q 'warning: web.socket is enabled' web-a.err
  signal QUIT a
  warned_twice() { [ "$(grep -c 'warning: web.socket is enabled' web-a.err)" -eq 2 ]; }
  eventually warned_twice
  eventually is running a web
}
