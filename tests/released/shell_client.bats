# The shell client of 0.8.0, and the files that those of 0.4.0 to 0.8.0 left on a client, a gateway and a native server.
#
# In each sample, the owner "script" holds the lock "first" through s2. Its hold on "moved" has been transferred from s2
# to s1. In the first sample, the lock "handed" has been handed over to a job, so its record lists boot IDs. In the
# second, the owner has released "done", and has been granted "unanswered" without a reply. In the third, it has raised
# the stop timeout of "raised" from 10 to 30 seconds.
bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/served.bash
load ../lib/shell_client.bash

setup() {
  place_setup
}

use_sample() { # NUMBER
  tar -xzf "$BATS_TEST_DIRNAME/shell-client-$1.tar.gz" --no-same-owner
  SAMPLE=$PLACE/shell-client-$1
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
  [ ! -e "$base/released" ] || sed -i "s/^web1@/$(uname -n)@/" "$base/released"
  for file in "$base"/web1@*; do
    [ "$(uname -n)" = web1 ] || mv "$file" "$base/$(uname -n)@${file##*@}"
  done
}

check_upgraded_holds() {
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

# The gateways then answer every request with the file "reply".
replay_replies() {
  write_script replay <<<'[ "$1" = -V ] || cat "$PLACE/reply"'
  CLIENT_ENV+=(DEXLOCK_SSH=replay)
}

@test "the client of 0.8.0 acquires, transfers and releases through today's gateways" {
  use_sample 5
  # shellcheck disable=SC2034  # The function client uses this.
  SHELL_CLIENT=$SAMPLE/bin
  client init-lock x
  check_transfer touch "$GATEWAYS/s2/down"
}

@test "holds of 0.8.0 continue after the client and its gateways are upgraded" {
  use_sample 5
  check_upgraded_holds
}

@test "holds of 0.7.0 continue after the client and its gateways are upgraded" {
  use_sample 4
  check_upgraded_holds
}

@test "holds of 0.4.0 continue after the client and its gateways are upgraded" {
  use_sample 1
  check_upgraded_holds
}

@test "holds, releases and unanswered requests of 0.5.0 are known after the upgrade" {
  use_sample 2
  check_upgraded_holds
  get-lock --owner rival "done"
  run -0 client release-lock "done"
  [ -z "$output" ]
  run -1 get-lock --owner rival unanswered
  release-lock --owner rival unanswered
  client release-lock unanswered
  get-lock --owner rival unanswered
}

@test "holds of 0.6.0 continue after the upgrade, and keep a raised stop timeout" {
  use_sample 3
  check_upgraded_holds
  has_times raised 86400 30
  # This reply lacks the stop timeout, so the client can only take it from its own state.
  replay_replies
  grep -v '^dex-lock-stop ' "$SAMPLE/replies/held" >reply
  run -1 client get-lock raised 86400 60
  [[ $output == *'TIMEOUT and TIMEOUT2 remain 86400 s and 30 s'* ]]
}

# The format of the replies did not change between these recordings and 0.8.0.
@test "the client understands the replies of a released gateway" {
  use_sample 3
  replay_replies
  cp "$SAMPLE/replies/warning" reply
  run -1 client get-lock dead
  [[ $output == *'held by root@web1 pid 12445 gen.sh, token 1'*'the holder has stopped renewing it'* ]]
  cp "$SAMPLE/replies/held" reply
  [ "$(client get-lock --print-token raised 86400 60)" = 1 ]
  # The reply has a shorter stop timeout than the client has requested.
  run -1 client get-lock raised 86400 60
  [[ $output == *'TIMEOUT and TIMEOUT2 remain 86400 s and 30 s'* ]]
  cp "$SAMPLE/replies/unraised" reply
  run -1 client get-lock raised 86400 60
  [[ $output == 'get-lock: cannot raise TIMEOUT and TIMEOUT2 from 1 d and 30 s to 1 d and 1 min'* ]]
}

@test "a lock that was handed over keeps its holder and its token" {
  use_sample 1
  dex-lock list | grep -Eq '^handed +(held|lapsed) +2 .*root@web1' # Its holder stopped renewing long ago.
  run -1 get-lock --owner rival handed
}

# The sample has three stores, and the state of the owner "script", which holds "held" and has released "db/main".
check_direct_sample() { # NUMBER HOLDER
  local server
  tar -xzf "$BATS_TEST_DIRNAME/direct-$1.tar.gz" --no-same-owner
  SAMPLE=$PLACE/direct-$1
  for server in s1 s2 s3; do
    mkdir "$server"
    mv "$SAMPLE/$server" "$server/.dex-lock"
  done
  configured s1 s2 s3
  direct_gateways
  echo none >"$CLIENT/conf/gateways"
  CLIENT_ENV+=("LOCAL_SERVERS=$PLACE" "DEXLOCK_SSH=$BATS_TEST_DIRNAME/../lib/local-server")
  # This call has no saved state, so it reads everything from the stores.
  run -1 client get-lock --verbose --owner rival held 600 0 60
  [[ $output == *"held by root@web1 $2, token 2"* ]]
  mv "$CLIENT/saved-state" state-of-rival
  restore_client_state
  [ "$(get held)" = 2 ]
  [ "$(get db/main)" = 4 ]
  client release-lock held
  [ "$(client get-lock --print-token --owner rival held 600 0 60)" = 3 ]
}

@test "the stores and the hold of the direct mode of 0.6.0 continue after the upgrade" {
  check_direct_sample 1 'pid 15221 gen.sh'
}

@test "the stores and the hold of the direct mode of 0.7.0 continue after the upgrade" {
  check_direct_sample 2 'pid 4543 bash'
}

@test "the stores and the hold of the direct mode of 0.8.0 continue after the upgrade" {
  check_direct_sample 3 'pid 21831 bash'
}
