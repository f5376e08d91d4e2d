# doctor fails on new SSH servers whenever the first run would, and errors name the host that is at fault.
bats_require_minimum_version 1.5.0

setup() {
  load ../../lib/ssh_locks.bash
  locks_setup
  write_conf "$DEXLOCK_CONF" s1 s2 s3
}

teardown() {
  locks_teardown
}

homes() {
  find "$(server_home 1)" "$(server_home 2)" "$(server_home 3)" | sort
}

# use_program BODY gives server 1 a dex-lock with this body.
use_program() {
  mkdir "$BATS_TEST_TMPDIR/bin"
  printf '#!/bin/sh\n%s\n' "$1" >"$BATS_TEST_TMPDIR/bin/dex-lock"
  chmod +x "$BATS_TEST_TMPDIR/bin/dex-lock"
  echo "PATH=$BATS_TEST_TMPDIR/bin:\$PATH" | server_profile 1
}

# both_fail TEXT expects this text from doctor, and a failure of the first run.
both_fail() {
  local before
  before=$(homes)
  run -1 within 60 dex-lock doctor --clock-time 0
  [[ $output == *"$1"* ]]
  [ "$(homes)" = "$before" ]
  run ! within 60 dex-lock run --try x -- true
}

use_jump_host() {
  printf 'Host s2\n  ProxyJump gate\n' >>"$SSHD_DIR/ssh_config"
  printf 'Host gate\n  HostName 127.0.0.1\n  Port %s\n  BatchMode yes\n  StrictHostKeyChecking no\n%s\n' \
    "$(<"$SSHD_DIR/1/port")" \
    "  UserKnownHostsFile /dev/null
  IdentitiesOnly yes
  IdentityFile $1" >>"$SSHD_DIR/ssh_config"
  write_conf "$DEXLOCK_CONF" s2
}

@test "doctor passes new servers of both kinds, and leaves nothing behind" {
  local before
  use_program "exec $DEXLOCK_BIN/dex-lock \"\$@\""
  mkdir "$(server_home 2)/locks"
  before=$(homes)
  run -0 within 60 dex-lock doctor --clock-time 0
  [ "$(homes)" = "$before" ]
  within 60 dex-lock run x -- true
}

@test "doctor reports a directory that the server's dex-lock refuses" {
  # shellcheck disable=SC2016
  use_program 'echo "dex-lock 1 error unusable $3: is on a shared file system (nfs); use a directory on a local disk"'
  both_fail "s1: ./locks: is on a shared file system (nfs)"
}

@test "doctor reports a dex-lock that does not start on a server" {
  use_program 'echo "error while loading shared libraries" >&2; exit 127'
  both_fail "s1: its dex-lock cannot create a store: error while loading shared libraries"
}

@test "doctor and run report servers that share a home directory" {
  echo "HOME=$(server_home 1); cd" | server_profile 2
  both_fail "if hosts share a home directory, set remote_path"
  [[ $output == *"if hosts share a home directory, set remote_path"* ]]
}

@test "an account without a shell is not told to install dd" {
  echo 'echo "This account is currently not available."; exit 1' | server_profile 1
  run -1 within 60 dex-lock doctor --clock-time 0
  [[ $output == *"has a real shell, not nologin"* && $output != *"program dd"* ]]
}

@test "a jump host that refuses the login is named instead of the lock server" {
  ssh-keygen -q -t ecdsa -N '' -f "$BATS_TEST_TMPDIR/other_key"
  use_jump_host "$BATS_TEST_TMPDIR/other_key"
  run -125 within 60 dex-lock run x -- true
  [[ $output == *"s2: its jump host refused the login ("*"Permission denied"*"sshopt does not apply to it"* ]]
}

@test "a jump host that is down is named instead of the lock server" {
  use_jump_host "$SSHD_DIR/client_key"
  sshd_stop 1
  run -124 within 60 dex-lock run --try x -- true
  [[ $output == *"s2: the connection to its jump host failed ("*"Connection refused"* ]]
}

@test "reconfigure works although every login takes 12 seconds" {
  local i
  write_conf "$DEXLOCK_CONF" s1
  within 60 dex-lock run x -- true
  write_conf "$DEXLOCK_CONF" s1 s2 s3
  for i in 1 2 3; do echo 'sleep 12' | server_profile "$i"; done
  run -0 within 300 dex-lock reconfigure --yes
  for i in 1 2 3; do server_profile "$i" </dev/null; done
  run -0 within 60 dex-lock status
  [[ $output == *"3 of 3 lock servers reachable"* ]]
}

@test "no variable of a server's login environment reaches the store's script" {
  local victim=$BATS_TEST_TMPDIR/victim name
  mkdir "$victim" && touch "$victim/file"
  grep -ohE '\$\{?[a-z_]+' "$BATS_TEST_DIRNAME"/../../../src/client/backends/ssh/shell/*.sh | tr -d "\${" | sort -u |
    while read -r name; do
      [[ $name == dex_lock_* ]] || echo "export $name='$victim'"
    done | server_profile 1
  run -0 within 60 dex-lock status
  [[ $output == *"3 of 3 lock servers reachable"* ]]
  run -0 within 60 dex-lock doctor --clock-time 0
  within 60 dex-lock run x -- true
  run -0 within 60 dex-lock status
  [[ $output == *"s1: up, voting"* ]]
  [ "$(ls -A "$victim")" = file ]
}
