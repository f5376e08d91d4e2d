# Holders that continue through the promotion of a standby, and the announcement of a longer timeout.
bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash
load ../../lib/json.bash
load ../../lib/holders.bash
load ../../lib/postgresql.bash
load ../../lib/shell_client.bash

setup() {
  postgresql_require
  PRIMARY=$BATS_TEST_TMPDIR/primary STANDBY=$BATS_TEST_TMPDIR/standby
  URL=$(postgresql start "$PRIMARY" 0)
  commands_setup "$URL"
}

teardown() {
  [ -z "${PLACE-}" ] || cluster_teardown
  postgresql stop "$BATS_TEST_TMPDIR"/{standby,primary}
}

has_resumed() { # LOCK
  [[ $(postgresql sql "$STANDBY" -c "SELECT value FROM dex_lock WHERE key = 'lock/$1'") == *o=resumed* ]]
}

shown() { # LOCK EXPRESSION
  dex-lock show --json "$1" | json "[$2 for h in d['lock']['holders']]"
}

@test "every kind of holder continues, and other requests get an outage" {
  local standby_url name
  standby_url=$(postgresql standby "$STANDBY" 0 "$PRIMARY")
  configured "${URL%/app},${standby_url#*@}"
  direct_gateways
  start_holder alone --timeout 40 --schedule '0 0 1 1 *' alone
  start_holder reader --timeout 40 --shared reader
  start_holder permit --timeout 40 --permits 1 --of 1 permit
  get-lock --owner me --shared script 200
  CLIENT_TIMEOUT=200 get remote
  postgresql halt "$PRIMARY" fast
  postgresql promote "$STANDBY"

  [ "$(shown script 'h["lapsed"]')" = "[false]" ]
  get-lock --owner me --shared script 200
  get-lock --owner me --shared script 200
  # The client tries to transfer its hold to the other gateway, and then back.
  touch "$GATEWAYS/s1/down"
  { eventually test -s "$GATEWAYS/s1/delayed" && rm "$GATEWAYS/s1/down"; } 3>&- &
  CLIENT_TIMEOUT=200 get remote
  for name in alone reader permit; do eventually has_resumed "$name"; done
  [ "$(shown alone 'h["token"]')" = "[$(<alone.out)]" ]
  run -75 next_token --try --conflict-exit-code 75 alone
  run -124 next_token --conflict-exit-code 75 --waiting-max 0 --shared reader
  [[ $output == *"all locks are blocked for about"* ]]
  run -1 get-lock --owner me unused
  [[ $output == *"all locks are blocked for about"* ]]
  for name in alone reader permit; do end_holder "$name"; done
  dex-lock check alone
  [[ $(dex-lock history alone) != *whoever* ]]
}

# bats test_tags=long
@test "run waits for the announcement of a longer timeout, get-lock adds up its calls, and a library gets an outage" {
  next_token --timeout 10 job
  postgresql sql "$PRIMARY" -c "UPDATE dex_lock SET value = replace(value, ' growing ', ' fixed ') WHERE key = 'root'"
  PYTHONPATH=$BATS_TEST_DIRNAME/../../../bindings/python run -1 python3 -B -c '
import dexlock
dexlock.Lock("job", timeout=20).acquire(blocking=False)'
  [[ $output == *NoMajority*"try again in about"* ]]
  next_token --try --timeout 10 job
  run -1 get-lock --owner me script 20
  [[ $output == *"try again in about"* ]]
  eventually get-lock --owner me script 20

  postgresql sql "$PRIMARY" -c "UPDATE dex_lock SET value = replace(value, ' growing ', ' fixed ') WHERE key = 'root'"
  run -0 next_token --try --timeout 40 job
  [[ $output == *"waiting: "*"this happens only once"* ]]
}
