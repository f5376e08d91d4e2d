# What dex-lock does, refuses and reports on a system that has only POSIX.

bats_require_minimum_version 1.5.0
load ../../lib/place.bash

setup() {
  place_setup
  one_store
}

teardown() {
  [ ! -s "$PLACE/orphan" ] || kill -KILL "$(cat "$PLACE/orphan")" 2>/dev/null || true
  place_teardown
}

orphan_is_gone() {
  [[ $(ps -o stat= -p "$(cat orphan)") != [!Z]* ]]
}

# Starts a command that leaves an orphan behind. The arguments start the orphan.
run_with_orphan() {
  write_script job <<END
($* sh -c 'echo \$\$ >"$PLACE/orphan"; exec sleep 1000' &)
exec sleep 1000
END
  beside holder dex-lock run job -- job
  eventually test -s orphan
}

@test "doctor and run --explain say which guarantees this system cannot keep" {
  run dex-lock doctor --clock-time 0
  [[ $output == *"warn  platform: this system cannot track a daemon that leaves the command's process group"* ]]
  [[ $output == *"clocks may drift by 0.6%"* ]]
  run -0 dex-lock run --explain job -- true
  [[ $output == *"note: this system cannot track a daemon"*"note: on this system, the command keeps running"* ]]
}

@test "an orphan that has cleared its environment is killed with its process group" {
  run_with_orphan env -i
  kill -KILL "${PID[holder]}"
  eventually orphan_is_gone
}

@test "a daemon under a nested run is killed when the outer run and the inner sentinel are killed" {
  run_with_orphan dex-lock run inner -- setsid -w
  inner_sentinel=$(ps -o ppid= -p "$(ps -o ppid= -p "$(cat orphan)" | tr -d ' ')" | tr -d ' ')
  kill -STOP "$inner_sentinel"
  kill -KILL "${PID[holder]}"
  eventually orphan_is_gone
}

@test "the deadline file is removed at the end, and is void after kill -9" {
  # shellcheck disable=SC2016  # The command expands the variable.
  run -0 dex-lock run job -- sh -c 'dex-lock remaining --need 1 >/dev/null && echo "$DEXLOCK_DEADLINE_FILE"'
  [ ! -e "$output" ]
  # shellcheck disable=SC2016
  TMPDIR=$PLACE beside holder dex-lock run job -- sh -c 'echo "$DEXLOCK_DEADLINE_FILE" >file; exec sleep 1000'
  eventually test -s file
  kill -KILL "${PID[holder]}"
  [ "$(status_of holder)" -eq 137 ]
  DEXLOCK_DEADLINE_FILE=$(cat file) run -1 dex-lock remaining
}

@test "the watchdog and failover are refused with the reason" {
  run -64 dex-lock run --watchdog /dev/null job -- touch ran
  [[ $output == *"can use a watchdog only on Linux"* ]]
  [ ! -e ran ]
  run -64 dex-lock failover run web
  [[ $output == *"a supervisor runs only on Linux"* ]]
}

@test "no lock is used if the clock cannot be shared between processes" {
  unshare --mount true 2>/dev/null || skip "needs the right to create a mount namespace"
  run -125 unshare --mount sh -c 'mount -t tmpfs -o ro none /dev/shm && dex-lock run job -- touch ran'
  [[ $output == *"a lease could outlast a sleep of this machine"*"allow POSIX shared memory"* ]]
  [ ! -e ran ]
}
