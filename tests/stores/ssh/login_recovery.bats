# A job works as soon as plain ssh does, whatever earlier logins have left behind.
bats_require_minimum_version 1.5.0

setup() {
  load ../../lib/ssh_locks.bash
  load ../../lib/shared_logins.bash
  use_current_openssh
  export SSHD_SETTING='MaxStartups 100'
  shared_logins_setup
}

teardown() {
  touch end
  locks_teardown
}

listeners_started() {
  [ "$(grep -c 'Server listening' "$SSHD_DIR/1/log")" -ge "$1" ]
}

# sshd keeps the forced command for the life of a connection, just as it keeps the account's shell and groups.
force_command() {
  local count
  count=$(grep -c 'Server listening' "$SSHD_DIR/1/log")
  sed -i "s|^ForceCommand .*|ForceCommand exec $*|" "$SSHD_DIR/1/sshd_config"
  kill -HUP "$(<"$SSHD_DIR/1/listener")"
  wait_for 60 listeners_started $((count + 1))
}

repair_account() {
  force_command /bin/sh "$SSHD_DIR/1/login"
}

# Only sessions with root's usual privileges can write the store after this.
deny_writes() {
  local unprivileged=(setpriv '--bounding-set=-dac_override,-fowner' --inh-caps=-all)
  { [ "$EUID" -eq 0 ] && "${unprivileged[@]}" true; } || skip "the test needs root and setpriv"
  chmod -R a-w "$(server_home 1)/locks"
  force_command "${unprivileged[@]}" /bin/sh "$SSHD_DIR/1/login"
}

# The variable lets the teardown find the relay.
add_relay() {
  local folder=$SSHD_DIR/$1
  DEXLOCK_E2E_SERVER=$folder "$BATS_TEST_DIRNAME/../../lib/changing-network" "$folder" "$(<"$folder/port")" 3>&- 4>&- &
  disown
  wait_for 60 test -s "$folder/relay_port"
  sed -i "s/Port $(<"$folder/port")\$/Port $(<"$folder/relay_port")/" "$SSHD_DIR/ssh_config"
}

# network outage|change SERVER [LOGIN_SECONDS]
network() {
  echo "${3:-0}" >"$SSHD_DIR/$2/$1"
  wait_for 60 test ! -e "$SSHD_DIR/$2/$1"
}

# The next COUNT logins print a line, stall for longer than a quick error may take, and lose their connections.
cut_slow_logins() {
  : >cuts
  cat >cut_login <<END
[ "\$(wc -l <'$PWD/cuts')" -ge $1 ] && exec /bin/sh '$SSHD_DIR/1/login'
echo | tee -a '$PWD/cuts'
sleep 2.5
kill -KILL \$PPID
END
  force_command /bin/sh "$PWD/cut_login"
}

# bats test_tags=timed
@test "a single try survives a slow login whose connection is cut" {
  for idle in 0 60; do
    cut_slow_logins 1
    DEXLOCK_KEEPER_IDLE=$idle within 60 dex-lock run --try job -- true
    [ -s cuts ]
  done
}

# bats test_tags=timed
@test "a single try gives up if its second login is cut too" {
  cut_slow_logins 9
  run ! within 60 dex-lock run --try job -- true
  [[ $output == *"too few lock servers"* ]]
  [ "$(wc -l <cuts)" -eq 2 ]
}

# bats test_tags=timed
@test "the first job after the repair of an account works" {
  force_command /usr/sbin/nologin
  run ! within 60 dex-lock run --try job -- true
  [[ $output == *"real shell"* ]]
  repair_account
  within 60 dex-lock run --try job -- true
}

# bats test_tags=timed
@test "a login that has finished after its job does not hide the repair of an account" {
  needs_linux "process descriptors"
  force_command /usr/sbin/nologin
  kill -STOP "$(<"$SSHD_DIR/1/listener")"
  run -124 within 60 dex-lock run --wait 2 job -- true
  kill -CONT "$(<"$SSHD_DIR/1/listener")"
  wait_for 60 has_logins 1
  wait_for 60 has_kept_sessions 0
  repair_account
  within 60 dex-lock run --try job -- true
}

# bats test_tags=timed
@test "a login that brings no greeting does not affect the holders or the next job" {
  echo 'echo >>sessions; [ ! -e broken ] || exit 1' | server_profile 1
  start_holders 1
  touch "$(server_home 1)/broken"
  SSH_AUTH_SOCK=$PWD/agent run ! within 60 dex-lock run --try job -- true
  rm "$(server_home 1)"/{broken,sessions}
  SSH_AUTH_SOCK=$PWD/agent within 60 dex-lock run --try job -- true
  job
  holders_succeed
  [ "$(wc -l <"$(server_home 1)/sessions")" -eq 1 ] # The holder has not reconnected.
}

# bats test_tags=timed
@test "a store that cannot be written retires the session" {
  deny_writes
  dex-lock show x
  run -125 within 60 dex-lock run --try job -- true
  [[ $output == *"cannot write its store"* ]]
  wait_for 20 has_kept_sessions 0
  repair_account
  within 60 dex-lock run --try job -- true
}

# bats test_tags=timed
@test "a session that a reader has left does not hide a new permission to write" {
  deny_writes
  dex-lock show x
  has_kept_sessions 1
  repair_account
  within 60 dex-lock run --try job -- true
}

# bats test_tags=timed
@test "a job with a short wait gets past a dead session, and later jobs leave it" {
  add_relay 1
  within 60 dex-lock run --timeout 3600 job -- true
  has_kept_sessions 1
  network change 1
  within 60 dex-lock run --wait 2 job -- true
  wait_for 20 has_kept_sessions 0
  job
  job
  has_logins 3
}

call_has_logged_in() {
  get-lock x 600 0 20 3>&- && [ "$(logins)" -gt 0 ]
}

@test "a get-lock loop connects to a server even if each call ends before its login can start" {
  SSHD_REMOTE_PATH=three write_conf "$DEXLOCK_CONF" s1 s2 s3
  DEXLOCK_KEEPER_IDLE=0 init-lock --new-group x
  BEFORE=$((BEFORE + $(logins)))
  touch marker # The login would run in another directory.
  echo 'Match originalhost s1 exec "test -e marker || sleep 30"' >>"$SSHD_DIR/ssh_config"
  wait_for 60 call_has_logged_in
}

# The first login times out after 10 s. The second one has a longer limit, and is still open when the outage ends.
# bats test_tags=timed
@test "run --try works immediately after an outage behind a jump host" {
  add_relay 1
  printf 'Host s1\n  ProxyJump s2\n' >>"$SSHD_DIR/ssh_config"
  network outage 1
  run -124 within 60 dex-lock run --wait 13 job -- true
  network change 1
  within 60 dex-lock run --try job -- true
}

# bats test_tags=long,timed
@test "many services keep their locks through a silent network change with slow logins" {
  local n services=${TEST_SERVICES:-40}
  for n in 1 2 3; do add_relay "$n"; done
  SSHD_REMOTE_PATH=three write_conf "$DEXLOCK_CONF" s1 s2 s3
  init-lock x
  for n in $(seq "$services"); do
    # systemd sets these two variables for the main process of a service.
    INVOCATION_ID=$n sh -c 'SYSTEMD_EXEC_PID=$$ exec "$@"' - \
      dex-lock run "service$n" -- sh -c ": >running$n; until [ -e end ]; do sleep 2; done" 2>>errors 3>&- &
    HOLDERS+=($!)
    wait_for 120 test -e "running$n"
  done
  for n in 1 2 3; do network change "$n" 3; done
  sleep 35 # This is longer than the default lease.
  touch end
  cat errors
  for n in "${HOLDERS[@]}"; do wait "$n"; done
}
