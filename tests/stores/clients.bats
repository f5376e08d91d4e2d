# The entry points other than the commands.
bats_require_minimum_version 1.5.0
load store.bash
load ../lib/recipes.bash
load ../lib/shell_client.bash

# The Python package uses the agent. One agent renews several locks, for longer than their timeout.
@test "the agent renews its locks" {
  run -0 --separate-stderr within "$PATIENCE" python3 -c '
import contextlib, subprocess, time
import dexlock

def attempt():
    return subprocess.run(["dex-lock", "run", "--try", "job3", "true"], stderr=subprocess.DEVNULL).returncode

with contextlib.ExitStack() as stack:
    locks = [stack.enter_context(dexlock.Lock("job%d" % number, timeout=8)) for number in range(5)]
    end = time.monotonic() + 9
    while time.monotonic() < end:
        for lock in locks:
            lock.check()
        time.sleep(0.2)
    print(attempt())
print(attempt())'
  [ "$output" = $'124\n0' ]
}

@test "the shell client changes its gateway" {
  needs network
  direct_gateways
  check_longer_times
  CLIENT_TIMEOUT=300 check_transfer touch "$GATEWAYS/s1/down"
}

@test "failover moves a package" {
  package web
  supervise a web
  eventually is_active a web
  supervise b web
  eventually is standby b web
  dex-lock failover move web --to b
  is_active b web
  kill -TERM "$(supervisor_of b web)"
  eventually is_active a web
  never_two web
}

# bats test_tags=direct
@test "back-to-work moves a package" {
  local host
  export JOURNAL=$PLACE/journal
  for host in a b; do
    mkdir -p "$host"/{back-to-work,dex-lock/conf,dex-lock/temp}
    ln -s "$COMPAT"/dex-* "$host/dex-lock/"
    cp "$BATS_TEST_DIRNAME/../lib/back-to-work-monitor" "$host/back-to-work/monitor"
    cp -R conf/. "$host/dex-lock/conf/"
    on_host "$host" beside "$host" "$host/back-to-work/monitor" "$host" web 30 1 1 0.1
    eventually grep -qs '^a held' journal
  done
  lacks queue || eventually has_waiters web 1
  kill -TERM "${PID[a]}"
  eventually grep -q '^b start' journal
  [ "$(grep -E ' (start|stop) ' journal | cut -d' ' -f1,2 | paste -sd,)" = "a start,a stop,b start" ]
}

# ../cli/recipes.bats tests what each recipe achieves.
@test "the commands of the recipes work with default settings" {
  local name
  for name in deploy.sh smoke-test.sh migrate.sh terraform rsync; do
    write_script "$name" <<<"echo $name >>journal"
    ln -s "bin/$name" .
  done
  recipe_block pipeline 1 >steps
  DEXLOCK_AS=pipeline-1 sh -ex steps
  {
    recipe Reboot | sed -n '/dex-lock/ { s/%H/web1/; s/^ExecStart=//p }'
    recipe 'by hand' | sed -n 's/^\$ //p' | sed '/--try/ s/$/ || [ $? = 124 ]/'
    recipe_block warning 1
    recipe_block migrations 1 | grep -v DEXLOCK_SERVERS
    recipe_block Terraform 1
  } >others
  within "$PATIENCE" sh -ex others
  [ "$(xargs <journal)" = 'deploy.sh smoke-test.sh rsync migrate.sh terraform' ]
  dex-lock check mirror --succeeded-within 1h
  dex-lock run --try --also reboot staging -- true
}
