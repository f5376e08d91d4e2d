# run-test isolates, limits and disturbs a test.
bats_require_minimum_version 1.5.0

setup() {
  unset TEST_ISOLATED TEST_TIER TEST_LAG_GROUP DEXLOCK_DISTURB
  PATH=$BATS_TEST_DIRNAME:$DEXLOCK_BIN:$PATH
  cd "$BATS_TEST_TMPDIR" || return
}

needs_namespaces() {
  unshare --net --mount true || skip "namespaces need root"
}

needs_control_group() {
  [ "$(run-test cat /proc/self/cgroup)" != "$(cat /proc/self/cgroup)" ] || skip "no control group can be created here"
}

# The inner bats must not see the variables and the programs of the outer one.
run_file() { # [NAME=VALUE...]
  env -i PATH=/usr/bin:/bin "$@" "$BATS_TEST_DIRNAME/run-test" cases.bats
}

@test "a test has its own network and temporary directories, and leaves nothing in them" {
  needs_namespaces
  local directory network
  for directory in /tmp /var/tmp /dev/shm; do
    run-test sh -ec 'echo >"$0/$1"' "$directory" "marker.$$"
    [ -z "$(find "$directory" -name "marker.$$")" ]
  done
  network=$(readlink /proc/self/ns/net)
  run -0 --separate-stderr run-test readlink /proc/self/ns/net
  [ "$output" != "$network" ]
  [ "$(run-test --online readlink /proc/self/ns/net)" = "$network" ]
  run-test python3 -c 'import socket; s = socket.create_server(("127.0.0.1", 0)); socket.create_connection(s.getsockname())'
}

@test "an input in a temporary directory stays visible, and is not removed" {
  local tools
  tools=$(mktemp -d /var/tmp/tools.XXXXXX)
  echo kept >"$tools/file"
  [ "$(TOOLS=/bin:$tools run-test sh -c 'cat "${TOOLS#*:}/file"')" = kept ]
  [ "$(cat "$tools/file")" = kept ]
  rm -r "$tools"
}

@test "without privileges, a test runs and says that it is not isolated" {
  needs_namespaces
  run -3 setpriv --bounding-set -sys_admin --inh-caps -sys_admin run-test sh -c 'exit 3'
  [[ $output == *"shares this machine's network"* ]]
}

@test "a test fails at its time limit" {
  run -1 run-test --limit 0.1 sleep 600
  [[ $output == *"did not finish within 0.1 s"* ]]
}

@test "only the long form of a test gets the long limit" {
  DEXLOCK_LONG='' run -1 run-test --limit 0.1 --long-limit 0.2 sleep 600
  [[ $output == *"did not finish within 0.1 s"* ]]
  DEXLOCK_LONG=1 run -1 run-test --limit 0.1 --long-limit 0.2 sleep 600
  [[ $output == *"did not finish within 0.2 s"* ]]
}

@test "a daemon ends with its test" {
  needs_control_group
  run-test sh -c 'exec 9>held; flock 9; setsid -f sleep 600' 3>&-
  flock --nonblock held true
}

@test "the tiers divide the cases of a file, and a failure shows the logs" {
  printf '%s\n' '@test "ordinary" { true; }' '# bats test_tags=timed' \
    '@test "deadline" { echo "disk $((6 * 7)) is full" >"$BATS_TEST_TMPDIR/server.err"; false; }' >cases.bats
  run -0 run_file TEST_TIER=steady
  [[ $output == *"1..1"*"ok 1 ordinary"* ]]
  run -1 run_file TEST_TIER=timed
  [[ $output == *"1..1"*"not ok 1 deadline"*"disk 42 is full"*"scheduling delay"* ]]
  run -1 run_file
  [[ $output == *"1..2"* ]]
}

@test "a case gets the same terminal type on every machine" {
  printf '%s\n' '@test "terminal" { [ "$(printenv TERM)" = xterm ]; }' >cases.bats
  run -0 run_file
  run -0 run_file TERM=dumb
}

@test "an interrupted case shows its logs, and finishes its teardown" {
  printf '%s\n' "teardown() { sleep 0.5; touch '$PWD/finished'; }" '@test "hangs" {' \
    'echo stuck >"$BATS_TEST_TMPDIR/server.err"; kill $(ps -o ppid= $(ps -o sid= $$)); while :; do :; done; }' >cases.bats
  run -143 run_file
  [[ $output == *"case 1 was interrupted"*stuck* ]]
  [ -e finished ]
}

@test "a disturbed test is paused" {
  needs_control_group
  DEXLOCK_DISTURB=1 run -0 run-test --limit 60 python3 -c '
import time
last = time.monotonic()
while (now := time.monotonic()) < last + 1.5:
    last = now
    time.sleep(0.05)'
  [[ $output == *"DEXLOCK_DISTURB=1;"* ]]
}

@test "one of three servers lags in a disturbed test" {
  needs_control_group
  DEXLOCK_DISTURB=1 run-test --limit 60 sh -ec '
    for name in a b c; do "$0" start "$PWD/$name" 0; done
    until group=$(grep -lx 1 "$TEST_LAG_GROUP"/*/cgroup.freeze); do sleep 0.05; done
    cat ./*/pid | grep -xf "${group%/*}/cgroup.procs"' "$BATS_TEST_DIRNAME/../servers/native"
}
