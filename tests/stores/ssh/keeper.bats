# The keeper: one process owns the SSH sessions of all commands of a user.
bats_require_minimum_version 1.5.0

setup() {
  load ../../lib/ssh_locks.bash
  load ../../lib/keepers.bash
  locks_setup
  export DEXLOCK_KEEPER_IDLE=60
  init-lock x
}

teardown() {
  pids=$(keepers)
  # shellcheck disable=SC2086
  [ -z "$pids" ] || kill -KILL $pids
  locks_teardown
}

# The clients' ends of the connections, each once.
connections() {
  local pid
  for pid in $(pgrep -f '^[^ ]*ssh .* -- s[0-9] exec ' | sort); do
    if grep -qszFx "DEXLOCK_STATE=$DEXLOCK_STATE" "/proc/$pid/environ"; then echo "$pid"; fi
  done
}

no_connections() {
  [ -z "$(connections)" ]
}

kept() {
  one_keeper && has_kept_sessions 3 && [ "$(connections | wc -l)" -eq 3 ]
}

# Those of the last call are the ones of the keeper now.
warm() {
  wait_for 180 kept_by_a_call
}

# A call that has its majority leaves a slower connection as it is, mostly for the next one.
kept_by_a_call() {
  get-lock x 30 && kept
}

all_end() {
  local pid
  for pid in "$@"; do
    ! kill -0 "$pid" 2>/dev/null || return 1
  done
}

# speak LINE...: sends the lines to the keeper, and prints what it sends until it closes the connection.
speak() {
  python3 - "$(keeper_socket)" "$@" <<'END'
import contextlib, os, socket, sys
os.chdir(os.path.dirname(sys.argv[1]))
call = socket.socket(socket.AF_UNIX)
call.settimeout(60)
call.connect(os.path.basename(sys.argv[1]))
with contextlib.suppress(ConnectionError):
    call.sendall("".join(line + "\n" for line in sys.argv[2:]).encode())
    print(call.makefile().read(), end="")
END
}

@test "connections are kept from call to call" {
  warm
  first=$(connections)
  for _ in 1 2 3; do
    get-lock x 30
  done
  DEXLOCK_KEEPER_IDLE=0 run -1 on_host other get-lock x 30
  show-lock x
  release-lock x
  get-lock x 30
  for pid in $first; do
    kill -0 "$pid"
  done
  one_keeper
}

@test "show and show-lock leave their connections, and find those of each other" {
  init-lock x # a connection to a server without a store is not kept
  no_keeper
  dex-lock show --patience 60 x # Only a login that has finished is kept.
  wait_for 180 kept
  first=$(connections)
  show-lock x
  wait_for 180 kept
  dex-lock show x
  wait_for 180 kept
  [ "$(connections)" = "$first" ]
}

@test "the keeper ends when no command has come for a while, and all that it kept" {
  export DEXLOCK_KEEPER_IDLE=1
  get-lock x 30
  wait_for 180 one_keeper
  keeper=$(keepers)
  wait_for 180 no_keeper
  # shellcheck disable=SC2046
  wait_for 180 all_end "$keeper" $(connections)
  [ -z "$(connections)" ]
  get-lock x 30
}

@test "without it everything works: switched off, badly set, and in a command of run" {
  DEXLOCK_KEEPER_IDLE=0 get-lock x 30
  for idle in soon 1.5 -1 86401 ''; do
    for command in "get-lock x 30" "show-lock x" "dex-lock show x"; do
      # shellcheck disable=SC2086
      DEXLOCK_KEEPER_IDLE=$idle run -0 --separate-stderr $command
      [[ $stderr == *": DEXLOCK_KEEPER_IDLE must be a whole number of seconds from 0 to 86400; continuing without the connection keeper" ]]
      [ "${#stderr_lines[@]}" -eq 1 ]
    done
  done
  DEXLOCK_KEEPER_IDLE=0 dex-lock run y -- env DEXLOCK_KEEPER_IDLE=60 get-lock x 30
  no_keeper
  wait_for 180 no_connections # A slow login may still be finishing.
}

@test "a keeper that is killed takes what it kept along, and the next call starts another" {
  warm
  mapfile -t before < <(connections)
  kill -KILL "$(keepers)"
  wait_for 180 all_end "${before[@]}"
  [ "$(get-lock --print-token x 30)" = 1 ]
  warm
}

@test "a keeper that is stopped delays nobody" {
  warm
  keeper=$(keepers)
  kill -STOP "$keeper"
  run -0 within 60 get-lock --verbose x 30
  [ "$(grep -c 'the connection keeper is not responding; continuing without it' <<<"$output")" -eq 1 ]
  kill -CONT "$keeper"
  within 60 get-lock x 30
}

@test "a connection that has ended is not given out" {
  warm
  # shellcheck disable=SC2046
  kill -KILL $(connections)
  [ "$(get-lock --print-token x 30)" = 1 ]
  warm
}

@test "servers that die, hang or vanish while their connections are kept" {
  warm
  sshd_kill9 1
  within 60 get-lock x 30
  sshd_start 1
  sshd_dark 2
  for _ in 1 2 3; do
    within 60 get-lock x 30
  done
  sshd_light 2
  sshd_pause 3
  within 60 get-lock x 30
  within 60 get-lock x 30
  sshd_resume 3
  within 60 release-lock x
  get-lock x 30
}

@test "without a majority a warm call says so, and the next one is well again" {
  warm
  sshd_pause 1
  sshd_pause 2
  run -1 within 60 get-lock y 30
  sshd_resume 1
  sshd_resume 2
  wait_for 180 get-lock x 30
  sshd_stop 1
  sshd_stop 2
  run within 60 release-lock x
  [ "$status" -eq 1 ]
  sshd_start 1
  sshd_start 2
  wait_for 180 release-lock x
}

@test "a command that is killed in the middle leaves the sessions to the others" {
  dex-lock run --timeout 10m other -- sh -c ': >"$1"; until [ -e "$1.end" ]; do sleep 0.2; done' - "$BATS_TEST_TMPDIR/job" 3>&- &
  holder=$!
  wait_for 180 test -e "$BATS_TEST_TMPDIR/job"
  warm
  sshd_pause 1
  sshd_pause 2
  run -137 timeout -s KILL 1 get-lock x 30 0 60
  sshd_resume 1
  sshd_resume 2
  [ "$(get-lock --print-token x 30)" = 1 ]
  touch "$BATS_TEST_TMPDIR/job.end"
  wait "$holder"
}

@test "two keepers started at once: one stays" {
  for name in a b c d; do
    get-lock --owner "$name" "$name" 30 3>&- 4>&- &
  done
  wait
  wait_for 180 one_keeper
  run -1 --separate-stderr dex-lock keeper
  [[ $stderr == *"another connection keeper is already running for this user"* ]]
  for name in a b c d; do
    [ "$(get-lock --print-token --owner "$name" "$name" 30)" = 1 ]
  done
}

@test "calls at once get their own replies" {
  warm
  for name in a b c d e; do
    for _ in 1 2 3; do
      get-lock --owner "$name" "$name" 30 3>&- 4>&- || touch "$BATS_TEST_TMPDIR/failed"
    done &
  done
  wait
  [ ! -e "$BATS_TEST_TMPDIR/failed" ]
  one_keeper
}

@test "the keeper of version 0.8.0 has another socket and lock, and its commands start nothing" {
  get-lock x 30
  local folder lock
  folder=$(dirname "$(keeper_socket)")
  kill -KILL "$(keepers)"
  exec {lock}>"$folder/keeper.lock"
  flock "$lock"
  (cd "$folder" && python3 -c 'import socket; socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET).bind("keeper")')
  warm
  [ -S "$folder/keeper" ]
  run -64 dex-lock keeper --started
}

@test "the keeper holds on to nothing of the command that has started it" {
  mkdir "$BATS_TEST_TMPDIR/work"
  cd "$BATS_TEST_TMPDIR/work"
  dex-lock run job -- true 7>file
  wait_for 180 kept
  local pid
  for pid in $(keepers) $(kept_sessions); do
    [ -z "$(find "/proc/$pid/cwd" "/proc/$pid/fd" -lname "$PWD*")" ]
  done
}

# bats test_tags=long
@test "servers with the native program are kept warm as well" {
  release-lock x
  rm -rf "$DEXLOCK_STATE"
  for server in 1 2 3; do
    sshd_stop "$server"
    rm -rf "$(server_home "$server")/locks"
    echo "PATH=$DEXLOCK_BIN:\$PATH" | server_profile "$server"
    sshd_start "$server"
  done
  init-lock --new-group x
  warm
  first=$(connections)
  run -0 get-lock --verbose x 30
  [[ $output == *"lmdb store"* ]]
  [ "$(get-lock --print-token x 30)" = 1 ]
  release-lock x
  [ "$(get-lock --print-token x 30)" = 2 ]
  for pid in $first; do
    kill -0 "$pid"
  done
}

@test "strangers and nonsense get nothing, and harm nobody" {
  warm
  local keeper
  keeper=$(keepers)
  [ -z "$(speak open)$(speak '=1' '=2' '=x' wait)$(speak '1 N')$(speak "$(printf '%040000d' 0)")" ]
  get-lock x 30
  [ "$(keepers)" = "$keeper" ]
  [ "$(stat -c %a "$(keeper_socket)")" = 600 ]
  [ "$(stat -c %a "$(dirname "$(keeper_socket)")")" = 700 ]
}

@test "another user is refused, whatever the modes of the files" {
  [ "$(id -u)" -eq 0 ] || skip "needs root to be another user"
  warm
  local socket
  socket=$(keeper_socket)
  chmod 711 "${socket%/*}"
  chmod 666 "$socket"
  # The keeper would wait for the request of a caller that it accepts.
  run -0 python3 - "$socket" <<'END'
import os, socket, sys
os.chdir(os.path.dirname(sys.argv[1]))
os.setgroups([])
os.setuid(65534)
call = socket.socket(socket.AF_UNIX)
call.settimeout(60)
call.connect(os.path.basename(sys.argv[1]))
assert call.recv(1) == b""
END
  one_keeper
}

# bats test_tags=long
@test "another configuration has connections of its own" {
  warm
  mapfile -t before < <(connections)
  echo "-F $SSHD_DIR/ssh_config -o ConnectTimeout=9" >"$DEXLOCK_CONF/sshopt"
  wait_for 180 six_connections
  for pid in "${before[@]}"; do
    kill -0 "$pid"
  done
}

six_connections() {
  get-lock x 30 && [ "$(connections | wc -l)" -eq 6 ]
}

# bats test_tags=long
@test "a state directory that is removed ends its keeper" {
  warm
  rm -rf "$DEXLOCK_STATE"
  wait_for 180 no_keeper
}
