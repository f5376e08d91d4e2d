# A user's commands share one login to each SSH server.
bats_require_minimum_version 1.5.0

setup() {
  load ../../lib/ssh_locks.bash
  use_current_openssh
  locks_setup
  write_conf "$DEXLOCK_CONF" s1
  init-lock x
  export DEXLOCK_KEEPER_IDLE=60
  unset INVOCATION_ID
  cd "$BATS_TEST_TMPDIR" || return
  BEFORE=0
  BEFORE=$(logins)
  HOLDERS=()
}

teardown() {
  touch end
  locks_teardown
}

logins() {
  echo $(($(grep -c 'Accepted publickey' "$SSHD_DIR/1/log") - BEFORE))
}

# A client logs in again if a connection is silent for two or three seconds, so the cases that count logins are timed.
has_logins() {
  [ "$(logins)" -eq "$1" ]
}

# Prints the process IDs of this test's masters. Each has its socket in its working directory.
masters() {
  local pid
  for pid in $(pgrep -f '^ssh: .* \[mux\]'); do
    if [[ $(readlink "/proc/$pid/cwd") == "$DEXLOCK_STATE"/* ]]; then echo "$pid"; fi
  done
}

has_no_master() {
  [ -z "$(masters)" ]
}

job() {
  within 60 dex-lock run job -- true
}

# start_holders COUNT [OPTION]...
start_holders() {
  local n
  for n in $(seq "$1"); do
    dex-lock run "${@:2}" "holder$n" -- sh -c ": >running$n; until [ -e end ]; do sleep 0.2; done" 2>>errors 3>&- &
    HOLDERS+=($!)
  done
  for n in $(seq "$1"); do wait_for 120 test -e "running$n"; done
}

holders_succeed() {
  local pid
  touch end
  for pid in "${HOLDERS[@]}"; do wait "$pid"; done
  cat errors
  [ ! -s errors ]
}

# bats test_tags=timed
@test "jobs that start together or in a row log in once" {
  start_holders 8
  holders_succeed
  job
  dex-lock show job
  has_logins 1
}

# bats test_tags=timed
@test "status makes a login of its own, and DEXLOCK_KEEPER_IDLE=0 turns sharing off" {
  job
  dex-lock status
  has_logins 2
  DEXLOCK_KEEPER_IDLE=0 job
  has_logins 3
}

# bats test_tags=timed
@test "more jobs than MaxSessions allows need only a few more logins" {
  start_holders 22
  [ "$(logins)" -le 6 ]
  holders_succeed
}

@test "a server that allows one session for each login still works" {
  echo 'MaxSessions 1' >>"$SSHD_DIR/1/sshd_config"
  sshd_stop 1
  sshd_start 1
  start_holders 4
  holders_succeed
}

# bats test_tags=timed
@test "holders survive the loss of the shared login" {
  start_holders 3 --timeout 20
  kill -KILL "$(masters)"
  wait_for 60 has_logins 2
  job
  holders_succeed
}

# At a reboot, systemd signals all processes of a login session once, and waits until none is left.
# bats test_tags=timed
@test "a job that has to log in again for its release leaves no master behind" {
  start_holders 1
  kill -TERM "$(masters)"
  wait_for 60 has_logins 2
  holders_succeed
  wait_for 20 has_no_master
}

# bats test_tags=timed
@test "release-lock leaves no master or keeper behind" {
  DEXLOCK_KEEPER_IDLE=0 get-lock x 30
  release-lock x
  has_logins 2
  wait_for 20 has_no_master  # A keeper's session would keep the master alive.
}

# bats test_tags=timed
@test "a shared login whose server has stopped is replaced" {
  job
  # shellcheck disable=SC2046
  kill -STOP $(sshd_pids 1 | grep -vx "$(<"$SSHD_DIR/1/listener")") || true
  job
  job
  job
  has_logins 3
}

# bats test_tags=timed
@test "a shared login ends when it is idle, and takes no new command after an hour" {
  export DEXLOCK_KEEPER_IDLE=3
  job
  find "$DEXLOCK_STATE" -type s -exec touch -d '-61 minutes' {} +
  job
  has_logins 2
  wait_for 60 has_no_master
}

# bats test_tags=timed
@test "another agent, other options and another service each get their own login" {
  job
  SSH_AUTH_SOCK=$PWD/agent job
  INVOCATION_ID=1 job
  echo ' -o Compression=no' >>"$DEXLOCK_CONF/sshopt"
  job
  has_logins 4
}

# bats test_tags=timed
@test "the user's own master is used, and none is created at the user's ControlPath" {
  printf 'Host *\n  ControlMaster auto\n  ControlPath %s/own\n' "$PWD" >>"$SSHD_DIR/ssh_config"
  ssh -F "$SSHD_DIR/ssh_config" -f -N s1 3>&- 4>&-
  job
  has_logins 1
  has_no_master
  ssh -F "$SSHD_DIR/ssh_config" -O exit s1
  wait_for 60 test ! -e own
  job
  job
  has_logins 2
  [ ! -e own ]
}

# bats test_tags=timed
@test "a login through a jump host outlives the command that has made it" {
  printf 'Host s1\n  ProxyJump s2\n' >>"$SSHD_DIR/ssh_config"
  job
  job
  job
  has_logins 1
  sshd_stop 2
  wait_for 60 has_no_master
  run -1 within 60 get-lock y
  [[ $output == *"the connection to its jump host failed"* ]]
}

@test "a relative path to a key keeps working" {
  cp "$SSHD_DIR/client_key" key
  sed -i 's/IdentityFile .*/IdentityFile key/' "$SSHD_DIR/ssh_config"
  job
  sed -i '/IdentityFile/d' "$SSHD_DIR/ssh_config"
  echo ' -i key' >>"$DEXLOCK_CONF/sshopt"
  job
  has_no_master
  run ! grep 'closed by authenticating' "$SSHD_DIR/1/log"
}

@test "no master is left behind in a service that is about to end, or by a command under a lock" {
  sh -c 'SYSTEMD_EXEC_PID=$$ exec dex-lock run job -- dex-lock run inner -- true'
  has_no_master
}

@test "a container without an init starts no more masters once they have left zombies" {
  unshare --pid --fork --mount-proc true 2>/dev/null || skip "the test needs a PID namespace"
  cat >script <<'END'
for _ in 1 2 3 4; do
  DEXLOCK_KEEPER_IDLE=1 dex-lock run job -- sh -c 'pgrep -fc "^ssh: " || true' || exit
  while ps -eo stat=,comm= | grep -q '^[^Z].* ssh'; do sleep 0.1; done
  find "$DEXLOCK_STATE" -name 'zombie.*' -exec touch -h -d '-1 minute' {} +
done
END
  run -0 within 120 unshare --pid --fork --mount-proc python3 -c 'import subprocess; subprocess.run(["sh", "script"], check=True)'
  [ "${lines[0]}" -gt 0 ]
  [ "${lines[2]} ${lines[3]}" = '0 0' ]
}
