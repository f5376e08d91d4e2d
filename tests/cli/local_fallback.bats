# A command whose list of servers is missing or misnamed must not take a local lock silently.
bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
  SERVERS=dir:$PLACE/shared
}

teardown() {
  place_teardown
  [ -z "${CALLER-}" ] || rm -rf "$CALLER"
}

with_servers() {
  DEXLOCK_SERVERS=$SERVERS "$@"
}

@test "every command refuses a local lock whose name this user has used on servers" {
  with_servers dex-lock run report -- true
  run -125 dex-lock run --try report -- touch ran
  [[ $output == *"has used the lock report on lock servers ($SERVERS)"*"DEXLOCK_LOCAL=1" ]]
  [ "${#lines[@]}" = 4 ]
  run -125 dex-lock run --also report other -- touch ran
  [ ! -e ran ]
  run -78 get-lock --owner me report
  run -78 dex-lock freeze report
  run -78 dex-lock value report
  mkfifo requests
  beside agent sh -c 'exec dex-lock agent <requests'
  exec {requests}<>requests
  echo '{"id": 1, "do": "acquire", "name": "report"}' >&"$requests"
  eventually grep -q '"refused".*DEXLOCK_LOCAL=1' agent.out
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

@test "the refusal outlasts a reboot and a local lock of the same name" {
  with_servers get-lock --owner me report
  DEXLOCK_LOCAL=1 dex-lock run report -- true
  rm -r state/state/seen
  run -125 dex-lock run --try report -- true
}

@test "another name gets a warning, and get-lock prints it only on its first call" {
  with_servers dex-lock run report -- true
  run -0 dex-lock run other -- true
  [[ $output == *"warning: no lock servers are configured"*"$SERVERS"*"DEXLOCK_LOCAL=1" ]]
  run -0 get-lock --owner me other 600
  [[ $output == *"warning: no lock servers are configured"* ]]
  run -0 get-lock --owner me other 600
  [ -z "$output" ]
}

@test "a script that holds a local lock can still renew and release it" {
  get-lock --owner me report 600
  with_servers dex-lock run report -- true
  get-lock --owner me report 600
  release-lock --owner me report
  run -78 get-lock --owner me report 600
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

@test "nothing is refused after reconfigure has moved the locks to the local store" {
  with_servers dex-lock run report -- true
  DEXLOCK_SERVERS=dir:$PLACE/state/store dex-lock reconfigure --yes --from "$SERVERS"
  run -0 dex-lock run --try report -- true
  [ -z "$output" ]
}

@test "under sudo, the state of the calling user counts too" {
  [ "$EUID" -eq 0 ] || skip "needs root"
  as_caller() { env -u DEXLOCK_STATE HOME="$CALLER" setpriv --reuid nobody --regid 65534 --clear-groups "$@"; }
  CALLER=$(mktemp -d /tmp/dex-lock-caller.XXXXXX)
  chown nobody "$CALLER"
  as_caller dex-lock --version || skip "others may not run the program here"
  DEXLOCK_SERVERS=dir:$CALLER/shared as_caller dex-lock run report -- true
  HOME=$CALLER SUDO_USER=nobody run -125 dex-lock run --try report -- true
  [[ $output == *"user nobody (SUDO_USER) has used the lock report"* && $output != *"$CALLER"* ]]
  HOME=$CALLER SUDO_USER=nobody run -0 dex-lock run --try other -- true
  [[ $output == *"warning:"*"user nobody"* ]]
  SUDO_USER=no-such-user run -0 dex-lock run --try report -- true
  [ -z "$output" ]
}

@test "a variable with a nearly correct name is refused instead of ignored" {
  local name
  for name in DEXLOCK_SERVER DEX_LOCK_SERVERS dexlock_servers DEXLOCK_SEVRERS DEXLOCK_LOCK_SERVERS; do
    run -78 env "$name=$SERVERS" get-lock --owner me job
    [[ $output == *"$name is set"*"Rename it to DEXLOCK_SERVERS"* ]]
  done
  DEXLOCK_CONFIG=$PLACE run -125 dex-lock run job -- true
  [[ $output == *"Rename it to DEXLOCK_CONF"* ]]
  # Kubernetes sets the first two for a Service of that name.
  DEXLOCK_SERVICE_HOST=x DEXLOCK_SERVER_PORT=x DEXLOCK_HOST=x DEXLOCK_SERVER='' dex-lock run job -- true
  one_store
  DEXLOCK_SERVER=x run -0 init-lock
  [[ $output == *"DEXLOCK_SERVER is set"* ]]
}

@test "a host is warned once when its list forms or joins a second group" {
  with_servers dex-lock run job -- true
  DEXLOCK_SERVERS=dir:$PLACE/second run -0 dex-lock run job -- true
  [[ $output == *"the locks on dir:$PLACE/second are separate from those on $SERVERS"* ]]
  DEXLOCK_SERVERS=dir:$PLACE/second run -0 dex-lock run job -- true
  [ -z "$output" ]
  with_servers on_host other dex-lock run job -- true
  DEXLOCK_SERVERS=dir:$PLACE/second run -0 on_host other get-lock --owner me job
  [[ $output == *"are separate from"* ]]
  # Another name for the same server leads to the same group.
  ln -s shared alias
  DEXLOCK_SERVERS=dir:$PLACE/alias run -0 dex-lock run job -- true
  [ -z "$output" ]
}

@test "the refusal outlasts a migration to other servers, and ends with one to the local store" {
  mkdir next own
  echo "dir:$PLACE/elsewhere" >next/lock_servers
  echo "dir:$PLACE/state/store" >own/lock_servers
  for name in first second third; do with_servers dex-lock run "$name" -- true; done
  with_servers dex-lock migrate --all --to next
  for name in first second third; do
    run -125 dex-lock run --try "$name" -- true
    [[ $output == *"on lock servers (dir:$PLACE/elsewhere)"* ]]
  done
  dex-lock migrate --from next --to own second
  dex-lock run --try second -- true
  run -125 dex-lock run --try third -- true
  dex-lock migrate --all --from next --to own
  run -0 dex-lock run --try third -- true
  [ -z "$output" ]
}
