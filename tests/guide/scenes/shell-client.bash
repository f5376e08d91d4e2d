# shellcheck shell=bash
# The reader has unpacked the release file. Gateways and SSH servers are local processes that stand in for ssh.

# shellcheck source=repeat.bash
source "$TOP/tests/guide/scenes/repeat.bash"

three_servers
eventually dex-lock run --try warm-up -- true 2>/dev/null
export GATEWAYS=$PLACE/gateways LOCAL_SERVERS=$PLACE/servers DEXLOCK_SSH=$TOP/tests/lib/direct-gateway
for gateway in gw1 gw2; do
  mkdir -p "$GATEWAYS/locks@$gateway"
  cp -R "$DEXLOCK_CONF" "$GATEWAYS/locks@$gateway/conf"
done

"$TOP/packaging/release" --shell-only --output dist >/dev/null
tar -xf dist/dex-lock-sh-*.tar
cd dex-lock-sh-*/ || return
cp "$DEXLOCK_CONF/lock_servers" conf
unset DEXLOCK_CONF

# A grant that is confirmed too late is repeated with the next token, so the scene checks only that the tokens rise.
varies '(?m:^[1-9]$)'

get-lock() {
  local status=0
  command get-lock "$@" >"$PLACE/token" || status=$?
  tee -a "$PLACE/tokens" <"$PLACE/token"
  return "$status"
}

init-lock() {
  repeat_until '^$' command init-lock "$@"
}

bin/init-lock() {
  repeat_until '^$' command bin/init-lock "$@"
}

bin/get-lock() {
  repeat_until '^[1-9]$' command bin/get-lock "$@"
}

# This makes gw2 grant the lock.
before_take_a_lock() {
  touch "$GATEWAYS/locks@gw1/down"
}

before_when_a_gateway_fails() {
  rm "$GATEWAYS/locks@gw1/down"
  touch "$GATEWAYS/locks@gw2/down"
}

# This is another client.
before_without_a_gateway() {
  sort --check --numeric-sort --unique "$PLACE/tokens"
  mkdir -p "$LOCAL_SERVERS"/locks@host{1,2,3}
  export DEXLOCK_SSH=$TOP/tests/lib/local-server DEXLOCK_STATE=$PLACE/direct
}
