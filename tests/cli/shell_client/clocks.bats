# The shell client's clocks. A copy of the client reads its uptime, boot ID and time namespace from files that the test writes.
bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash

setup() {
  local top=$BATS_TEST_DIRNAME/../../..
  place_setup
  mkdir -p s1 tools copy/bindings
  cp -R "$top/bindings/sh" copy/bindings
  ln -s "$top/src" copy/src
  CLIENT=$PLACE/copy/bindings/sh/bin
  sed -i -E "s#/proc/[a-z/]*(uptime|boot_id|timens_offsets)#$PLACE/\1#g; s#read_process 1 #read -r started <$PLACE/init_start #" \
    "$CLIENT/get-lock" "$CLIENT/../lib/direct.sh"
  configured s1
  echo none >conf/gateways
  echo -l locks >conf/sshopt
  export LOCAL_SERVERS=$PLACE DEXLOCK_SSH=$top/tests/lib/local-server
  machine first 0 900000000
}

teardown() {
  cluster_teardown
}

machine() { # BOOT_ID OFFSET UPTIME
  echo "$1" >boot_id
  printf 'monotonic 0 0\nboottime %s 0\n' "$2" >timens_offsets
  echo "$3.00 0.00" >uptime
}

get() { # HOST
  PATH=$PLACE/tools:$PATH DEXLOCK_OWNER=$1 on_host "$1" sh "$CLIENT/get-lock" --print-token x 3600 0 60 3>&- 4>&-
}

is_busy() {
  run -1 get b
  [ -z "$output" ]
}

@test "uptimes are compared only within one boot and one time namespace" {
  get a
  is_busy
  machine second 0 900010000
  is_busy
  machine second 10000 900020000
  is_busy
  machine second 10000 900030000
  [ "$(get b)" = 2 ]
}

@test "an uptime is not used without a boot ID, or if an older client has saved it" {
  get a
  is_busy
  find . -name 'view.*' -exec sed -i 2d {} +
  machine first 0 900010000
  is_busy
  machine '' 0 900020000
  is_busy
  machine '' 0 900030000
  is_busy
}

@test "a container's own uptime is not compared with its machine's" {
  get a
  echo 100 >init_start
  machine first 0 0
  is_busy
  machine first 0 900000000
  is_busy
}

# pause_after TOOL CONDITION lets two hours pass at the end of the first call of that tool for which the condition holds.
pause_after() {
  printf '#!/bin/sh\n[ ! -e paused ] || set -- -d "2 hours" "$@"\n/bin/date "$@"\n' >tools/date
  [ "$1" = date ] || printf '#!/bin/sh\n/bin/%s "$@"\n' "$1" >"tools/$1"
  echo "if $2; then touch paused; echo 900007200.00 0.00 >uptime; fi" >>"tools/$1"
  chmod +x tools/*
}

use_gateway() {
  export GATEWAYS=$PLACE DEXLOCK_SSH=$BATS_TEST_DIRNAME/../../lib/direct-gateway
  one_store
  echo s1 >conf/gateways
  cp -R conf s1
}

# The call prints no token, and the next one starts a new hold.
reports_the_pause() {
  run -1 get a
  [[ $output == 'get-lock: '*'this process was paused'* ]]
  [ "$(get a)" = 2 ]
}

@test "a pause during the cleanup of a direct renewal is not a success" {
  get a
  pause_after rm '[ "$1" = -rf ]'
  reports_the_pause
}

@test "a pause during the cleanup after a gateway's grant is not a success" {
  use_gateway
  pause_after rm '[ "$1" = -rf ]'
  reports_the_pause
}

@test "a pause just after date has read the time is not a success" {
  use_gateway
  pause_after date '[ -d s1/state ]'
  reports_the_pause
}

# slow_date HUNDREDTHS makes each call of date take that long. The first call after the cleanup ends with a pause.
slow_date() {
  printf '#!/bin/sh\n/bin/rm "$@"\n[ "$1" != -rf ] || touch cleaned\n' >tools/rm
  pause_after date '[ -e cleaned ]'
  cat >>tools/date <<END
[ ! -e paused ] || exit 0
ticks=\$((\$(sed 's/ .*//; s/[.]//' uptime) + $1))
printf '%d.%02d 0.00\n' \$((ticks / 100)) \$((ticks % 100)) >uptime
END
}

@test "a pause is not a success if the last check has to run date" {
  use_gateway
  slow_date 100
  reports_the_pause
}

@test "a new second that begins while date runs is not taken for a pause" {
  use_gateway
  slow_date 99
  get a
  [ ! -e paused ]
}

@test "a paused call does not overwrite the state of the owner's next call" {
  pause_after rm '[ "$1" = -rf ]'
  echo "[ ! -e paused ] || ! mkdir again || for _ in lost acquired; do sh $CLIENT/get-lock x 3600 0 60; done" >>tools/rm
  run -1 get a
  [ "$(get a)" = 2 ]
}
