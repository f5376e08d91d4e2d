# A standby reports what would keep it from taking over.

bats_require_minimum_version 1.5.0
load ../lib/cluster.bash
load ../lib/watchdog.bash

setup() { cluster_setup; }
teardown() { cluster_teardown; }

status_has() {
  dex-lock failover status 2>/dev/null | grep -qE "$1"
}

grants() {
  dex-lock show failover/web --json | grep -oE '"last_token":[0-9]+' | head -n 1 | cut -d: -f2
}

# agent ACTION: an agent with this additional action, which fails while the file broken exists.
agent() {
  mkdir -p ocf/resource.d/test conf/failover
  cat >ocf/resource.d/test/Database <<END
#!/bin/sh
case \$1 in
  meta-data) echo '<resource-agent><actions><action name="start"/><action name="$1"/></actions></resource-agent>' ;;
  start) touch $PLACE/up-\$DEXLOCK_HOST ;;
  stop) rm -f $PLACE/up-\$DEXLOCK_HOST ;;
  monitor) [ -e $PLACE/up-\$DEXLOCK_HOST ] || exit 7 ;;
  *) [ ! -e $PLACE/broken ] || { echo "mysqld is missing"; exit 5; } ;;
esac
END
  chmod +x ocf/resource.d/test/Database
  printf '%s\n' "ocf_root = $PLACE/ocf" 'agent = ocf:test:Database' >conf/failover/web.conf
}

@test "a host without its watchdog says so, and requests the lock only once the device is there" {
  watchdog_device
  package web "watchdog = $PLACE/later"
  run -78 dex-lock failover check-conf web
  [[ $output == *"watchdog $PLACE/later cannot be opened: No such file or directory; load its driver"* ]]
  beside supervisor "${WITH[@]}" dex-lock failover run web
  eventually status_has 'standby, waits: this host cannot take over.*later cannot be opened'
  dex-lock run --try failover/web -- printenv DEXLOCK_TOKEN | grep -qx 1
  touch later
  dex-lock failover start web
}

@test "a watchdog that fails only when it is opened does not flood the history" {
  touch plain-file
  package web "watchdog = $PLACE/plain-file"
  supervise a web
  eventually status_has 'is not a watchdog'
  local began=$SECONDS
  eventually eval '[ "$(grants)" -ge 5 ]'
  [ $((SECONDS - began)) -ge 10 ] # The pauses last 1, 2, 4 and 8 seconds.
}

@test "the watchdog of a killed guard is disarmed once the supervisor has stopped the package" {
  watchdog_device
  package web "watchdog = $PLACE/device"
  LD_PRELOAD=$PLACE/answers.so supervise a web
  eventually is running a web
  dex-lock freeze failover/web
  kill -KILL "$(guard_of a web)"
  eventually grep -q V device
  not alive a web
}

@test "a standby notices that its agent fails validation or is gone, and is not offered the package" {
  agent validate-all
  touch broken
  supervise a web
  eventually is running a web
  supervise b web
  eventually status_has 'b .*cannot take over.*test/Database: its validate-all action.*mysqld is missing'
  run ! dex-lock failover move web --to b --wait 1
  rm broken
  eventually status_has 'b +standby +[0-9]'
  dex-lock failover maintenance web on
  chmod -x ocf/resource.d/test/Database
  eventually status_has 'b .*cannot take over.*Database is not executable'
}

@test "a failed validation is only a warning if another resource starts before the agent" {
  agent validate-all
  sed 's/validate-all/reload/; s/up-/first-/' ocf/resource.d/test/Database >ocf/resource.d/test/First
  chmod +x ocf/resource.d/test/First
  sed -i '/^agent/i agent = ocf:test:First' conf/failover/web.conf
  touch broken
  run -78 dex-lock failover check-conf web
  [[ $output == *'test/Database: its validate-all action'*'something that starts earlier'* ]]
  supervise a web
  eventually is running a web
  supervise b web
  eventually status_has 'b +standby +[0-9].*mysqld is missing'
  run -0 dex-lock failover move web --to b
  [[ $output == *'warning: b reports: test/Database: its validate-all action'* ]]
  eventually is running b web
}

@test "check-conf, status and the log say that an agent is never promoted" {
  agent promote
  run -0 dex-lock failover check-conf web
  [[ $output == *"test/Database may stay a replica, because dex-lock never promotes an agent"* ]]
  supervise a web
  eventually status_has 'a +running .*may stay a replica'
  grep -q 'warning: test/Database may stay a replica' web-a.err
}
