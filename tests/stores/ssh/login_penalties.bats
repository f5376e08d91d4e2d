# OpenSSH 9.8 and later bans addresses whose logins are refused or dropped. These tests count such logins in the log of
# sshd. Those that check for a ban need a current OpenSSH, which `packaging/conda-tools openssh openssh` installs.
bats_require_minimum_version 1.5.0
load ../../lib/missing.bash

setup() {
  load ../../lib/ssh_locks.bash
  use_current_openssh
  locks_setup
  init-lock x
  LOG=$SSHD_DIR/3/log
}

teardown() {
  locks_teardown
}

# Restarts s3 with a list of keys that lacks the client's.
revoke_key() {
  sshd_stop 3
  sed -i "s|^AuthorizedKeysFile .*|AuthorizedKeysFile $SSHD_DIR/3/keys|" "$SSHD_DIR/3/sshd_config"
  : >"$SSHD_DIR/3/keys"
  sshd_start 3
  REVOKED_AT=$SECONDS
}

logged() {
  grep -c "$1" "$LOG" || true
}

logged_at_least() {
  [ "$(logged "$2")" -ge "$1" ]
}

# Two refusals may come in a row. After that, each one follows a pause of at least 10 s.
refusals_are_few() {
  wait_for 180 logins_are_over
  [ "$(logged 'Failed publickey')" -ge 1 ]
  [ "$(logged 'Failed publickey')" -le $((2 + (SECONDS - REVOKED_AT) / 10)) ]
}

logins_are_over() {
  ! pgrep -f -- "-F $SSHD_DIR/ssh_config .* s3 " >/dev/null && [ -z "$(find "$DEXLOCK_STATE" -path '*/ssh/*' -type f \
    ! -exec flock --nonblock {} true \; -print)" ]
}

# Runs COMMAND while s3 hangs, so that its login to s3 is still under way when it exits.
with_slow_login() {
  kill -STOP "$(<"$SSHD_DIR/3/listener")"
  within 60 "$@"
  kill -CONT "$(<"$SSHD_DIR/3/listener")"
  wait_for 180 logins_are_over
}

@test "a job does not repeat a refused login" {
  revoke_key
  within 60 dex-lock run x -- sh -c 'until grep -q "Failed publickey" "$1"; do sleep 0.1; done; sleep 2' - "$LOG"
  refusals_are_few
}

@test "two names for one server share a budget" {
  revoke_key
  write_conf "$DEXLOCK_CONF" s3
  sed -n '/^Host s3$/,/^Host /{/^Host /!p}' "$SSHD_DIR/ssh_config" | sed '1i Host other' >"$SSHD_DIR/other"
  cat "$SSHD_DIR/ssh_config" >>"$SSHD_DIR/other"
  mv "$SSHD_DIR/other" "$SSHD_DIR/ssh_config"
  export DEXLOCK_KEEPER_IDLE=1
  for server in s3 s3 other other; do
    DEXLOCK_SERVERS=$server run ! within 60 dex-lock run --try x -- true
  done
  [ "$(logged 'Failed publickey')" -le $((3 + (SECONDS - REVOKED_AT) / 5)) ]
  [ "$(find "$DEXLOCK_STATE" -name '*.alias' -printf '%l\n' | uniq -c | awk '{ print $1 }')" = 2 ]
}

@test "later commands know of a refused login, and say why they do not try" {
  revoke_key
  write_conf "$DEXLOCK_CONF" s3
  for _ in 1 2 3 4; do
    run -78 within 60 init-lock x
  done
  [[ $output == *"s3: it refused the login"*"s between attempts, so that sshd does not ban this host"* ]]
  refusals_are_few
}

@test "a key that is added after one refusal works immediately" {
  revoke_key
  run within 60 dex-lock status
  [[ $output == *"refused the login"* ]]
  cp "$SSHD_DIR/client_key.pub" "$SSHD_DIR/3/keys"
  run -0 within 60 dex-lock status
  [[ $output == *"3 of 3 lock servers reachable"* ]]
}

new_key() {
  rm -f "$SSHD_DIR/new_key"
  ssh-keygen -q -t ecdsa -N '' -f "$SSHD_DIR/new_key"
}

status_reports_pause() {
  dex-lock status 2>&1 | grep 'waits [23]0 s between attempts'
}

@test "a new key file ends the pause" {
  revoke_key
  new_key
  echo " -i $SSHD_DIR/new_key" >>"$DEXLOCK_CONF/sshopt"
  wait_for 60 status_reports_pause
  new_key
  cp "$SSHD_DIR/new_key.pub" "$SSHD_DIR/3/keys"
  run -0 within 60 dex-lock status
  [[ $output == *"3 of 3 lock servers reachable"* ]]
}

@test "a wrong key that is rewritten for every command causes no ban" {
  revoke_key
  echo " -i $SSHD_DIR/new_key" >>"$DEXLOCK_CONF/sshopt"
  for _ in $(seq 8); do
    new_key
    run within 60 dex-lock status
  done
  wait_for 180 logins_are_over
  logged_at_least 3 'closed by authenticating user'
  [ "$(logged 'closed by authenticating user')" -le $((3 + (SECONDS - REVOKED_AT + 1) / 5)) ]
}

@test "a refusal does not hold up a caller with other credentials" {
  revoke_key
  for _ in 1 2; do
    run within 60 dex-lock status
  done
  cp "$SSHD_DIR/client_key.pub" "$SSHD_DIR/3/keys"
  SSH_AUTH_SOCK=$BATS_TEST_TMPDIR/agent run -0 within 60 dex-lock status
  [[ $output == *"3 of 3 lock servers reachable"* ]]
}

# The shell client gives a call this little time when about ten seconds of its lease remain.
late_call_reports_short_pause() {
  printf '%s\n' dex-lock-gateway-1 "call $1" 'limit 4' 'name x' 'timeout 30' 'stop_timeout 0' 'step 2' \
    'hold aaaaaaaaaaaaaaaaaaaaaaaa' 'generation 1' 'token 1' 'gateways 1' 'user u' 'host h' 'pid 7' 'command sh' \
    'lock_servers s3' 'remote_path locks' end | dex-lock gateway 2>&1 | tee -a /dev/stderr | grep 'waits 5 s between attempts'
}

@test "a gateway shortens its pause for a holder whose lease is ending" {
  revoke_key
  write_conf "$DEXLOCK_CONF" s3
  for call in renew transfer; do
    wait_for 60 late_call_reports_short_pause "$call"
  done
}

@test "a login finishes after its job has exited, and does nothing on the server" {
  needs_linux "process descriptors"
  local before
  sshd_wait_idle 3
  before=$(logged 'Accepted publickey')
  rm -r "$(server_home 3)/locks"
  with_slow_login dex-lock run x -- true
  wait_for 180 logged_at_least $((before + 1)) 'Accepted publickey'
  [ "$(logged 'Connection \(closed\|reset\).*preauth\|kex_exchange_identification')" = 0 ]
  [ ! -e "$(server_home 3)/locks" ]
}

@test "a login that is refused after its job has exited counts too" {
  needs_linux "process descriptors"
  revoke_key
  for _ in 1 2 3 4; do
    with_slow_login dex-lock run x -- true
  done
  refusals_are_few
}

@test "a login that is refused while the keeper has it counts too" {
  needs_linux "process descriptors"
  revoke_key
  DEXLOCK_KEEPER_IDLE=5 wait_for 60 slow_calls_were_refused 2
  # A command that knew only of its own refusal would pause for 10 s.
  status_reports_pause
}

slow_calls_were_refused() {
  with_slow_login get-lock x 60
  logged_at_least "$1" 'Failed publickey'
}

@test "renewals that are quicker than ssh -G reconnect to a server that has returned" {
  needs_linux "process descriptors"
  export DEXLOCK_KEEPER_IDLE=60
  echo 'Match originalhost s3 exec "sleep 3"' >>"$SSHD_DIR/ssh_config"
  sshd_stop 3
  get-lock x 600 0 20
  sshd_start 3
  wait_for 60 renewal_uses_s3
}

renewal_uses_s3() {
  get-lock --verbose x 600 0 20 2>&1 | grep 's3: files store'
}

# bats test_tags=long
@test "a login that hangs after its job has exited is killed" {
  echo 'exec sleep 1d' | server_profile 3
  within 60 dex-lock run x -- true
  wait_for 180 logins_are_over
}

needs_penalties() {
  "$SSHD_FIXTURE" settings "$SSHD_DIR/3" | grep -qi '^persourcepenalties.*noauth' ||
    skip_missing "OpenSSH 9.8 or later is not installed"
}

is_not_banned() {
  ssh -F "$SSHD_DIR/ssh_config" s3 true
  [ "$(logged 'activating.*penalty\|drop connection')" = 0 ]
}

@test "a server that is paused while jobs run does not ban the host when it resumes" {
  needs_penalties
  kill -STOP "$(<"$SSHD_DIR/3/listener")"
  for _ in $(seq 20); do
    within 60 dex-lock run x -- true
  done
  wait_for 180 logins_are_over
  within 60 dex-lock run x -- true
  kill -CONT "$(<"$SSHD_DIR/3/listener")"
  wait_for 180 logged_at_least 1 'Accepted publickey'
  wait_for 180 logins_are_over
  is_not_banned
}

@test "holders that reconnect together after their key was removed cause no ban" {
  needs_penalties
  local n holders=()
  for n in $(seq 8); do
    dex-lock run "job$n" -- sh -c ': >"$1"; until [ -e "$2" ]; do sleep 0.2; done' - "$BATS_TEST_TMPDIR/"{"$n",end} 3>&- &
    holders+=($!)
    wait_for 60 test -e "$BATS_TEST_TMPDIR/$n"
  done
  sed -i "s|^AuthorizedKeysFile .*|AuthorizedKeysFile $SSHD_DIR/3/keys|" "$SSHD_DIR/3/sshd_config"
  : >"$SSHD_DIR/3/keys"
  kill -HUP "$(<"$SSHD_DIR/3/listener")"
  wait_for 60 logged_at_least 2 'Server listening'
  # shellcheck disable=SC2046
  kill $(sshd_pids 3 | grep -vx "$(<"$SSHD_DIR/3/listener")") || true
  wait_for 60 status_reports_pause
  cp "$SSHD_DIR/client_key.pub" "$SSHD_DIR/3/keys"
  is_not_banned
  touch "$BATS_TEST_TMPDIR/end"
  for n in "${holders[@]}"; do wait "$n"; done
}

@test "a refusal behind a jump host that reports its own login causes a pause" {
  revoke_key
  write_conf "$DEXLOCK_CONF" s3
  printf 'Host s3\n  ProxyJump s1\nHost *\n  LogLevel VERBOSE\n' >>"$SSHD_DIR/ssh_config"
  for _ in $(seq 6); do
    run ! within 60 init-lock x
  done
  [ "$(logged 'Failed publickey')" -le $((3 + (SECONDS - REVOKED_AT + 1) / 5)) ]
}

# Delays each connection to s3 by half a second after sshd has accepted it.
make_far() {
  cat >"$SSHD_DIR/far" <<'END'
exec 3<>"/dev/tcp/127.0.0.1/$1"
sleep 0.5
cat <&3 &
exec cat >&3
END
  printf 'Host s3\n  ProxyCommand bash %s/far %%p\n' "$SSHD_DIR" >>"$SSHD_DIR/ssh_config"
}

# bats test_tags=long
@test "many short jobs with one far server cause no ban" {
  needs_penalties
  make_far
  for _ in $(seq 40); do
    within 60 dex-lock run x -- true
  done
  wait_for 180 logins_are_over
  ssh -F "$SSHD_DIR/ssh_config" s3 true
  [ "$(logged 'penalty')" = 0 ]
}

# bats test_tags=long
@test "many short jobs whose key a far server does not know cause no ban" {
  needs_penalties
  make_far
  revoke_key
  for _ in $(seq 40); do
    on_host new within 60 dex-lock run x -- true
  done
  cp "$SSHD_DIR/client_key.pub" "$SSHD_DIR/3/keys"
  ssh -F "$SSHD_DIR/ssh_config" s3 true
  [ "$(logged 'drop connection')" = 0 ]
}
