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

# bats test_tags=timed
@test "all jobs share one session, so MaxSessions does not matter" {
  echo 'MaxSessions 1' >>"$SSHD_DIR/1/sshd_config"
  sshd_stop 1
  sshd_start 1
  BEFORE=$((BEFORE + $(logins)))
  start_holders 12
  has_logins 1
  holders_succeed
}

# bats test_tags=timed
@test "holders survive the loss of the shared login" {
  start_holders 3 --timeout 20
  kill -KILL "$(kept_sessions)"
  wait_for 60 has_logins 2
  job
  kill -KILL "$(keepers)"
  wait_for 60 has_logins 3
  holders_succeed
}

# A holder loses its connections to all servers at once, and has to log in itself before its lease ends.
# bats test_tags=timed
@test "holders keep their locks while the keeper is stopped" {
  SSHD_REMOTE_PATH=three write_conf "$DEXLOCK_CONF" s1 s2 s3
  init-lock --new-group x
  start_holders 2 --timeout 10
  local keeper
  keeper=$(keepers)
  kill -STOP "$keeper"
  run -124 within 60 dex-lock run --wait 11 holder1 -- true
  kill -CONT "$keeper"
  holders_succeed
}

# bats test_tags=long,timed
@test "holders keep their locks whenever the keeper is stopped or killed" {
  SSHD_REMOTE_PATH=three write_conf "$DEXLOCK_CONF" s1 s2 s3
  init-lock --new-group x
  start_holders 4 --timeout 10
  local pause keeper
  for pause in 0 0.02 0.05 0.1 0.2 0.4 1 3; do
    # The holders start another keeper, which is stopped before, during or after its logins.
    # shellcheck disable=SC2046
    kill -KILL $(keepers) || true
    start_next_holder "$pause" &
    HOLDERS+=($!)
    wait_for 60 one_keeper
    keeper=$(keepers)
    sleep "$pause"
    kill -STOP "$keeper"
    run -124 within 60 dex-lock run --wait 11 holder1 -- true
  done
  kill -KILL "$keeper"
  holders_succeed
}

start_next_holder() {
  dex-lock run --timeout 10 "next$1" -- sh -c 'until [ -e end ]; do sleep 0.2; done' 2>>errors 3>&-
}

# bats test_tags=timed
@test "a listing does not occupy the session that holders share" {
  start_holders 1
  dex-lock unreserve --all --as nobody
  has_logins 2
  holders_succeed
}

# At a reboot, systemd signals all processes of a login session once, and waits until none is left.
# bats test_tags=timed
@test "a job that has to log in again for its release leaves no keeper behind" {
  start_holders 1
  kill -TERM "$(keepers)"
  wait_for 60 has_logins 2
  holders_succeed
  wait_for 20 no_keeper
}

# bats test_tags=timed
@test "release-lock leaves no keeper behind" {
  DEXLOCK_KEEPER_IDLE=0 get-lock x 30
  release-lock x
  has_logins 2
  no_keeper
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
@test "the keeper of a service, or of a job with a low priority, serves nobody else" {
  INVOCATION_ID=1 job
  INVOCATION_ID=1 job
  nice dex-lock run job -- true
  job
  INVOCATION_ID=2 job
  has_logins 4
}

# bats test_tags=timed
@test "another agent and other options each get their own login" {
  job
  SSH_AUTH_SOCK=$PWD/agent job
  echo ' -o Compression=no' >>"$DEXLOCK_CONF/sshopt"
  job
  has_logins 3
}

# bats test_tags=timed
@test "the user's own master is used, and none is created at the user's ControlPath" {
  printf 'Host *\n  ControlMaster auto\n  ControlPath %s/own\n' "$PWD" >>"$SSHD_DIR/ssh_config"
  ssh -F "$SSHD_DIR/ssh_config" -f -N s1 3>&- 4>&-
  job
  has_logins 1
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
  wait_for 60 has_kept_sessions 0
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
  has_kept_sessions 0
  run ! grep 'closed by authenticating' "$SSHD_DIR/1/log"
}

job_leaves_no_session_and_is_never_refused() {
  job
  has_kept_sessions 0
  run -1 grep 'closed by authenticating' "$SSHD_DIR"/[12]/log
}

@test "a job does not use the session that get-lock has opened with another directory's key" {
  cp "$SSHD_DIR/client_key" key
  sed -i 's/IdentityFile .*/IdentityFile key/' "$SSHD_DIR/ssh_config"
  get-lock x 600 0 20
  mkdir keyless
  run ! env -C keyless dex-lock run --try job -- true
  [[ $output == *"refused the login"* ]]
}

@test "a relative key in a ProxyCommand causes no refused login" {
  cp "$SSHD_DIR/client_key" key
  grep -v IdentityFile "$SSHD_DIR/ssh_config" >keyless
  printf 'Host s1\n  ProxyCommand ssh -F %s/keyless -i key -W %%h:%%p s2\n' "$PWD" >>"$SSHD_DIR/ssh_config"
  job_leaves_no_session_and_is_never_refused
}

@test "a relative key of a jump host causes no refused login" {
  cp "$SSHD_DIR/client_key" key
  sed -i '/^Host s2$/,/^Host s3$/s/IdentityFile .*/IdentityFile key/' "$SSHD_DIR/ssh_config"
  printf 'Host s1\n  ProxyJump s2\n' >>"$SSHD_DIR/ssh_config"
  job_leaves_no_session_and_is_never_refused
}

@test "a Match exec that depends on the working directory leaves no session" {
  touch marker
  sed -i '/IdentityFile/d' "$SSHD_DIR/ssh_config"
  printf 'Match exec "test -e marker"\n  IdentityFile %s/client_key\n' "$SSHD_DIR" >>"$SSHD_DIR/ssh_config"
  job_leaves_no_session_and_is_never_refused
}

@test "no keeper is left behind in a service that is about to end, or by a command under a lock" {
  sh -c 'SYSTEMD_EXEC_PID=$$ exec dex-lock run job -- dex-lock run inner -- true'
  no_keeper
}

@test "a container without an init starts no more keepers once they have left zombies" {
  unshare --pid --fork --mount-proc true 2>/dev/null || skip "the test needs a PID namespace"
  cat >script <<'END'
for _ in 1 2 3 4; do
  DEXLOCK_KEEPER_IDLE=1 dex-lock run job -- sh -c 'pgrep -fc "^[^ ]*dex-lock keeper" || true' || exit
  while ps -eo stat=,comm= | grep -q '^[^Z].* dex-lock'; do sleep 0.1; done
  find "$DEXLOCK_STATE" -name 'zombie.*' -exec touch -h -d '-1 minute' {} +
done
END
  run -0 within 120 unshare --pid --fork --mount-proc python3 -c 'import subprocess; subprocess.run(["sh", "script"], check=True)'
  [ "${lines[0]}" -gt 0 ]
  [ "${lines[2]} ${lines[3]}" = '0 0' ]
}
