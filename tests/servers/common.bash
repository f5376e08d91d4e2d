# The parts that the shell programs in this folder share. README.md defines the verbs.
#
# A program defines a function verb_NAME for each verb, and ends with `dispatch "$@"`. The verbs here suit a server that
# is a single process, and a program can redefine them.
set -euo pipefail

FIXTURES=${BASH_SOURCE[0]%/*}
# shellcheck disable=SC2034  # The programs use it.
ADDRESS=${TEST_SERVER_ADDRESS:-127.0.0.1}
START_LIMIT=240 # seconds

# shellcheck source=../lib/wait.bash
source "$FIXTURES/../lib/wait.bash"

dispatch() {
  local verb=${1-}
  if ! declare -F "verb_${verb//-/_}" >/dev/null; then
    echo "$0: unknown verb '${1-}'; see README.md and the top of this program" >&2
    exit 64
  fi
  "verb_${verb//-/_}" "${@:2}"
}

require() { # PROGRAM...
  local program
  for program; do
    if ! command -v "$program" >/dev/null; then
      echo "$program is not installed"
      exit 77
    fi
  done
}

# Prints PORT, or a free port if PORT is 0.
choose_port() { # PORT
  if [ "$1" -ne 0 ]; then
    echo "$1"
  else
    "$FIXTURES/../lib/free-port"
  fi
}

# Writes the files that every configuration directory of new-store has.
write_configuration() { # CONF LOCK-SERVERS [NAME=VALUE...]
  mkdir -p "$1"
  echo "$2" >"$1/lock_servers"
  printf '%s\n' "DEXLOCK_CONF=$1" "${@:3}" >"$1/environment"
}

write_private() { # FILE TEXT
  (umask 077 && echo "$2" >"$1")
}

# Lets `./test --disturb` make this process lag. It does nothing on a test host that cannot see the control groups.
register_server() {
  [ -w "${TEST_LAG_GROUP-}" ] || return 0
  local group=$TEST_LAG_GROUP/server.$EPOCHREALTIME.$BASHPID
  mkdir "$group"
  echo 0 >"$group/cgroup.procs"
}

# Starts a process in the background. It does not get the descriptors 3 and 4, because bats waits until they are closed.
launch() { # DIR COMMAND...
  "${@:2}" </dev/null >>"$1/log" 2>&1 3>&- 4>&- &
  echo $! >"$1/pid"
  disown
}

# The main thread becomes a zombie before the other threads have closed the port, so this checks all threads.
has_exited() { # DIR
  [ ! -e "$1/pid" ] || ! ps -L -o stat= -p "$(<"$1/pid")" | grep -v Z >/dev/null
}

succeeds_or_exit() { # DIR COMMAND...
  "${@:2}" && return
  if has_exited "$1"; then
    echo "$0: the server in $1 has exited" >&2
    tail -n 20 "$1/log" >&2
    exit 1
  fi
  return 1
}

# Repeats COMMAND until it succeeds, and fails early if the server exits.
wait_until() { # DIR COMMAND...
  wait_for "$START_LIMIT" succeeds_or_exit "$@" && return
  tail -n 20 "$1/log" >&2
  return 1
}

# Stores the arguments of `run`, and starts the server with them. The program must define `is_ready DIR`.
start_with() { # DIR ARGUMENT...
  printf '%s\0' "${@:2}" >"$1/arguments"
  verb_restart "$1"
}

verb_restart() {
  local arguments
  verb_halt "$1"
  mapfile -d '' arguments <"$1/arguments"
  launch "$1" "$0" run "${arguments[@]}"
  wait_until "$1" is_ready "$1"
}

verb_halt() {
  end_process "$1"
}

end_process() { # DIR
  if ! has_exited "$1"; then
    kill -KILL "$(<"$1/pid")"
    wait_for "$START_LIMIT" has_exited "$1"
  fi
  rm -f "$1/pid"
}

verb_hang() {
  kill -STOP "$(<"$1/pid")"
}

verb_resume() {
  kill -CONT "$(<"$1/pid")"
}

verb_stop() {
  verb_halt "$@"
}

verb_traits() {
  group_member_traits
}

group_member_traits() {
  echo "own-replication: The clients replicate each lock to a group of these servers."
  echo "root-key: Only compare-and-swap stores have a root key."
}

lacks_groups() {
  echo "groups: The store is the only member of its group, and cannot be closed to new lock names."
}
