# shellcheck shell=bash
# The reader has unpacked the release file. Gateways and SSH servers are local processes that stand in for ssh.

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

# The client prefers the gateway that it used last, and init-lock has checked them in order.
before_when_a_gateway_fails() {
  touch "$GATEWAYS/locks@gw2/down"
}

# This is another client.
before_without_a_gateway() {
  mkdir -p "$LOCAL_SERVERS"/locks@host{1,2,3}
  export DEXLOCK_SSH=$TOP/tests/lib/local-server DEXLOCK_STATE=$PLACE/direct
}
