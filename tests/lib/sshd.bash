# Real ssh servers on loopback for a test, as the current user and without touching its account.
#
#   sshd_setup N            N servers s1..sN, running; all under $SSHD_DIR, a directory of the test
#   sshd_teardown           ends every process of theirs; for teardown(), right also after a failure
#   sshd_start I            starts a server that is down, on the port it had
#   sshd_stop I             the host is shut down: listener and sessions end, new connections refused
#   sshd_kill9 I...         the same by SIGKILL, in the middle of whatever they did; of one or more
#   sshd_pause I            the host hangs: connections are accepted, nothing answers (SIGSTOP)
#   sshd_resume I           ... and carries on where it stopped
#   sshd_dark I [KIND]      the network to it is gone: sessions are silent, a new connection stays
#                           silent (KIND silent, the default) or is not even accepted (KIND drop)
#   sshd_light I            ... and is back, the old sessions too
#   sshd_pids I...          the living processes of these servers, one a line
#   sshd_wait_idle I...     waits until these servers have no session. A command returns once a majority has
#                           replied, so call this before you delete files that a slow server may still write
#   server_home I           the directory that is $HOME and the working directory of its sessions
#   server_profile I        stdin becomes what each new session of I runs first, in sh: noise for
#                           stdout, PATH=..., SHELL=... (the login shell), `exec sleep 1d` (hung after
#                           login); empty input takes it away
#   write_conf DIR HOST...  dex-lock's configuration for these servers: lock_servers, sshopt, and
#                           remote_path ($SSHD_REMOTE_PATH or `locks`), relative to the home
#
# `ssh -F "$SSHD_DIR/ssh_config" s1` is the plain ssh to s1.
#
# SSHD_SETTING can be one more line for each server's sshd_config.
#
# Each server has its own host key, port, home and forced command; the client key is the test's.
# Should the test be killed before its teardown, a watchdog ends the servers in its place.
# Must be sourced by a bats file (bash); one fixture per test.  Never sleeps for a guessed time.

SSHD_PATIENCE=180 # seconds; what takes milliseconds has failed by then on any machine
SSHD_LIBRARY=${BASH_SOURCE[0]}
SSHD_FIXTURE=${BASH_SOURCE[0]%/*}/../servers/ssh

# shellcheck source=wait.bash
source "${BASH_SOURCE[0]%/*}/wait.bash"
# shellcheck source=platform.bash
source "${BASH_SOURCE[0]%/*}/platform.bash"

# Call this before sshd_setup to use the OpenSSH of conda-forge with its default limits, if it is installed.
use_current_openssh() {
  local programs=${DEXLOCK_TOOLS:-$(cd "${SSHD_LIBRARY%/*}/../.." && pwd)/build/tools}/openssh/bin
  SSHD_SETTING='MaxStartups 10:30:100'
  if [ -x "$programs/sshd" ]; then
    mkdir "$BATS_TEST_TMPDIR/openssh"
    ln -s "$programs/ssh" "$BATS_TEST_TMPDIR/openssh"
    export TEST_SSHD=$programs/sshd PATH=$BATS_TEST_TMPDIR/openssh:$PATH
  fi
}

sshd_setup() {
  local i count=$1
  "$SSHD_FIXTURE" available >&2 || return
  SSHD_DIR=${BATS_TEST_TMPDIR:?}/sshd
  mkdir -m 700 "$SSHD_DIR"
  : >"$SSHD_DIR/known_hosts"
  : >"$SSHD_DIR/ssh_config"
  _sshd_watch $$ "$count"
  for ((i = 1; i <= count; i++)); do
    _sshd start "$i" 0 "AuthorizedKeysFile $SSHD_DIR/client_key.pub" "${SSHD_SETTING-}" >/dev/null
    _sshd add-host "$i" "s$i" "$SSHD_DIR"
  done
}

sshd_teardown() {
  local all failed=0
  [ -d "${SSHD_DIR:-}" ] || return 0
  all=$(cd "$SSHD_DIR" && echo [0-9]*)
  # shellcheck disable=SC2086
  sshd_kill9 $all || failed=1
  kill "$(<"$SSHD_DIR/watchdog")"
  return "$failed"
}

sshd_start() {
  local folder=$SSHD_DIR/$1
  if [ -e "$folder/listener" ]; then
    echo "sshd_start: s$1 is running" >&2
    return 1
  fi
  _sshd listen "$1"
}

sshd_stop() {
  _sshd shutdown "$1"
}

sshd_kill9() {
  "$SSHD_FIXTURE" halt "${@/#/"$SSHD_DIR"/}"
}

sshd_pause() {
  _sshd hang "$1"
}

sshd_resume() {
  _sshd resume "$1"
}

sshd_dark() {
  local folder=$SSHD_DIR/$1
  _sshd hang "$1"
  local listener
  listener=$(<"$folder/listener")
  # Without the listener a session that has not logged in yet could no longer be found.
  sshd_pids "$1" | grep -vx "$listener" >"$folder/orphans" || true
  kill -KILL "$listener"
  wait_for "$SSHD_PATIENCE" _sshd_is_dead "$listener"
  DEXLOCK_E2E_SERVER=$folder "${SSHD_LIBRARY%/*}/silent-port" "$(<"$folder/port")" "${2:-silent}" \
    >"$folder/silent" 2>&1 </dev/null 3>&- 4>&- &
  echo $! >"$folder/listener"
  disown
  wait_for "$SSHD_PATIENCE" grep -qx ready "$folder/silent"
}

sshd_light() {
  local listener
  listener=$(<"$SSHD_DIR/$1/listener")
  kill -KILL "$listener"
  wait_for "$SSHD_PATIENCE" _sshd_is_dead "$listener"
  rm "$SSHD_DIR/$1/listener"
  sshd_start "$1"
  sshd_resume "$1"
}

server_home() {
  echo "$SSHD_DIR/$1/home"
}

server_profile() {
  cat >"$SSHD_DIR/$1/profile.new"
  mv "$SSHD_DIR/$1/profile.new" "$SSHD_DIR/$1/profile"
}

write_conf() {
  local folder=$1
  shift
  mkdir -p "$folder"
  echo "$*" >"$folder/lock_servers"
  # A new group needs a user name. The option -l would override one that an entry has.
  echo "-F $SSHD_DIR/ssh_config$([[ $* == *@* ]] || echo " -l $(id -un)")" >"$folder/sshopt"
  echo "${SSHD_REMOTE_PATH:-locks}" >"$folder/remote_path"
}

sshd_pids() {
  "$SSHD_FIXTURE" pids "${@/#/"$SSHD_DIR"/}"
}

sshd_wait_idle() {
  local server
  for server; do wait_for "$SSHD_PATIENCE" _sshd_is_idle "$server"; done
}

_sshd_is_idle() {
  [ "$(sshd_pids "$1")" = "$(<"$SSHD_DIR/$1/listener")" ]
}

_sshd() { # VERB I ARGUMENT...
  "$SSHD_FIXTURE" "$1" "$SSHD_DIR/$2" "${@:3}"
}

_sshd_is_gone() {
  [ -z "$(sshd_pids "$@")" ]
}

_sshd_is_dead() {
  [[ $(ps -o stat= -p "$1") != [!Z]* ]]
}

# Ends the servers when process $1 has gone without a teardown (killed, or over ctest's time), also if
# their directory is gone by then.  In a session of its own, so that what kills the test spares it.
_sshd_watch() {
  setsid bash -c '
    while kill -0 "$1" 2>/dev/null; do sleep 1; done
    . "$4"
    SSHD_DIR=$2
    sshd_kill9 $(seq "$3")' \
    watchdog "$1" "$SSHD_DIR" "$2" "$SSHD_LIBRARY" </dev/null >/dev/null 2>&1 3>&- 4>&- &
  echo $! >"$SSHD_DIR/watchdog"
  disown
}
