# The shell client with two gateways, s1 and s2. They use the lock servers of $DEXLOCK_CONF.
#
#   direct_gateways        the gateways are local processes; see direct-gateway
#   ssh_gateways           the gateways are the first two servers of sshd_setup
#   client COMMAND...      runs a command of the shell client, with the shell $CLIENT_SHELL and the PATH $CLIENT_PATH
#   get [NAME]             calls its get-lock with limits that no test reaches, and prints the token
#   is_taken, is_free      an ordinary client tries to acquire the lock x
# shellcheck shell=bash disable=SC2154  # bats and the other fixtures set these variables.

SHELL_CLIENT=${BASH_SOURCE[0]%/*}/../../bindings/sh/bin

_client_setup() {
  export GATEWAYS=$BATS_TEST_TMPDIR/gateways DEXLOCK_KEEPER_IDLE=0
  CLIENT=$BATS_TEST_TMPDIR/client
  mkdir -p "$GATEWAYS"/s{1,2} "$CLIENT"
  cp -R "$DEXLOCK_CONF" "$CLIENT/conf"
  cp -R "$DEXLOCK_CONF" "$GATEWAYS/s1/conf"
  cp -R "$DEXLOCK_CONF" "$GATEWAYS/s2/conf"
  echo s1 s2 >"$CLIENT/conf/gateways"
  # This state directory is too long for a socket, so calls share no connection.
  CLIENT_ENV=("DEXLOCK_CONF=$CLIENT/conf" "DEXLOCK_STATE=$CLIENT/saved-state" DEXLOCK_OWNER=script)
}

direct_gateways() {
  _client_setup
  CLIENT_ENV+=("DEXLOCK_SSH=${BASH_SOURCE[0]%/*}/direct-gateway")
}

ssh_gateways() {
  local i
  _client_setup
  echo "-F $SSHD_DIR/ssh_config" >"$CLIENT/conf/sshopt"
  for i in 1 2; do
    server_profile "$i" <<END
export PATH=$DEXLOCK_BIN:\$PATH DEXLOCK_CONF=$GATEWAYS/s$i/conf DEXLOCK_STATE=$GATEWAYS/s$i/state DEXLOCK_KEEPER_IDLE=0
printf 'Welcome to s$i'
END
  done
}

# Starts and configures a native server on TCP. This needs place.bash and served.bash.
tcp_server() { # NAME
  local port
  port=$(free_port)
  serve "$1" --listen "tcp://127.0.0.1:$port"
  configured "tcp://127.0.0.1:$port"
}

client() {
  # shellcheck disable=SC2086  # A shell may have arguments.
  env "${CLIENT_ENV[@]}" PATH="${CLIENT_PATH:-$PATH}" ${CLIENT_SHELL:-sh} "$SHELL_CLIENT/$1" "${@:2}" 3>&- 4>&-
}

get() {
  client get-lock --print-token -- "${1-x}" "${CLIENT_TIMEOUT:-600}" 0 60
}

shift_clock() { # SECONDS
  write_script date <<<"exec /bin/date -d '$1 seconds' \"\$@\""
}

is_taken() {
  run -1 get-lock --owner rival x 300
  release-lock --owner rival x
}

is_free() {
  get-lock --owner rival x 300
  release-lock --owner rival x
}

# check_transfer COMMAND...: a hold continues with a higher token after COMMAND has made its gateway fail.
check_transfer() {
  local first second
  first=$(get x)
  [ "$(get x)" -eq "$first" ]
  "$@"
  second=$(get x)
  [ "$second" -gt "$first" ]
  [ "$(get x)" -eq "$second" ]
  is_taken
  client release-lock x
  is_free
}

has_times() { # NAME TIMEOUT TIMEOUT2
  dex-lock show --json "$1" | tr -d ' \n' | grep -q "\"timeout_ms\":${2}000,\"stop_timeout_ms\":${3}000"
}

check_longer_times() {
  local name token
  for name in env client; do
    token=$("$name" get-lock --owner script --print-token "$name" 100 10)
    [ "$("$name" get-lock --owner script --print-token "$name" 200 5)" = "$token" ]
    has_times "$name" 200 10
    [ "$("$name" get-lock --owner script --print-token "$name" 50 30)" = "$token" ]
    has_times "$name" 200 30
    "$name" release-lock --owner script "$name"
    [ "$(dex-lock history --json "$name" | grep -o '"token"' | wc -l)" -eq 1 ]
  done
}
