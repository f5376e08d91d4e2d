# Logins at a real etcd with one member.
bats_require_minimum_version 1.5.0
load ../../lib/missing.bash

setup() {
  local why
  etcd=$BATS_TEST_DIRNAME/../../servers/etcd server=$BATS_TEST_TMPDIR/server
  why=$("$etcd" available) || skip_missing "$why"
  needs_plugin etcd
  export PATH=$DEXLOCK_BIN:$PATH DEXLOCK_CONF=$BATS_TEST_TMPDIR/conf DEXLOCK_STATE=$BATS_TEST_TMPDIR/state
  url=$("$etcd" start "$server" 0 3>&-)
  "$etcd" new-store "$server" locks "$DEXLOCK_CONF"
}

teardown() {
  [ ! -d "$server" ] || "$etcd" stop "$server"
}

logins() {
  curl -sSf --noproxy '*' "$url/metrics" | awk '/^grpc_server_started_total.*"Authenticate"/ { print $2 }'
}

@test "each job logs in once, even if etcd is slow to answer" {
  local before job jobs=()
  dex-lock run first -- true
  before=$(logins)
  "$etcd" hang "$server"
  for job in a b c; do
    dex-lock run --wait 2m "$job" -- true 3>&- &
    jobs+=($!)
  done
  # A client repeats other calls after 1.2 seconds, and opens a second link after 4.5.
  sleep 5
  "$etcd" resume "$server"
  for job in "${jobs[@]}"; do
    wait "$job"
  done
  run -0 logins
  [ "$output" -eq $((before + 3)) ]
}
