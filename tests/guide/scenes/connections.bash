# Three real SSH servers, one of which has lost the client's key.

finish() {
  [ -z "${keeper-}" ] || kill "$keeper"
  "$FIXTURES/ssh" stop "$PLACE"/host{1..3}
}

system_configuration
for host in host{1..3}; do
  "$FIXTURES/ssh" start "$PLACE/$host" 0 >/dev/null
  "$FIXTURES/ssh" add-host "$PLACE/$host" "$host" "$DEXLOCK_CONF"
done
echo "-F $DEXLOCK_CONF/ssh_config" >"$DEXLOCK_CONF/sshopt"
configured "$(id -un)"@host{1..3}
stands_for locks@host "$(id -un)@host"
# A login can take longer than the default patience.
stands_for 'dex-lock status' "dex-lock status --patience $PATIENCE"
eventually init-lock
: >"$PLACE/host3/authorized_keys"

before_connection_reuse_2() {
  unset DEXLOCK_KEEPER_IDLE
  eventually compgen -G "$DEXLOCK_STATE/state/keeper-*" >/dev/null
}
