# Nothing takes a lock until a file or a variable says where the locks are.
bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
  empty_home
  SERVERS=dir:$PLACE/shared
}

teardown() {
  place_teardown
}

with_servers() {
  DEXLOCK_SERVERS=$SERVERS "$@"
}

@test "every command fails without a configuration, and creates no store" {
  local command
  run -125 dex-lock run --try report -- touch ran
  [[ $output == *"no lock servers are configured"*/etc/dex-lock/lock_servers*"export DEXLOCK_LOCAL=1" ]]
  [ "${#lines[@]}" = 4 ]
  for command in 'get-lock --owner me report' init-lock 'reserve --as ci report' 'freeze report' 'value report' \
    status list 'show report'; do
    # shellcheck disable=SC2086  # These are several arguments.
    run -78 dex-lock $command
    [[ $output == *"no lock servers are configured"* ]]
  done
  run -3 dex-lock check --all
  run -1 dex-lock doctor --clock-time 0
  [[ $output == *"fail  configuration: no lock servers are configured"* ]]
  mkfifo requests
  beside agent sh -c 'exec dex-lock agent <requests'
  exec {requests}<>requests
  echo '{"id": 1, "do": "acquire", "name": "report"}' >&"$requests"
  eventually grep -q '"refused".*DEXLOCK_LOCAL=1' agent.out
  [[ ! -e ran && ! -e state/store ]]
}

# The supervisor reports a problem with its servers after ten seconds.
# bats test_tags=long
@test "a failover supervisor starts nothing without a configuration" {
  mkdir -p home/.config/dex-lock/failover
  : >home/.config/dex-lock/failover/web.conf
  printf '#!/bin/sh\n[ "$1" != start ] || touch "%s/ran"\n' "$PLACE" >home/.config/dex-lock/failover/web
  chmod +x home/.config/dex-lock/failover/web
  beside supervisor dex-lock failover run web
  eventually grep -q "web: no lock servers are configured" supervisor.err
  kill "${PID[supervisor]}"
  status_of supervisor
  [ ! -e ran ]
}

@test "both commands in the error work when they are pasted, and lead to the same locks" {
  export HOME="$PLACE/it's home" DEXLOCK_STATE="$PLACE/my state"
  mkdir "$HOME"
  run -78 get-lock --owner me report
  local lasting=${lines[2]#*run: } trial=${lines[3]#*run: }
  sh -c "$trial; get-lock --owner me report 600"
  sh -c "$lasting"
  run -1 get-lock --owner other report
  run -0 get-lock --owner me --print-token report 600
  [ "$output" = 1 ]
}

@test "a server checks its store without a configuration" {
  run -0 lock-server-init --verbose
  [[ $output == *"$HOME/.dex-lock: no store yet"* ]]
}

@test "status and doctor name the variable that selects the locks" {
  local command
  mkdir other
  echo "dir:$PLACE/production" >other/lock_servers
  for command in status 'doctor --clock-time 0'; do
    # shellcheck disable=SC2086  # These are several arguments.
    run with_servers env DEXLOCK_CONF="$PLACE/other" dex-lock $command
    [[ $output == *DEXLOCK_SERVERS* ]]
    # shellcheck disable=SC2086
    DEXLOCK_LOCAL=1 run dex-lock $command
    [[ $output == *'because DEXLOCK_LOCAL is set'* ]]
  done
}

@test "init-lock --new-group needs no owner, so it works as a container's first process" {
  unshare --pid --fork --mount-proc true 2>/dev/null || skip "a PID namespace needs root"
  with_servers unshare --pid --fork --mount-proc init-lock --new-group
}

@test "DEXLOCK_LOCAL selects local locks, also instead of a configuration file" {
  mkdir -p home/.config/dex-lock
  echo "$SERVERS" >home/.config/dex-lock/lock_servers
  get-lock --owner me report 600
  DEXLOCK_LOCAL=1 run -0 dex-lock run --try report -- true
  [ -z "$output" ]
  DEXLOCK_LOCAL=0 run -1 get-lock --owner other report
  DEXLOCK_LOCAL=maybe run -78 get-lock --owner other report
  DEXLOCK_LOCAL=1 run -78 with_servers get-lock --owner other report
  [[ $output == *"DEXLOCK_SERVERS is set too"* ]]
}
