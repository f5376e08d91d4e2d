# The servers that reconfigure --from-minority has given up come back.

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

# Forms a group of three servers, loses the last two, and sets $group.
lose_majority() { # SURVIVOR LOST LOST
  listed conf "$@"
  eventually init-lock
  eventually eval 'dex-lock status | grep -qx "3 of 3 lock servers reachable: a majority"'
  group=$(dex-lock status --json --patience 60 | json 'd["group"]')
  lost "$2"
  lost "$3"
}

recover_to() { # SERVER...
  listed new "$@"
  operator dex-lock reconfigure --yes --from-minority "$group" --longest-timeout 1
}

recover_native() {
  up a b c d e
  lose_majority a b c
  recover_to a d e
}

# Runs a command on a host that has only ever had the new list.
monitor() {
  DEXLOCK_STATE=$PLACE/monitor operator dex-lock "$@"
}

# Each report of a retirement appears once, so this collects the output of all calls.
reports() { # TEXT COMMAND...
  monitor "${@:2}" >>reports 2>&1 || true
  grep -qF -- "$1" reports
}

# A client that lists only this server finds the recovered group only if the server is retired.
redirects() { # SERVER
  listed only "$1"
  [ "$(on_new_host env DEXLOCK_CONF="$PLACE/only" dex-lock list --json | json 'd["epoch"]')" -ge 2048 ]
}

@test "status, doctor and check --warnings on any host report a returned server until it is retired" {
  recover_native
  monitor once backup --schedule @yearly
  up b
  for command in status 'doctor --clock-time 0' 'check --all --warnings'; do
    rm -f reports
    # shellcheck disable=SC2086  # The command has several words.
    eventually reports 'b.sock: this former member has returned with its old locks' $command
    grep "rehearsal.*run dex-lock retire $(address b)" reports
  done
  run ! redirects b
  monitor retire "$(address b)"
  lost b
  up b
  eventually redirects b
  run -0 monitor status --patience 60
  [[ $output != *"former member"* ]]
}

@test "status retires a returned server that its own list names" {
  recover_native
  up b
  listed new a d b
  eventually eval 'monitor status; redirects b'
}

@test "the old list gives no held lock once a client has seen both sides, even without the survivor" {
  recover_native
  operator get-lock --owner holder job 600
  up b c
  beside waiter env DEXLOCK_STATE="$PLACE/web" sh -c 'while :; do dex-lock run other -- sleep 600; done'
  eventually redirects b
  eventually redirects c
  lost a
  run -1 on_new_host get-lock --owner rival job 600
  operator get-lock --owner holder job 600
}

@test "returned SSH servers are retired too" {
  touch ssh
  sshd_setup 3
  lose_majority s1 s2 s3
  recover_to s1
  sshd_start 2
  eventually reports 's2: this former member has returned' status
  monitor retire s2
  eventually redirects s2
}

@test "a lost server that is dead or hangs raises no alarm, and is not waited for" {
  recover_native
  monitor once backup --schedule @yearly
  up c
  kill -STOP "${PID[c]}"
  run -0 monitor status --patience 600
  [[ $output != *problem:* ]]
  run -0 monitor check --all --warnings --patience 60
  run -0 monitor doctor --clock-time 0
  [[ $output == *"ok    group"*"c.sock: this former member cannot be reached from here"* ]]
}

@test "an empty store and another group's store at a lost address stay as they are" {
  recover_native
  rm -r store-b store-c
  up b c
  DEXLOCK_STATE=$PLACE/other DEXLOCK_SERVERS=$(address c) dex-lock run job -- true
  for server in b c; do
    eventually reports "$server.sock: no store at this address grants locks of an earlier epoch" doctor --clock-time 0
  done
  run -0 --separate-stderr on_new_host env DEXLOCK_SERVERS="$(address b)" dex-lock run job -- printenv DEXLOCK_TOKEN
  [ "$output" = 1 ]
  run -0 --separate-stderr on_new_host env DEXLOCK_SERVERS="$(address c)" dex-lock run job -- printenv DEXLOCK_TOKEN
  [ "$output" = 2 ]
}

@test "a returned server that does not confirm its retirement is reported" {
  up a b c
  delaying proxy b enter
  lose_majority a proxy c
  recover_to a
  rm proxy.sock
  delaying proxy b enter
  listed new a proxy c
  eventually reports 'proxy.sock: this former member has returned and may still grant locks' status --patience 1
  grep -F "run dex-lock retire $(address proxy)" reports
}

@test "the lost addresses outlast an interrupted recovery, a later change and prune" {
  up a b c d e
  lose_majority a b c
  delaying slowd d load
  delaying slowe e load
  listed new a slowd slowe
  beside change env DEXLOCK_CONF="$PLACE/new" dex-lock reconfigure --yes --from-minority "$group" --longest-timeout 1
  eventually test -e slowd.sock.delayed -a -e slowe.sock.delayed
  kill -KILL "${PID[change]}"
  touch slowd.sock.resume slowe.sock.resume
  operator dex-lock reconfigure --yes
  [ "$(monitor value dex-lock/lost-servers)" = "$(addresses b c)" ]
  listed new a
  operator dex-lock reconfigure --yes
  operator dex-lock prune --idle 0 --yes
  up b
  eventually reports 'b.sock: this former member has returned' status
}

@test "a second recovery from a lost server is reported, and so is a list that cannot be checked" {
  up a b c
  lose_majority a b c
  recover_to a
  lost a
  up b
  on_new_host env DEXLOCK_SERVERS="$(address b)" dex-lock reconfigure --yes --from "$(addresses a b c)" \
    --from-minority "$group" --longest-timeout 1
  up a
  eventually reports 'b.sock: this former member grants locks too' status
  monitor run dex-lock/lost-servers -- dex-lock value dex-lock/lost-servers --set tpc://b
  eventually reports 'cannot check every former member: tpc://b' status
}

# The call waits at most two seconds for the lost servers.
# bats test_tags=timed
@test "one short call retires the lost servers, although the recovered group is smaller" {
  touch ssh
  sshd_setup 3
  lose_majority s1 s2 s3
  recover_to s1
  sshd_start 2
  server_profile 1 <<<'sleep 0.6'
  server_profile 2 <<<'sleep 0.8'
  on_new_host dex-lock run --wait 60 job -- true
  eventually redirects s2
}

# The call must get the lock within its wait of less than two seconds.
# bats test_tags=timed
@test "a retirement that hangs does not use up a short wait" {
  up a b c
  delaying proxy b enter
  lose_majority a proxy c
  recover_to a
  rm proxy.sock
  delaying proxy b enter
  # The survivor answers last, so that the client already knows that the other server has returned.
  kill -STOP "${PID[a]}"
  beside job env DEXLOCK_STATE="$PLACE/web" dex-lock run --wait 1.9 job -- true
  sleep 0.2
  kill -CONT "${PID[a]}"
  [ "$(status_of job)" = 0 ]
  eventually test -e proxy.sock.delayed
}
