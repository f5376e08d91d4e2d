# A user's commands share one login to each SSH server.
bats_require_minimum_version 1.5.0

setup() {
  load ../../lib/ssh_locks.bash
  load ../../lib/shared_logins.bash
  use_current_openssh
  shared_logins_setup
}

teardown() {
  touch end
  locks_teardown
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

# A job that has waited for three seconds logs in separately, so two logins in a row must take less than that.
# bats test_tags=timed
@test "more jobs than MaxSessions allows need only a few more logins" {
  start_holders 22
  echo "logins: $(logins)"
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
@test "a shared login ends when it is idle, and takes no new request after a minute" {
  export DEXLOCK_KEEPER_IDLE=3
  job
  find "$DEXLOCK_STATE" -type s -exec touch -d '-61 seconds' {} +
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

job_needs_no_master_and_is_never_refused() {
  job
  has_no_master
  run -1 grep 'closed by authenticating' "$SSHD_DIR"/[12]/log
}

@test "a relative key in a ProxyCommand causes no refused login" {
  cp "$SSHD_DIR/client_key" key
  grep -v IdentityFile "$SSHD_DIR/ssh_config" >keyless
  printf 'Host s1\n  ProxyCommand ssh -F %s/keyless -i key -W %%h:%%p s2\n' "$PWD" >>"$SSHD_DIR/ssh_config"
  job_needs_no_master_and_is_never_refused
}

@test "a relative key of a jump host causes no refused login" {
  cp "$SSHD_DIR/client_key" key
  sed -i '/^Host s2$/,/^Host s3$/s/IdentityFile .*/IdentityFile key/' "$SSHD_DIR/ssh_config"
  printf 'Host s1\n  ProxyJump s2\n' >>"$SSHD_DIR/ssh_config"
  job_needs_no_master_and_is_never_refused
}

@test "a Match exec that depends on the working directory starts no master" {
  touch marker
  sed -i '/IdentityFile/d' "$SSHD_DIR/ssh_config"
  printf 'Match exec "test -e marker"\n  IdentityFile %s/client_key\n' "$SSHD_DIR" >>"$SSHD_DIR/ssh_config"
  job_needs_no_master_and_is_never_refused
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
