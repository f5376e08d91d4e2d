# Damage on one native server must be reported, and must not reach the other servers.
bats_require_minimum_version 1.5.0

setup() {
  load ../lib/place.bash
  place_setup
  three_sockets
}

teardown() {
  place_teardown
}

# stop_server NAME SIGNAL
stop_server() {
  kill "-$2" "${PID[$1]}"
  status_of "$1" >/dev/null
}

# Server a must take part in every change while server c is down.
store_value_on_a_and_b() {
  init-lock
  stop_server c TERM
  dex-lock run import -- dex-lock value import --set offset-1000
}

@test "doctor finds a changed byte, and the healthy servers decide" {
  store_value_on_a_and_b
  stop_server a TERM
  LC_ALL=C sed -i 's/offset-1000/offset-9000/g' "$PLACE/store-a/records/data.mdb"
  serve a --listen "unix:$PLACE/a.sock"
  serve c --listen "unix:$PLACE/c.sock"
  run -1 dex-lock doctor --clock-time 0 --patience "$PATIENCE"
  grep -q '^fail *locks .*a\.sock.*import.*damaged' <<<"$output"
  run ! lock-server-init "$PLACE/store-a"
  dex-lock run import -- true
  stop_server a TERM
  [ "$(dex-lock value import)" = offset-1000 ]
}

@test "a killed server does not start with an emptied log" {
  store_value_on_a_and_b
  stop_server a KILL
  : >"$PLACE/store-a/log"
  run ! within "$PATIENCE" dex-lock serve --store "$PLACE/store-a" --listen "unix:$PLACE/a.sock"
  [[ $output == *"store-a/log is damaged"*"replace this lock server"* ]]
}
