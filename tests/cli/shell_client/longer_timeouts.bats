# get-lock with longer times than those of its hold, and the first call after a crash, in both clients.
bats_require_minimum_version 1.5.0
load ../../lib/place.bash
load ../../lib/served.bash
load ../../lib/shell_client.bash

setup() {
  place_setup
  tcp_server first
  direct_gateways
}

teardown() {
  place_teardown
}

@test "both clients raise each time separately, and keep their token and their entry in the history" {
  check_longer_times
}

@test "a transfer to another gateway raises the times too" {
  client get-lock x 100
  touch "$GATEWAYS/s1/down"
  client get-lock x 200 30
  has_times x 200 30
}

@test "a renewal through an old gateway is refused, and the hold continues" {
  token=$(client get-lock --print-token x 100 10)
  touch "$GATEWAYS"/s{1,2}/old
  for times in '100 10' '200 20'; do
    # shellcheck disable=SC2086  # These are two arguments.
    run -1 client get-lock --print-token x $times
    [[ ${lines[0]} == *'TIMEOUT and TIMEOUT2 remain 100 s and 10 s' ]]
    [[ ${lines[1]} == '  the gateway s1 is older than 0.8.0; upgrade dex-lock there'* ]]
  done
  rm "$GATEWAYS"/s{1,2}/old
  [ "$(client get-lock --print-token x 200 20)" = "$token" ]
  has_times x 200 20
}

@test "the first call after a crash takes over on the same host or gateway, and says why not elsewhere" {
  for name in same other; do
    client get-lock --owner crashed "shell-$name" 5
    get-lock --owner crashed "full-$name" 2
  done
  client get-lock --owner crashed shell-same 5
  # No call may look at these locks meanwhile, so another lock shows when their leases have expired.
  get-lock --owner crashed clock 6
  DEXLOCK_STATE=$PLACE/third within "$PATIENCE" dex-lock run clock -- true
  get-lock --owner next full-same
  client get-lock --owner next shell-same
  DEXLOCK_STATE=$PLACE/second run -1 get-lock --owner next full-other
  [[ $output == *'the holder has stopped renewing it'*'dex-lock run --try'* ]]
  touch "$GATEWAYS/s1/down"
  run -1 client get-lock --owner next shell-other
  [[ ${lines[1]} == '  the holder has stopped renewing it'* ]]
}
