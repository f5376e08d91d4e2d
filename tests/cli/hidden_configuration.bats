# One configuration directory hides another. The tests hide the user's with an installation's, which needs no root.
bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
  mkdir -p opt/bin opt/conf
  ln "$DEXLOCK_BIN/dex-lock" opt/bin 2>/dev/null || cp "$DEXLOCK_BIN/dex-lock" opt/bin
  PATH=$PLACE/opt/bin:$PATH
  HIDDEN=$HOME/.config/dex-lock
  REFUSAL="$HIDDEN is ignored because $PLACE/opt/conf comes first"
  echo "dir:$PLACE/real" >"$HIDDEN/lock_servers"
}

teardown() {
  place_teardown
}

hide_with() {
  echo "$*" >opt/conf/lock_servers
}

@test "new requests are refused until one directory is chosen or removed" {
  dex-lock run job -- true
  hide_with "dir:$PLACE/trial"
  run -125 dex-lock run job -- touch ran
  [[ $output == *"$REFUSAL"*"DEXLOCK_CONF=$HIDDEN" && ! -e trial ]]
  dex-lock init-lock
  run -125 dex-lock run --also other job -- touch ran
  [[ $output == *"$REFUSAL, and the two select different locks"* ]]
  run -78 dex-lock get-lock --owner me job
  run -78 dex-lock reserve --as ci job
  mkfifo requests
  beside agent sh -c 'exec dex-lock agent <requests'
  exec {requests}<>requests
  echo '{"id": 1, "do": "acquire", "name": "job"}' >&"$requests"
  eventually grep -q '"refused".*comes first' agent.out
  run -1 dex-lock doctor --clock-time 0
  [[ $output == *"fail  configuration: $REFUSAL"*"ok    majority"* ]]
  [ ! -e ran ]
  [ "$(DEXLOCK_CONF=$HIDDEN dex-lock run job -- printenv DEXLOCK_TOKEN)" = 2 ]
  rm -r opt/conf
  [ "$(dex-lock run job -- printenv DEXLOCK_TOKEN)" = 3 ]
}

@test "holders renew and release, and the repair commands work" {
  hide_with "dir:$PLACE/trial"
  mv "$HIDDEN" away
  dex-lock get-lock --owner me job 600
  dex-lock get-lock --owner dead stuck 600
  dex-lock reserve --as ci staging
  beside holder dex-lock run --timeout 10m nightly -- sh -c 'touch running; until [ -e finish ]; do sleep 0.1; done'
  eventually test -e running
  mv away "$HIDDEN"

  run -0 dex-lock get-lock --owner me --print-token job 600
  [ "$output" = 1 ]
  dex-lock release-lock --owner me job
  run -78 dex-lock get-lock --owner me job 600
  dex-lock reserve --as ci --for 2h staging
  dex-lock unreserve --as ci staging
  touch finish
  [ "$(status_of holder)" = 0 ]
  DEXLOCK_CONF=$PLACE/opt/conf dex-lock freeze job
  for command in 'break stuck --token 1' 'unfreeze job' status; do
    # shellcheck disable=SC2086  # These are several arguments.
    run -0 dex-lock $command
    [[ $output == *"warning: $REFUSAL"* ]]
  done
  for name in job staging nightly; do
    DEXLOCK_CONF=$PLACE/opt/conf dex-lock run --try "$name" -- true
  done
}

@test "freeze, once, check and a schedule do not use the group that may be the wrong one" {
  local command
  dex-lock run job -- true
  hide_with "dir:$PLACE/trial"
  dex-lock init-lock
  for command in 'freeze job' 'once job key' 'once job --reset' 'once job --schedule @daily'; do
    # shellcheck disable=SC2086  # These are several arguments.
    run -78 dex-lock $command
    [[ $output == *"$REFUSAL"* ]]
  done
  run -3 dex-lock check --all
  [[ $output == *"$REFUSAL"* ]]
  run -125 dex-lock run --schedule @daily job -- true
  DEXLOCK_CONF=$PLACE/opt/conf run -0 dex-lock list --json
  [[ $output == *'"locks":[]'* ]]
}

@test "a script keeps the lock that it acquired through the directory that is hidden afterward" {
  dex-lock get-lock --owner me job 600
  hide_with "dir:$PLACE/trial"
  run -0 dex-lock get-lock --owner me --print-token job 600
  [[ $output == 1 && ! -e trial ]]
  dex-lock release-lock --owner me job
  DEXLOCK_CONF=$HIDDEN dex-lock run --try job -- true
}

@test "two spellings of one server are accepted on a new host, and in the first use of the server" {
  serve a --listen "unix:$PLACE/a.sock"
  ln -s a.sock alias.sock
  echo "unix:$PLACE/a.sock" >"$HIDDEN/lock_servers"
  hide_with "unix:$PLACE/alias.sock"
  [ "$(dex-lock run job -- printenv DEXLOCK_TOKEN)" = 1 ]
  run -0 on_new_host dex-lock run job -- printenv DEXLOCK_TOKEN
  [ "$output" = 2 ]
  run -0 on_new_host dex-lock doctor --clock-time 0
  [[ $output != *"is ignored"* ]]
  # The first request has saved the answer, so the hidden address is no longer needed.
  rm alias.sock
  mv a.sock alias.sock
  dex-lock run job -- true
  run -125 on_new_host dex-lock run job -- true
  [[ $output == *"$REFUSAL"*"the servers of $HIDDEN have no locks yet, or do not respond"* ]]
}

@test "two spellings of plain SSH servers are accepted, and another remote_path is not" {
  export DEXLOCK_SSH=$BATS_TEST_DIRNAME/../lib/local-server LOCAL_SERVERS=$PLACE/servers DEXLOCK_KEEPER_IDLE=0
  mkdir servers
  for name in s1 s2 s3; do
    mkdir "servers/$name"
    for alias in "locks@$name" "$name.example" "locks@$name.example"; do ln -s "$name" "servers/$alias"; done
  done
  echo locks@s{1,2,3}.example >"$HIDDEN/lock_servers"
  eventually dex-lock run job -- true
  hide_with locks@s{1,2,3}
  eventually on_new_host dex-lock run job -- true
  echo other >opt/conf/remote_path
  run -125 on_new_host dex-lock run job -- true
  [[ $output == *"$REFUSAL"* && ! -e servers/s1/other ]]
}
