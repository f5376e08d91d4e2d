# --watchdog: fed while the lease lasts.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/watchdog.bash

setup() {
  place_setup
  one_store
  watchdog_device
}

teardown() {
  place_teardown
}

fed() {
  [[ $(meals) == *f* ]]
}

@test "it is fed while the command runs and disarmed when that has ended" {
  run -3 "${WITH[@]}" dex-lock run --timeout 8 --watchdog device job -- sh -c 'sleep 5; exit 3'
  [[ $(meals) =~ ^ff+V$ ]] # the first one, of the check before, is overwritten
}

# The command must stop in the last 0.4 seconds of its lease.
# bats test_tags=timed
@test "when the lock is lost it is fed no more, and disarmed once nothing of the command is left" {
  beside holder "${WITH[@]}" dex-lock run --timeout 4 --watchdog device job -- sleep 1000
  eventually fed
  rm -rf "$PLACE/store"
  [ "$(status_of holder)" -eq 121 ]
  [[ $(meals) == *fV ]]
}

@test "when run is killed it is not disarmed" {
  beside holder "${WITH[@]}" dex-lock run --timeout 8 --watchdog device job -- sleep 1000
  eventually fed
  kill -KILL "${PID[holder]}"
  eventually get-lock --owner me job
  [[ $(meals) == *f ]]
}

@test "what cannot keep the promise is refused with the reason, before it waits" {
  get-lock --owner other job
  run -64 --separate-stderr "${WITH[@]}" dex-lock run --timeout 1 --watchdog device job -- touch ran
  [[ $stderr == *"the lease is too short for a watchdog, which needs at least 1.53 s to reset the machine; use a longer --timeout or --stop-timeout"* ]]
  WATCHDOG_LEAST=60 run -64 --separate-stderr "${WITH[@]}" dex-lock run --watchdog device job -- touch ran
  [[ $stderr == *"this watchdog is too slow to reset the machine before the lease expires (it needs 1 min, but the limit is 16 s)"* ]]
  WATCHDOG_NAME=iTCO_wdt WATCHDOG_LEAST=9 run -64 --separate-stderr "${WITH[@]}" dex-lock run --watchdog device job -- touch ran
  [[ $stderr == *"(it needs 9 s, but the limit is 8 s)"* ]]
  [[ $(meals) == *V ]]
  run -125 --separate-stderr dex-lock run --watchdog device job -- touch ran
  [[ $stderr == *"device is not a watchdog with an adjustable timeout"* ]]
  run -125 --separate-stderr dex-lock run --watchdog none job -- touch ran
  [[ $stderr == *"cannot open watchdog none: No such file"* ]]
  [ ! -e ran ]
}

# kernel_says FILE TEXT COMMAND...: runs COMMAND where the kernel tells that of the device watchdog7.
kernel_says() {
  unshare --mount sh -c '
    mount -t tmpfs none /sys/class && mkdir -p /sys/class/watchdog/watchdog7 && cd /sys/class/watchdog/watchdog7 &&
    echo softdog >identity && echo "$2" >"$1" && cd "$PLACE" && shift 2 && exec "$@"' sh "$@"
}

@test "a device that nothing can disarm is refused before it is opened, which would arm it" {
  unshare --mount true 2>/dev/null || skip "no namespaces can be made here"
  : >watchdog7
  run -64 --separate-stderr kernel_says nowayout 1 "${WITH[@]}" dex-lock run --watchdog watchdog7 job -- touch ran
  [[ $stderr == *"watchdog7: this watchdog cannot be disarmed (nowayout)"*"load its driver (softdog) with nowayout=0" ]]
  [ ! -s watchdog7 ]
  ln -s watchdog7 device-by-name
  run -64 kernel_says nowayout 1 "${WITH[@]}" dex-lock run --watchdog device-by-name job -- touch ran
  kernel_says nowayout 0 "${WITH[@]}" dex-lock run --watchdog watchdog7 job -- touch fed
  [ -e fed ]
  [ ! -e ran ]
}

@test "a device that the end of any program disarms is refused: it would not survive kill -9 of run" {
  WATCHDOG_PLAIN=1 run -64 --separate-stderr "${WITH[@]}" dex-lock run --watchdog device job -- touch ran
  [[ $stderr == *"device: the driver does not support magic close, so killing dex-lock with kill -9 would disarm the watchdog"* ]]
  [ "$(meals)" = V ] # IPMI's driver reports no magic close, but would reset the machine without it.
  unshare --mount true 2>/dev/null || skip "no namespaces can be made here"
  : >watchdog7
  run -64 kernel_says options 0x80 "${WITH[@]}" dex-lock run --watchdog watchdog7 job -- touch ran
  run -64 kernel_says options 0x8580 "${WITH[@]}" dex-lock run --watchdog watchdog7 job -- touch ran
  [[ $output == *"only raises an alarm"* ]]
  [ ! -e ran ]
}

@test "a package with such a device is refused by check-conf and by its supervisor" {
  unshare --mount true 2>/dev/null || skip "no namespaces can be made here"
  mkdir conf/failover
  : >watchdog7
  printf '#!/bin/sh\n' >conf/failover/web
  chmod +x conf/failover/web
  echo "watchdog = $PLACE/watchdog7" >conf/failover/web.conf
  run -78 --separate-stderr kernel_says nowayout 1 dex-lock failover check-conf web
  [[ $stderr == *"package web: watchdog $PLACE/watchdog7: this watchdog cannot be disarmed (nowayout)"* ]]
  run -78 kernel_says nowayout 1 dex-lock failover run web
}

@test "a supervisor says why a watchdog keeps its package from being started" {
  mkdir conf/failover
  printf '#!/bin/sh\n[ "$1" != status ] || exit 3\ntouch "$PLACE/$1"\n' >conf/failover/web
  chmod +x conf/failover/web
  echo "watchdog = $PLACE/device" >conf/failover/web.conf
  WATCHDOG_PLAIN=1 beside supervisor "${WITH[@]}" dex-lock failover run web
  eventually grep -q "web: cannot acquire the package's lock: .*device: the driver does not support magic close" supervisor.err
  kill -TERM "${PID[supervisor]}"
  [ "$(status_of supervisor)" -eq 0 ]
  [ ! -e start ]
}
