# A place of its own for one test of the commands: an empty state directory, a home directory whose
# configuration lists the store $PLACE/state/store, the commands on PATH; and programs that run beside the test.
# DEXLOCK_CONF and DEXLOCK_SERVERS replace that list. A test that uses another of the searched directories calls
# empty_home first.
#
#   place_setup                  for setup(); the directory is $PLACE
#   place_teardown               for teardown(): ends what runs beside the test, frees what was frozen,
#                                unmounts what was mounted in $PLACE
#   empty_home                   removes that configuration
#   local_locks                  selects this user's local locks instead of any servers, until `configured`
#   write_script NAME            stdin becomes $PLACE/NAME, a program run by /bin/sh: an owner of its own
#   one_store                    configures the directory $PLACE/store as the only lock server, so that
#                                other state directories are other hosts
#   serve NAME ARGUMENT...       a lock server beside the test, once it listens; $PLACE/store-NAME
#   listens_or_ended NAME        for a server that was started by beside()
#   configured ENTRY...          the lock servers
#   three_sockets                serves and configures three
#   on_host NAME COMMAND...      runs COMMAND as on another host that has the same configuration
#   on_new_host COMMAND...       does the same on a host that has no saved state
#   beside NAME COMMAND...       starts COMMAND in a process group of its own; its streams are
#                                $PLACE/NAME.out and .err, its pid is ${PID[NAME]}
#   status_of NAME               waits for its end and prints its exit status
#   runs NAME                    true until it has ended
#   eventually COMMAND...        runs COMMAND until it succeeds; fails when the patience is over
#   within SECONDS COMMAND...    fails if COMMAND takes longer
#   now_ms                       prints a clock that never steps
#   tries_until_held MS COMMAND...   runs COMMAND until it succeeds and prints the moment; fails if
#                                COMMAND was held before MS milliseconds of now_ms
#   freeze_store DIR             nobody can write the embedded store in DIR any more
#   thaw_store                   ... and can again
#   stop_between_writes PID...   sends SIGSTOP while none of them is writing to the local store
#   is_stopped PID               true if all of its threads are stopped
#   use_up_descriptors PID       lowers the limit on open files so that the process can open no more
#   judge FILE                   checks a journal of `start TOKEN`, `at TOKEN`, `stop TOKEN` lines
#
# Must be sourced by a bats file (bash).  Never sleeps for a guessed time.

# shellcheck source=wait.bash
source "${BASH_SOURCE[0]%/*}/wait.bash"
# shellcheck source=platform.bash
source "${BASH_SOURCE[0]%/*}/platform.bash"

PATIENCE=${PATIENCE:-180} # seconds; what takes milliseconds has failed by then on any machine
FIXTURES=${BASH_SOURCE[0]%/*}/../servers
declare -gA PID=()

place_setup() {
  PLACE=$BATS_TEST_TMPDIR/place
  mkdir -m 700 "$PLACE" "$PLACE/home" "$PLACE/bin"
  unset DEXLOCK_AS DEXLOCK_CONF DEXLOCK_OWNER DEXLOCK_TOKEN DEXLOCK_TOKENS DEXLOCK_NAME DEXLOCK_SSH verbose
  unset DEXLOCK_GROUP DEXLOCK_LOCAL XDG_CONFIG_HOME XDG_STATE_HOME
  export PLACE HOME=$PLACE/home DEXLOCK_STATE=$PLACE/state PATH=$PLACE/bin:${DEXLOCK_BIN:?}:$PATH
  mkdir -p "$HOME/.config/dex-lock"
  echo "dir:$PLACE/state/store" >"$HOME/.config/dex-lock/lock_servers"
  cd "$PLACE" || return
}

# A list that the test itself has written there stays.
empty_home() {
  local directory=$PLACE/home/.config/dex-lock
  [ -f "$directory/lock_servers" ] && [ "$(<"$directory/lock_servers")" = "dir:$PLACE/state/store" ] || return 0
  rm "$directory/lock_servers"
  rmdir "$directory" "${directory%/*}" 2>/dev/null || true
}

local_locks() {
  empty_home
  unset DEXLOCK_CONF DEXLOCK_SERVERS
  export DEXLOCK_LOCAL=1
}

place_teardown() {
  local name pid at
  [ -n "${PLACE-}" ] || return 0 # the setup came to nothing
  thaw_store
  for name in "${!PID[@]}"; do
    pid=${PID[$name]}
    # In a long test, a process of another test may have been given the ID of one that has exited.
    if ! runs "$name" && [ -e "/proc/$pid" ]; then continue; fi
    kill -KILL -- "-$pid" 2>/dev/null || true # it may have ended by itself
  done
  # Who was killed may still have files open there.
  while read -r at; do
    umount --lazy "$at"
  done < <(awk -v under="$PLACE/" 'index($2, under) == 1 { print $2 }' /proc/self/mounts)
}

write_script() {
  { echo '#!/bin/sh' && cat; } >"$PLACE/bin/$1"
  chmod +x "$PLACE/bin/$1"
}

one_store() {
  configured "dir:$PLACE/store"
}

serve() {
  local name=$1
  shift
  beside "$name" "$FIXTURES/native" run "$PLACE/store-$name" ${SERVE_IO:+--io "$SERVE_IO"} "$@"
  eventually listens_or_ended "$name"
  runs "$name"
}

listens_or_ended() {
  grep -q '^dex-lock: listening on' "$PLACE/$1.err" || ! runs "$1"
}

configured() {
  empty_home
  unset DEXLOCK_LOCAL
  mkdir -p "$PLACE/conf"
  echo "$*" >"$PLACE/conf/lock_servers"
  export DEXLOCK_CONF=$PLACE/conf
}

three_sockets() {
  local name
  for name in a b c; do
    serve "$name" --listen "unix:$PLACE/$name.sock"
  done
  configured "unix:$PLACE/a.sock" "unix:$PLACE/b.sock" "unix:$PLACE/c.sock"
}

on_host() {
  local host=$1
  shift
  DEXLOCK_STATE=$PLACE/host-$host "$@"
}

on_new_host() {
  DEXLOCK_STATE=$(mktemp -d "$PLACE/host.XXXXXX") "$@"
}

beside() {
  local name=$1
  shift
  rm -f "$PLACE/$name.status" "$PLACE/$name.pid"
  {
    status=0
    # setsid is looked through, the shell under it only tells its pid.
    # shellcheck disable=SC2016
    setsid sh -c 'echo $$ >"$0"; exec "$@"' "$PLACE/$name.pid" "$@" \
      >"$PLACE/$name.out" 2>"$PLACE/$name.err" </dev/null 3>&- 4>&- || status=$?
    echo "$status" >"$PLACE/$name.status"
  } 2>/dev/null 3>&- 4>&- &
  eventually test -s "$PLACE/$name.pid"
  PID[$name]=$(<"$PLACE/$name.pid")
}

status_of() {
  eventually test -s "$PLACE/$1.status" || return
  cat "$PLACE/$1.status"
}

runs() {
  [ ! -s "$PLACE/$1.status" ]
}

eventually() {
  wait_for "$PATIENCE" "$@"
}

within() {
  local seconds=$1
  shift
  timeout --kill-after=5 "$seconds" "$@"
}

now_ms() {
  local uptime
  read -r uptime _ </proc/uptime
  echo "${uptime%.*}${uptime#*.}0"
}

# A lock that became free too early stays free, so only the tries just before MS need to be frequent.
tries_until_held() {
  local earliest=$1 deadline=$((SECONDS + PATIENCE)) at rest
  shift
  until "$@" >/dev/null; do
    if ((SECONDS >= deadline)); then
      echo "tries_until_held: never held: $*" >&2
      return 1
    fi
    rest=$(((earliest - $(now_ms)) / 2))
    if ((rest >= 10)); then
      printf -v rest 0.%03d $((rest < 500 ? rest : 500))
      sleep "$rest"
    fi
  done
  at=$(now_ms)
  echo "$at"
  if ((at < earliest)); then
    echo "tries_until_held: held $((earliest - at)) ms too early" >&2
    return 1
  fi
}

# Takes what every writer of the store takes before it writes.
freeze_store() {
  beside freezer "${BASH_SOURCE[0]%/*}/freeze-store" "$1"
  eventually grep -qx frozen "$PLACE/freezer.out"
}

thaw_store() {
  if [ -n "${PID[freezer]-}" ]; then
    kill -KILL "${PID[freezer]}" 2>/dev/null || true
    unset "PID[freezer]"
  fi
}

# A process that is stopped in the middle of a write blocks every other client of the store.
stop_between_writes() {
  local pid store=$PLACE/store
  [ -d "$store" ] || store=$DEXLOCK_STATE/store
  for _ in {1..100}; do
    kill -STOP "$@"
    for pid; do
      eventually is_stopped "$pid"
    done
    python3 -S -c '
import fcntl, sys
for lock in fcntl.lockf, fcntl.flock:
    lock(open(sys.argv[1], "r+b"), fcntl.LOCK_EX | fcntl.LOCK_NB)' "$store/turn" 2>/dev/null && return
    kill -CONT "$@"
  done
  return 1
}

is_stopped() {
  [ "$(ps -L -o state= -p "$1" | sort -u)" = T ]
}

use_up_descriptors() {
  local free=0
  kill -STOP "$1"
  eventually is_stopped "$1"
  while [ -L "/proc/$1/fd/$free" ]; do free=$((free + 1)); done
  prlimit --pid "$1" --nofile="$free:"
  kill -CONT "$1"
}

# The order of the lines is what a storage that all holders write to has seen: a new holder has a higher
# token than all before it, and who has been followed writes no more.
judge() {
  awk '
    function wrong(text) { print "judge: line " NR ": " text ": " $0 > "/dev/stderr"; bad = 1 }
    NF != 2 || $2 !~ /^[1-9][0-9]*$/ { wrong("no line of a journal"); next }
    $1 == "start" {
      if ($2 + 0 <= last) wrong("the token does not exceed " last)
      if (inside) wrong("holder " last " has not left")
      last = $2 + 0
      inside = 1
      starts++
      next
    }
    $2 + 0 != last { wrong("holder " last " has the lock"); next }
    $1 == "stop" { inside = 0; next }
    $1 == "gone" { inside = 0; next }  # it was killed and its lease is over
    $1 != "at" { wrong("no line of a journal") }
    END {
      if (starts == 0) { print "judge: nobody ever held the lock" > "/dev/stderr"; bad = 1 }
      exit bad
    }' "$1"
}
