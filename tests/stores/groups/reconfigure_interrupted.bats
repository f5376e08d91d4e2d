# A membership change that was interrupted is completed, or is abandoned so that it can never begin.

bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash
load ../../lib/json.bash
load ../../lib/sshd.bash
load ../../lib/members.bash

setup() {
  cluster_setup
  export DEXLOCK_KEEPER_IDLE=0
}

teardown() {
  sshd_teardown
  cluster_teardown
}

# damaged_on_a: a, b and c are the group, and the copy of the lock import on a is damaged
damaged_on_a() {
  up a b c d
  listed conf a b c
  dex-lock run import -- dex-lock value import --set offset-1000
  # This change gives every server a copy of the lock.
  listed new a b c d
  operator dex-lock reconfigure --yes
  listed new a b c
  operator dex-lock reconfigure --yes
  kill "${PID[a]}"
  status_of a
  LC_ALL=C sed -i 's/offset-1000/offset-9000/g' store-a/records/data.mdb
  up a
}

# The next client replaces a loaded copy unless the server has begun to vote with it.
votes_with_frozen_copy() { # SERVER
  grep -qa 'found.*this.*lock.*damaged' "store-$1"/records/* && grep -qaF meta.active "store-$1"/records/*
}

# paused_before_sealing: a change from a, b and c to d, e and f is decided, and its requests to seal are delayed
paused_before_sealing() {
  local name
  up a b c d e f g
  listed conf a b c
  get-lock --owner me job 600
  for name in a b c; do delaying "slow$name" "$name" enter; done
  listed first d e f
  DEXLOCK_CONF=$PLACE/first on_host first beside paused dex-lock reconfigure --yes --from "$(addresses slowa slowb slowc)"
  for name in a b c; do eventually test -e "slow$name.sock.delayed"; done
  kill -STOP "${PID[paused]}"
}

# killed_while_copying: a change from a, b and c to a, b and d has lost its client before b and d got the lock job
killed_while_copying() {
  local name
  up a b c d
  listed conf a b c
  get-lock --owner me job 600
  for name in b d; do delaying "slow$name" "$name" load; done
  listed new a slowb slowd
  beside change env DEXLOCK_CONF="$PLACE/new" dex-lock reconfigure --yes
  eventually test -e slowd.sock.delayed -a -e slowb.sock.delayed
  kill -KILL "${PID[change]}"
  touch slow{b,d}.sock.resume
}

@test "an abandoned change never begins, even when its client resumes and its servers return" {
  paused_before_sealing
  for name in d e f; do mv "$name.sock" "$name.hidden"; done
  listed new a b g
  run -0 operator dex-lock reconfigure --yes
  [[ $output == *"an earlier reconfigure did not finish moving the locks to"*canceled* ]]
  [ "$(epoch new)" = 3 ]
  for name in d e f; do mv "$name.hidden" "$name.sock"; done
  touch slow{a,b,c}.sock.resume
  kill -CONT "${PID[paused]}"
  [ "$(status_of paused)" != 0 ]
  # The servers of the abandoned epoch grant nothing. They lead the client to epoch 3.
  DEXLOCK_CONF=$PLACE/first run -0 --separate-stderr on_host second dex-lock run other -- printenv DEXLOCK_TOKEN
  [ "$output" = $((2 * 2 ** 40 + 1)) ]
  run -1 operator get-lock --owner other job 600
  [ "$(get-lock --owner me --print-token job 600)" = 1 ]
}

@test "the old list cancels a change that has not sealed any server" {
  paused_before_sealing
  listed new a b c
  run -0 operator dex-lock reconfigure --dry-run
  [[ $output == *"that move will be canceled"* ]]
  run -0 operator dex-lock reconfigure --yes
  [[ $output == *"did not finish moving the locks to"*"done: epoch 2"* ]]
  touch slow{a,b,c}.sock.resume
  kill -CONT "${PID[paused]}"
  [ "$(status_of paused)" != 0 ]
  for name in d e f; do lost "$name"; done
  run -0 operator dex-lock reconfigure --yes
  [[ $output == *"nothing to do"* ]]
  run -1 operator get-lock --owner other job 600
  [ "$(get-lock --owner me --print-token job 600)" = 1 ]
}

@test "a decided change is abandoned after one old member was sealed and the new servers were wiped" {
  paused_before_sealing
  touch slowa.sock.resume
  eventually test -d store-a/sealed
  kill -KILL "${PID[paused]}"
  for name in e f; do
    lost "$name"
    rm -r "store-$name"
  done
  up e f
  listed new a d e
  operator dex-lock reconfigure --yes
  run -0 operator dex-lock status
  [[ $output == *"3 of 3 lock servers reachable: a majority"* && $output != *"no vote"* && $output != *"not voting"* ]]
  run -1 operator get-lock --owner other job 600
}

@test "a client completes a killed change although one old server hangs" {
  up a b c d
  listed conf a b c
  get-lock --owner me job 600
  delaying slowd d load
  delaying slowb b load
  listed new a slowb slowd
  beside change env DEXLOCK_CONF="$PLACE/new" dex-lock reconfigure --yes
  eventually test -e slowd.sock.delayed -a -e slowb.sock.delayed
  kill -KILL "${PID[change]}"
  kill -STOP "${PID[c]}"
  touch slow{b,d}.sock.resume
  # Waiting for the hung server to time out would take longer than this.
  dex-lock run --wait 11 other -- true
  run -1 get-lock --owner other job 600
}

@test "a new member that hangs while it is loaded does not delay the others" {
  up a b c d
  listed conf a b c
  get-lock --owner me job 600
  delaying slowd d load
  listed new a b slowd
  beside change env DEXLOCK_CONF="$PLACE/new" dex-lock reconfigure --yes
  eventually test -e slowd.sock.delayed
  dex-lock run other -- true
  runs change
  touch slowd.sock.resume
  [ "$(status_of change)" = 0 ]
  [ ! -s change.err ]
}

@test "a client completes a killed change, even while health checks write to the stores" {
  killed_while_copying
  beside probes sh -c 'while sleep 0.2; do for server; do dex-lock health "$server"; done; done' - "$(address b)" "$(address d)"
  dex-lock run --wait 120 other -- true
  [ "$(epoch new)" = 2 ]
  run -1 get-lock --owner other job 600
}

# Short-lived clients begin to copy the locks, and exit before they have finished. The stores then look busy all the time.
@test "reconfigure completes a killed change although other clients keep starting to copy the locks" {
  killed_while_copying
  beside copiers sh -c 'while touch store-b/records store-d/records; do sleep 0.1; done'
  PATIENCE=120 run -0 operator dex-lock reconfigure --yes
  [[ $output == *"completed an interrupted change of servers (epoch 2, 1 lock)"* ]]
  run -1 get-lock --owner other job 600
}

@test "a lock that is damaged on one server waits for a slow server's copy instead of being frozen" {
  damaged_on_a
  delaying slowc c sealed
  listed new a b slowc
  beside change env DEXLOCK_CONF="$PLACE/new" dex-lock reconfigure --yes
  eventually test -e slowc.sock.delayed
  run -124 operator dex-lock run --wait 4 other -- true
  touch slowc.sock.resume
  [ "$(status_of change)" = 0 ]
  run -1 grep frozen change.out change.err
  [ "$(operator dex-lock value import)" = offset-1000 ]
}

@test "unfreeze reopens a lock that an interrupted change has frozen only on a member that is down" {
  damaged_on_a
  up e
  # Without c, only one copy is readable. The command is killed once a votes with the frozen lock.
  lost c
  for name in b e; do delaying "slow$name" "$name" load; done
  listed new a slowb slowe
  beside change env DEXLOCK_CONF="$PLACE/new" dex-lock reconfigure --yes
  eventually test -e slowb.sock.delayed -a -e slowe.sock.delayed
  eventually votes_with_frozen_copy a
  kill -KILL "${PID[change]}" "${PID[slowb]}" "${PID[slowe]}"
  # A client completes the change with c, so the other members get an open copy.
  up c
  listed new a b e
  operator dex-lock run other -- true
  # The order of the servers must not decide which copy is reported.
  listed new b e a
  run -0 operator dex-lock show --patience 60 import
  [ "${lines[0]}" = "lock import is closed" ]
  listed new a b e
  lost a
  run -0 operator dex-lock show import
  [[ $output != *damaged* ]]
  run -0 operator dex-lock unfreeze import
  [[ $output != *"was not frozen"* ]]
  up a
  lost b
  operator dex-lock run --try import -- true
}

@test "run --try gives up on a change that takes long" {
  up a b c d
  listed conf a b c
  init-lock
  for name in a b d; do delaying "slow$name" "$name" load; done
  listed new slowa slowb slowd
  beside change env DEXLOCK_CONF="$PLACE/new" dex-lock reconfigure --yes
  for name in a b d; do eventually test -e "slow$name.sock.delayed"; done
  kill -STOP "${PID[c]}"
  PATIENCE=60 run -124 operator dex-lock run --try job -- touch ran
  [[ $output == *"a change of the lock servers is in progress"* ]]
  [ ! -e ran ]
}
