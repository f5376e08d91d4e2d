# The shell client with real SSH clients and gateways.
bats_require_minimum_version 1.5.0
load ../../lib/place.bash
load ../../lib/served.bash
load ../../lib/sshd.bash
load ../../lib/shell_client.bash

setup() {
  place_setup
  tcp_server first
  sshd_setup 2
  ssh_gateways
}

teardown() {
  rm -f "$PLACE/bin/date" # bats reads the time too.
  hash -r
  [ -z "${stopped-}" ] || kill -KILL "${stopped[@]}" || true
  sshd_teardown
  place_teardown
  [ -z "${short_state-}" ] || rm -rf "$short_state"
}

# Leaves the client nothing but these programs.
only_tools() { # MULTI-CALL-PROGRAM "ITS TOOLS" OTHER-PROGRAM...
  CLIENT_PATH=$PLACE/tools
  mkdir "$CLIENT_PATH"
  python3 -S -c 'import os, sys
for tool in sys.argv[2].split(): os.symlink(sys.argv[1], "tools/" + tool)' "$(command -v "$1")" "$2"
  for tool in "${@:3}"; do ln -s "$(command -v "$tool")" "$CLIENT_PATH"; done
}

share_connections() {
  short_state=$(mktemp -d /tmp/sh.XXXXXX)
  CLIENT_ENV+=("DEXLOCK_STATE=$short_state")
}

has_waiter() {
  dex-lock show --json x | grep -q '"waiters": *\[ *{'
}

@test "a host with only BusyBox and Dropbear holds a lock against a waiter while its gateway is killed" {
  only_tools busybox "$(busybox --list)" dbclient
  dropbearconvert openssh dropbear "$SSHD_DIR/client_key" key
  echo "-y -y -i $PLACE/key" >"$CLIENT/conf/sshopt"
  sed "s/^/$(id -un)@127.0.0.1:/" "$SSHD_DIR"/{1,2}/port >"$CLIENT/conf/gateways"
  first=$(get)
  beside rival dex-lock run x -- printenv DEXLOCK_TOKEN
  eventually has_waiter
  sshd_kill9 1
  second=$(get)
  [ "$second" -gt "$first" ]
  [ "$(get)" -eq "$second" ]
  [ ! -s rival.out ]
  client release-lock x
  [ "$(status_of rival)" -eq 0 ]
  [ "$(<rival.out)" -gt "$second" ]
}

# bats test_tags=long
@test "a host with only Toybox and OpenSSH logs in once to each gateway" {
  only_tools toybox "$(toybox)" mksh ssh
  share_connections
  CLIENT_SHELL=mksh check_transfer sshd_kill9 1
  [ "$(cat "$SSHD_DIR"/{1,2}/log | grep -c '^Accepted publickey')" -eq 2 ]
}

@test "a holder leaves a shared connection that hangs" {
  share_connections
  echo s1 >"$CLIENT/conf/gateways"
  get warm-up
  name=x
  acquire() { token=$(client get-lock --print-token "$name" 600); }
  eventually acquire
  echo s2 >>"$CLIENT/conf/gateways"
  sshd_pause 1
  [ "$(client get-lock --print-token "$name" 600)" -gt "$token" ]
}

@test "a dead shared connection to the only gateway costs neither an acquisition, a renewal nor a release" {
  share_connections
  echo s1 >"$CLIENT/conf/gateways"
  get warm-up
  for command in get-lock get-lock release-lock; do
    logins=$(grep -c '^Accepted publickey' "$SSHD_DIR/1/log")
    mapfile -t stopped < <(sshd_pids 1 | grep -vx "$(<"$SSHD_DIR/1/listener")")
    kill -STOP "${stopped[@]}" || true # The last session may have exited meanwhile.
    client "$command" x 600
    [ "$(grep -c '^Accepted publickey' "$SSHD_DIR/1/log")" -gt "$logins" ]
  done
  is_free
}

# sshd keeps the state of an account for the life of a connection. The profile imitates that.
@test "a shared connection does not hide the repair of an account" {
  share_connections
  echo s1 >"$CLIENT/conf/gateways"
  echo 'echo "$SSH_CONNECTION" >>broken; exit 1' >>"$SSHD_DIR/1/profile"
  run -1 client get-lock x 600
  sed -i '$c ! grep -qFx "$SSH_CONNECTION" broken || exit 1' "$SSHD_DIR/1/profile"
  client get-lock x 600
}

@test "a shared connection does not outlive a changed alias, proxy or jump host" {
  share_connections
  echo s1 >"$CLIENT/conf/gateways"
  echo "-F $PLACE/config" >"$CLIENT/conf/sshopt"
  sed -i 's/^s[0-9]/*/' "$SSHD_DIR/known_hosts"
  for route in Port 'ProxyCommand busybox nc 127.0.0.1' $'ProxyJump s2\nHost s2\nPort'; do
    logins=$(grep -c '^Accepted publickey' "$SSHD_DIR/2/log" || true)
    for server in 1 2; do
      printf 'Host s1\n%s %s\n' "$route" "$(<"$SSHD_DIR/$server/port")" | cat - "$SSHD_DIR/ssh_config" >config
      get "lock$((locks += 1))"
    done
    [ "$(grep -c '^Accepted publickey' "$SSHD_DIR/2/log")" -gt "$logins" ] || { echo "reused: $route" && false; }
  done
}

# use_one_server gateway|direct makes s1 record the connection of each request.
use_one_server() {
  share_connections
  echo s1 >"$CLIENT/conf/gateways"
  if [ "$1" = direct ]; then echo none >"$CLIENT/conf/gateways" && echo "$(id -un)@s1" >"$CLIENT/conf/lock_servers"; fi
  echo "echo; [ \"\$SSH_ORIGINAL_COMMAND\" = true ] || echo \"\$SSH_CONNECTION\" >$PLACE/used" >>"$SSHD_DIR/1/profile"
}

# uses CONNECTION STATUS COMMAND...
uses() {
  run "-$2" "${@:3}"
  [ "$(<used)" = "$1" ]
}

standby() {
  client get-lock --owner standby x 600 0 60
}

standby_has_left() { # CONNECTION
  ! standby && [ "$(<used)" != "$1" ]
}

check_connection_rule() {
  get x
  old=$(<used)
  shift_clock 30
  uses "$old" 1 standby
  shift_clock 60
  uses "$old" 1 standby
  eventually standby_has_left "$old"
  new=$(<used)
  uses "$new" 0 get y
  # New logins now fail, as during an outage of DNS.
  : >"$SSHD_DIR/client_key.pub"
  uses "$old" 0 get x
  shift_clock 90
  uses "$new" 1 standby
  shift_clock 120
  uses "$old" 0 client release-lock x
  uses "$new" 0 standby
  run -77 get z
  uses "$new" 0 get y
}

@test "only holders and standbys use a gateway's connection after its first minute" {
  use_one_server gateway
  check_connection_rule
}

@test "only holders and standbys use a direct connection after its first minute" {
  use_one_server direct
  check_connection_rule
}

has_one_socket() {
  [ "$(find "$short_state" -type s | wc -l)" -eq 1 ]
}

@test "a hold behind a proxy has a connection of its own, which a later login closes" {
  use_one_server gateway
  echo "-o 'ProxyCommand busybox nc %h %p'" >>"$CLIENT/conf/sshopt"
  get
  old=$(<used)
  uses "$old" 0 get
  uses "$old" 0 client release-lock x
  get
  [ "$(<used)" != "$old" ]
  eventually has_one_socket
}

# If a login exits while it is being closed, ssh falls back to a new login.
@test "closing an old login connects to no other host" {
  use_one_server gateway
  write_script recorded <<<'case $* in *" -O stop "*) ssh -G "$@" >settings.new; mv settings.new settings ;; esac; exec ssh "$@"'
  CLIENT_ENV+=(DEXLOCK_SSH=recorded)
  get x
  client release-lock x
  shift_clock 60
  get y
  eventually test -s settings
  grep -qx 'proxycommand false' settings
}

@test "after a gateway's own error, new requests log in again, and a holder can return to its connection" {
  use_one_server gateway
  echo "! rm $PLACE/full 2>/dev/null || { echo 'dex-lock: cannot write' >&2; exit 74; }" >>"$SSHD_DIR/1/profile"
  get
  old=$(<used)
  touch full
  uses "$old" 74 get y
  get y
  [ "$(<used)" != "$old" ]
  : >"$SSHD_DIR/client_key.pub"
  touch full
  uses "$old" 0 get
}

@test "ssh forwards nothing, and stock settings do not prevent sharing" {
  use_one_server gateway
  printf '%s\n' 'Host *' 'ForwardAgent yes' 'ForwardX11 yes' "LocalForward $PLACE/near $PLACE/far" \
    'KnownHostsCommand /bin/true %H' 'SecurityKeyProvider $SSH_SK_PROVIDER' >>"$SSHD_DIR/ssh_config"
  write_script recorded <<<'case $* in *gateway?) ssh -G "$@" >settings ;; esac; exec ssh "$@"'
  CLIENT_ENV+=(DEXLOCK_SSH=recorded)
  get
  uses "$(<used)" 0 get y
  [ "$(grep -E '^(forwardagent|forwardx11|localforward) ' settings | sort | xargs)" = 'forwardagent no forwardx11 no' ]
}

@test "a process that a login script leaves behind does not delay a call" {
  server_profile 1 <<<"export PATH=$DEXLOCK_BIN:\$PATH DEXLOCK_CONF=$GATEWAYS/s1/conf DEXLOCK_STATE=$GATEWAYS/s1/state
    while [ -d $PLACE ]; do sleep 1; done &"
  began=$SECONDS
  get
  rm "$GATEWAYS/s1/conf/lock_servers"
  echo s1 >"$CLIENT/conf/gateways"
  run -78 get y
  ((SECONDS - began < 90)) # One call would take 180 seconds.
}

@test "the original's loop runs from an unpacked directory, with SSH lock servers as gateways" {
  for directory in conf "$GATEWAYS"/s{1,2}/conf unpacked/conf; do write_conf "$directory" s1 s2; done
  cp -RP "$SHELL_CLIENT" unpacked/bin
  write_script original <<'END'
init-lock mylock 10 0
while ! get-lock mylock 10 0 2; do sleep 2; done
while ! release-lock mylock 10 0; do sleep 2; done
END
  within "$PATIENCE" env -u DEXLOCK_CONF PATH="$PLACE/unpacked/bin:/usr/bin:/bin" bin/original
  [[ $(dex-lock history mylock) == *original* ]]
  write_conf "$CLIENT/conf" s1 s2
  check_transfer rm -r "$GATEWAYS/s1/state"
}

@test "a host without the program is skipped, and a refused key is reported" {
  share_connections
  server_profile 1 <<<'SSH_ORIGINAL_COMMAND=$(echo "$SSH_ORIGINAL_COMMAND" | sed s/dex-lock/missing-program/)'
  run -0 client init-lock
  [[ $output == *"s1: dex-lock 0.8.0 or later is not installed there"* ]]
  echo s1 >"$CLIENT/conf/gateways"
  run -78 get y
  echo s1 s2 >"$CLIENT/conf/gateways"
  get
  echo -oPubkeyAuthentication=no >>"$CLIENT/conf/sshopt"
  run -77 client init-lock
  echo -q >>"$CLIENT/conf/sshopt"
  run -77 client init-lock
  for option in -oUnknown=1 -n -oRemoteCommand=true; do
    echo "-F $SSHD_DIR/ssh_config $option" >"$CLIENT/conf/sshopt"
    run -78 get y
    [[ $output == *sshopt* ]]
  done
}

@test "a key with a forced command holds locks with unusual names, and runs nothing else" {
  sshd_stop 1
  sed -i "/^ForceCommand/d; s|^AuthorizedKeysFile.*|AuthorizedKeysFile $PLACE/keys|
    s|^SetEnv|& DEXLOCK_CONF=$DEXLOCK_CONF DEXLOCK_STATE=$GATEWAYS/s1/state DEXLOCK_KEEPER_IDLE=0|" "$SSHD_DIR/1/sshd_config"
  echo "restrict,command=\"$DEXLOCK_BIN/dex-lock gateway\" $(<"$SSHD_DIR/client_key.pub")" >keys
  sshd_start 1
  echo s1 >"$CLIENT/conf/gateways"
  for name in .a:b@c+d/-e "$(printf %0200d 7)"; do
    token=$(get "$name")
    [[ $(dex-lock show -- "$name") == *"token $token"* ]]
  done
  run -78 ssh -n -F "$SSHD_DIR/ssh_config" s1 touch "$PLACE/made"
  [ ! -e made ]
}
