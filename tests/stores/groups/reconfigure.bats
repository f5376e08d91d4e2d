# dex-lock reconfigure: lock servers are replaced, added and retired while their locks are in use.
#
# Everybody keeps the old list, in $PLACE/conf; the operator's new one is in $PLACE/new.

bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash
load ../../lib/json.bash
load ../../lib/sshd.bash
load ../../lib/members.bash

setup() {
  cluster_setup
  export DEXLOCK_KEEPER_IDLE=0
  LINE=(--fifo)
  ORDER=(cat)
}

teardown() {
  sshd_teardown
  cluster_teardown
}

# reconfigured NAME...: these are the servers from now on, also one that was too slow the first time
reconfigured() {
  listed new "$@"
  operator dex-lock reconfigure --yes
  eventually complete
}

complete() {
  [[ $(operator dex-lock reconfigure --yes) == *"nothing to do"* ]]
}

# locks: what everybody can see of each of them, but for the time
locks() {
  dex-lock list --json | python3 -c '
import json, sys
for lock in json.load(sys.stdin)["locks"]:
    for holder in lock["holders"]:
        for key in "heartbeat", "heartbeat_age_ms", "unchanged_ms", "silent_ms":
            del holder[key]
    del lock["shown_by"]
    print(lock)'
}

shows() {
  diff <(echo "$1") <(locks)
}

# history: who had the lock job, but for the time
history() {
  dex-lock history --json job | json '[(h["token"], h["who"], h["how"]) for h in d["holds"]]'
}

# in_line NAME: notes its token once it has the lock job, and keeps it until there is a file `enough`
in_line() {
  beside "$1" dex-lock run "${LINE[@]}" job -- sh -c 'echo "$0 $DEXLOCK_TOKEN" >>order
    until [ -e enough ]; do sleep 0.1; done' "$1"
}

# Plain ssh servers do not know who came first.
keeps_no_line() {
  LINE=()
  ORDER=(sort)
}

# in_use: one holds the lock job, two are in line for it; a script renews another; a third one is closed
in_use() {
  dex-lock run job -- true
  dex-lock freeze closed --note 'disk swap'
  in_line first
  eventually test -s order
  in_line second
  eventually grep -q 'waiting: held' second.err
  in_line third
  eventually grep -q 'waiting: held' third.err
  beside script sh -c 'until [ -e enough ]; do get-lock --owner me --print-token script 20; echo "status $?"; sleep 0.1; done'
  eventually renewed 1
}

# renewed NUMBER: the script has been told so many times that it has its lock
renewed() {
  [ "$(grep -c '^status 0$' script.out)" -ge "$1" ]
}

# undisturbed: in_use has gone on as if nothing had been
undisturbed() {
  eventually renewed $(($(grep -c '^status 0$' script.out) + 2))
  run -1 get-lock --owner other closed
  touch enough
  [ "$(status_of first)$(status_of second)$(status_of third)$(status_of script)" = 0000 ]
  [ "$(cut -d' ' -f1 order | "${ORDER[@]}" | xargs)" = 'first second third' ]
  sort -c -n -u -k2 order
  [ "$(sort -u script.out | xargs)" = '1 status 0' ]
}

# replaced A B C D: the locks of A, B and C are in use; C is lost, and D takes its place
replaced() {
  local before was
  listed conf "$1" "$2" "$3"
  in_use
  before=$(locks)
  was=$(history)
  lost "$3"
  run -0 dex-lock status
  [[ $output == *"replace it in lock_servers, then run dex-lock reconfigure"* ]]
  reconfigured "$1" "$2" "$4"
  eventually shows "$before" # The waiters post their tickets again when they have reconnected.
  diff <(echo "$was") <(history)
  lost "$1" # the other two are a majority
  undisturbed
}

@test "a lost server is replaced, and nobody who holds or awaits a lock notices" {
  up a b c d
  replaced a b c d
}

@test "a package stays where it is while the lock servers are replaced" {
  needs_linux "failover"
  up a b c d e
  listed conf a b c
  init-lock
  PACKAGE_TIMEOUT=20 package web
  supervise h1 web
  eventually is running h1 web
  supervise h2 web
  eventually is standby h2 web
  reconfigured a d e
  lost a
  wait_for_renewal web
  dex-lock failover move web --to h2
  eventually is running h2 web
  [ "$(grep -c start journal-web)" -eq 2 ]
  never_two web
}

@test "a server comes back at its address with an empty disk" {
  up a b c
  listed conf a b c
  get-lock --owner me job 600
  lost c
  rm -r store-c
  up c
  run -0 dex-lock status
  [[ $output == *"c.sock: its store is empty"*"run dex-lock reconfigure"* ]]
  reconfigured a b c
  lost b
  [ "$(get-lock --owner me --print-token job 600)" = 1 ]
  run -1 get-lock --owner other job 600
}

@test "servers are added and retired until none of the first ones is left" {
  local token
  up a b c d e
  listed conf a b c
  in_line holder
  eventually test -s order
  reconfigured a b c d e
  reconfigured c d e
  lost a
  # A host that has seen the first servers before, one that has not, and one that knows the new list alone.
  run -1 get-lock --owner other job 600
  run -1 on_host other get-lock job 600
  DEXLOCK_CONF=$PLACE/new run -1 on_host new get-lock job 600
  reconfigured d
  touch enough
  [ "$(status_of holder)" = 0 ]
  token=$(get-lock --owner other --print-token job 600)
  [ "$token" -gt "$(cut -d' ' -f2 order)" ]
}

@test "this user's own store is outgrown: three servers take over its locks" {
  local_locks
  in_use
  up a b c
  DEXLOCK_LOCAL=0 reconfigured a b c
  DEXLOCK_LOCAL=0 run -1 operator get-lock --owner other job
  run -1 get-lock --owner other job
  undisturbed
}

@test "a server moves to another address with its disk" {
  up a b c
  listed conf a b c
  get-lock --owner me job 600
  lost c
  mv store-c store-d
  up d
  reconfigured a b d
  lost a
  [ "$(get-lock --owner me --print-token job 600)" = 1 ]
}

# A call may have its answer before it has heard of all members.
told() {
  run -0 --separate-stderr get-lock --owner me job 600
  [[ $stderr == *"update $PLACE/conf/lock_servers to list: $(<new/lock_servers)" ]]
}

@test "hosts with the old list are told once which file to change to what" {
  up a b c d
  listed conf a b c
  get-lock --owner me job 600
  reconfigured a b d
  eventually told
  [ "${#stderr_lines[@]}" = 1 ]
  run -0 --separate-stderr get-lock --owner me job 600
  [ -z "$stderr" ]
  run -1 --separate-stderr get-lock --owner other job 600
  [ -z "$stderr" ]
  run -0 dex-lock status
  [[ $output == *"update $PLACE/conf/lock_servers to list: $(<new/lock_servers)"* ]]
}

# The journal is that of a storage which all holders write to.
worker() {
  beside "$1" sh -c 'until [ -e enough ]; do
    dex-lock run job -- sh -c "echo start \$DEXLOCK_TOKEN >>journal; echo stop \$DEXLOCK_TOKEN >>journal"
  done'
}

keeps() {
  [ "$(within 60 get-lock --owner me --print-token mine 600)" = 1 ]
}

@test "a change that is killed at any moment is completed by whoever calls next, or has not begun" {
  local lists=("a b e" "c d e" "a b c d e" "b" "a c e") round delay
  up a b c d e
  listed conf a b c
  get-lock --owner me mine 600
  worker old
  listed new a b c
  DEXLOCK_CONF=$PLACE/new worker new
  # From the second epoch on, any member directs a client to the others, whichever list it has.
  reconfigured a b d
  for round in {0..14}; do
    # shellcheck disable=SC2086  # words
    listed new ${lists[round / 3]}
    delay=$((RANDOM % 300 + 10))
    operator timeout -s KILL "$(printf 0.%03d "$delay")" dex-lock reconfigure --yes >>killed 2>&1 || true
    if ((round % 2)); then eventually keeps; else DEXLOCK_CONF=$PLACE/new eventually keeps; fi
    run -1 get-lock --owner other mine 600
  done
  reconfigured a d e
  touch enough
  [ "$(status_of old)$(status_of new)" = 00 ]
  judge journal
}

@test "a server that is killed in the middle of a change is taken in later" {
  local name
  up a b c d e
  listed conf a b c
  get-lock --owner me mine 600
  for name in a d c b; do
    listed new a b d
    [ "$name" != c ] || listed new a c e
    beside change env DEXLOCK_CONF="$PLACE/new" dex-lock reconfigure --yes
    kill -KILL "${PID[$name]}"
    status_of "$name"
    status_of change
    eventually keeps
    up "$name"
    operator dex-lock reconfigure --yes
    run -0 operator dex-lock status
    [[ $output == *"3 of 3 lock servers reachable: a majority" ]]
  done
  run -1 get-lock --owner other mine 600
}

@test "of two operators with different lists one is told that the other was faster" {
  local round
  up a b c d e
  listed conf a b c
  get-lock --owner me mine 600
  for round in 1 2 3; do
    listed other b c e
    DEXLOCK_CONF=$PLACE/other beside other dex-lock reconfigure --yes
    listed new a b d
    DEXLOCK_CONF=$PLACE/new beside new dex-lock reconfigure --yes
    [[ $(status_of other)$(status_of new) =~ ^(0|78)(0|78)$ ]]
    keeps
    run -1 get-lock --owner other mine 600
    reconfigured a b c
  done
}

@test "a lost server that returns with its old disk, or a copy of it, has no vote and is named" {
  up a b c d
  listed conf a b c
  get-lock --owner me job 600
  # A copy of a store that is being written can be torn, and a server refuses that as damage.
  lost b
  cp -R store-b copy-b
  up b
  lost c
  reconfigured a b d
  release-lock --owner me job
  on_host next get-lock --owner next job 600

  up c
  listed late c
  DEXLOCK_CONF=$PLACE/late run ! on_host late get-lock job 600
  run -1 get-lock --owner me job 600

  lost b
  rm -r store-b
  mv copy-b store-b
  up b
  run -0 operator dex-lock status
  [[ $output == *"b.sock: up, not voting"*"run dex-lock reconfigure"*"2 voting: a majority" ]]
  lost d # a alone is no majority, whatever b and c remember
  run -1 get-lock --owner me job 600
  up d
  reconfigured a b d
  lost a
  run -1 get-lock --owner me job 600
  on_host next get-lock --owner next job 600
}

# refused STATUS TEXT [OPTION...]: nothing is changed, and one message says why
refused() {
  local status=$1 text=$2
  shift 2
  run "-$status" --separate-stderr operator dex-lock reconfigure "$@" </dev/null
  [[ $stderr == *"$text"* && $(grep -vc '^  ' <<<"$stderr") -eq 1 ]]
  [ "$(dex-lock status --json | json 'd["epoch"], [s["boot"] for s in d["servers"]]')" = "$BEFORE" ]
}

@test "what cannot be done is refused, and a look changes nothing" {
  up a b c d other
  listed conf a b c
  get-lock --owner me job 600
  BEFORE=$(dex-lock status --json | json 'd["epoch"], [s["boot"] for s in d["servers"]]')
  listed new a b silent
  refused 1 "every server in the new list must be reachable" --yes
  listed new other
  on_host other operator get-lock job 600
  listed new a b other
  refused 78 "belong to different groups" --yes
  echo etcd://127.0.0.1:1 >new/lock_servers
  refused 78 "etcdctl member" --yes
  listed new a b d
  refused 64 "stdin is not a terminal; pass --yes to confirm"
  run -0 --separate-stderr operator dex-lock reconfigure --dry-run
  [[ $output == *"joins "*"d.sock"*"leaves "*"c.sock"* ]]
  run -0 --separate-stderr operator dex-lock reconfigure --dry-run --json
  [ "${#lines[@]}" = 1 ]
  [ "$(json 'd["done"], d["changes"], d["locks"], d["held"]' <<<"$output")" = "(False, True, 1, 1)" ]
  run -78 --separate-stderr env -u DEXLOCK_CONF dex-lock reconfigure --yes
  [[ $stderr == *"no lock servers are configured"* ]]
  lost b
  lost c
  listed new a d
  run -1 --separate-stderr operator dex-lock reconfigure --yes
  [[ $stderr == *"only 1 of the 3 current lock servers are usable (2 needed)"* ]]
  up b c
  run -0 --separate-stderr operator dex-lock reconfigure --yes --json
  [ "${#lines[@]}" = 1 ]
  [ "$(json 'd["done"], d["epoch"], d["locks"]' <<<"$output")" = "(True, 2, 1)" ]
  [ "$(get-lock --owner me --print-token job 600)" = 1 ]
}

@test "directories" {
  replaced d1 d2 d3 d4
}

@test "plain ssh servers" {
  touch ssh
  keeps_no_line
  sshd_setup 4
  replaced s1 s2 s3 s4
}

@test "servers of all kinds" {
  touch ssh
  keeps_no_line
  sshd_setup 2
  up a b
  replaced a s1 b s2
}
