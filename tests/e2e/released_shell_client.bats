# The shell client of 0.4.0, and the files that it left on a client, a gateway and a native server.
#
# In the sample, the owner "script" holds the lock "first" through s2. Its hold on "moved" has been transferred from s2
# to s1. The lock "handed" has been handed over to a job, so its record lists boot IDs.
bats_require_minimum_version 1.5.0
load ../cli/place.bash
load ../cli/served.bash
load shell_client.bash

setup() {
  place_setup
  tar -xzf "$BATS_TEST_DIRNAME/../released/shell-client-1.tar.gz" --no-same-owner
  SAMPLE=$PLACE/shell-client-1
  mv "$SAMPLE/store" store-first
  tcp_server first
  direct_gateways
}

teardown() {
  place_teardown
}

# Installs the client's state as if this user had just written it on this host.
restore_client_state() {
  local base file boot
  base=$CLIENT/saved-state/dex-lock-sh.$(id -u)
  boot=$(</proc/sys/kernel/random/boot_id)
  mkdir "$CLIENT/saved-state"
  mv "$SAMPLE/client/dex-lock-sh.0" "$base"
  sed -i "s|tcp://.*|$(<conf/lock_servers)|" "$base/groups"
  for file in "$base"/web1@name.script/lock.*; do
    sed -i -E "s| [0-9]{9} | $(($(date +%s) - $(date -ud 2021-01-01 +%s))) |; s|boot=\S+|boot=$boot|; s|/srv/conf|$CLIENT/conf|" "$file"
  done
  [ "$(uname -n)" = web1 ] || mv "$base/web1@name.script" "$base/$(uname -n)@name.script"
}

# shellcheck disable=SC2034  # The function client uses SHELL_CLIENT.
@test "the released client acquires, transfers and releases through today's gateways" {
  SHELL_CLIENT=$SAMPLE/bin
  client init-lock x
  check_transfer touch "$GATEWAYS/s2/down"
}

@test "holds continue after the client and its gateways are upgraded" {
  restore_client_state
  mv "$SAMPLE/gateway" "$GATEWAYS/s2/state"
  [ "$(get first)" -ge 1 ]
  [ "$(get moved)" -gt 2 ]
  for name in first moved; do
    run -1 get-lock --owner rival "$name"
    release-lock --owner rival "$name"
    client release-lock "$name"
    get-lock --owner rival "$name"
  done
}

@test "a lock that was handed over keeps its holder and its token" {
  dex-lock list | grep -q '^handed  *held  *2 .*root@web1'
  run -1 get-lock --owner rival handed
}
