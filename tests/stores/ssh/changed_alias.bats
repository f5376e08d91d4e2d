# A new request reuses an open connection only for the destination that ssh would choose now.
bats_require_minimum_version 1.5.0

setup() {
  load ../../lib/ssh_locks.bash
  load ../../lib/keepers.bash
  locks_setup
  cd "$BATS_TEST_TMPDIR" || return
  export DEXLOCK_KEEPER_IDLE=60
  echo target >conf/lock_servers
  echo "-F $PWD/config -l $(id -un)" >conf/sshopt
  sed -i 's/^s[0-9]/*/' "$SSHD_DIR/known_hosts"
}

teardown() {
  locks_teardown
}

port() {
  cat "$SSHD_DIR/$1/port"
}

# configure LINE...: whatever these lines do not set is the same as for s1.
configure() {
  printf '%s\n' "$@" 'Host *' >config
  sed '1d; /^Host s2/,$d' "$SSHD_DIR/ssh_config" >>config
}

leave_connections() {
  within 60 dex-lock run job -- true
  get-lock x 600 0 20
}

# The new server does not have the group that this host has used.
both_are_refused() {
  run -125 within 60 dex-lock run job -- true
  [[ $output == *--new-group* ]]
  run -78 get-lock y 600 0 20
}

@test "no kept connection outlives a changed alias" {
  configure
  leave_connections
  configure "Port $(port 2)"
  both_are_refused
}

@test "the destination follows the variables of each command, and not those of the keeper" {
  configure 'Match exec "test -z $FIRST"' "Port $(port 2)"
  FIRST=1 leave_connections
  both_are_refused
}

@test "no new request reuses a connection through a ProxyCommand" {
  configure "ProxyCommand xargs -a $PWD/chosen busybox nc 127.0.0.1"
  port 1 >chosen
  leave_connections
  port 2 >chosen
  both_are_refused
}

@test "no new request reuses a connection through a wrapper in DEXLOCK_SSH" {
  configure
  echo "exec ssh -p \$(cat $PWD/chosen) \"\$@\"" >wrapper
  export DEXLOCK_SSH="sh $PWD/wrapper"
  port 1 >chosen
  leave_connections
  port 2 >chosen
  both_are_refused
}

@test "a changed alias of a jump host needs a new login" {
  local route=('Host target' "ProxyJump first,$(id -un)@127.0.0.1:$(port 2)" 'Host first')
  configure "${route[@]}" "Port $(port 2)"
  leave_connections
  [ -n "$(kept_sessions)" ]
  configure "${route[@]}" "Port $(port 3)"
  get-lock y 600 0 20
  grep -q 'Accepted publickey' "$SSHD_DIR/3/log"
}

@test "a changed entry in /etc/hosts needs a new login" {
  unshare --mount true 2>/dev/null || skip "the test needs a mount namespace"
  local with_hosts=(unshare --mount sh -c 'mount --bind hosts /etc/hosts && exec "$@"' sh)
  configure 'HostName locks.test'
  echo '127.0.0.1 locks.test' >hosts
  "${with_hosts[@]}" get-lock x 600 0 20
  echo '127.0.0.2 locks.test' >hosts
  run -1 "${with_hosts[@]}" get-lock y 600 0 20
  [[ $output == *'Connection refused'* ]]
}

# A client logs in again if a connection is silent for three seconds.
# bats test_tags=timed
@test "asking for the destination costs no login if ssh is Dropbear's client" {
  mkdir bin
  ln -s "$(command -v dbclient)" bin/ssh
  dropbearconvert openssh dropbear "$SSHD_DIR/client_key" key
  echo "-y -y -i $PWD/key" >conf/sshopt
  echo "$(id -un)@127.0.0.1:$(port 1)" >conf/lock_servers
  PATH=$PWD/bin:$PATH
  init-lock x
  local before
  before=$(grep -c 'Accepted publickey' "$SSHD_DIR/1/log")
  get-lock x 600 0 20
  [ "$(grep -c 'Accepted publickey' "$SSHD_DIR/1/log")" -eq $((before + 1)) ]
}
