# What is particular to etcd: its keys, its watches, and a cluster of three members.
bats_require_minimum_version 1.5.0

setup() {
  load ../../lib/etcd.bash
  load ../../lib/json.bash
  etcd_setup
}

teardown() {
  etcd_teardown
}

within() {
  timeout --kill-after=5 "$@"
}

@test "prune deletes every key of a lock, and the key of a reserved lock does not expire" {
  token=$(dex-lock run old -- printenv DEXLOCK_TOKEN)
  [[ $(ctl get --print-value-only /dex-lock/v1/lock/old) == *"n=$token"* ]]
  run -0 dex-lock status
  [[ $output == *"up, voting"*"etcd store in /dex-lock/v1/, sync raft"*"1 of 1 lock servers reachable: a majority"* ]]
  dex-lock reserve reserved --as pipeline
  dex-lock prune --idle 0 --yes
  [ "$(ctl get --prefix --keys-only /dex-lock/v1/ | grep -c /old)" -eq 0 ]
  [[ $(ctl get -w fields /dex-lock/v1/lock/reserved) == *'"Lease" : 0'* ]] # It does not expire.
}

@test "a takeover removes the heartbeats of the dead holder" {
  dex-lock run --no-cgroup --timeout 8 job -- sleep 100 3>&- &
  holder=$!
  eventually 60 eval 'dex-lock list --json job | grep -q "\"heartbeat\": *[1-9]"'
  kill -KILL "$holder"
  on_host other within 100 dex-lock run job -- true
  [ -z "$(ctl get --prefix --keys-only /dex-lock/v1/past/job#beats)" ]
}

@test "doctor tells of each endpoint" {
  get-lock x
  run -0 dex-lock doctor
  [ "$(grep -c '^ok .*endpoint 127.0.0.1:[0-9]*: etcd 3' <<<"$output")" -eq 3 ]
  kill -KILL "${pids[2]}"
  run dex-lock doctor
  [[ $output == *"warn  server "*"endpoint 127.0.0.1:${ports[1]}: no answer ("*"check that etcd member"* ]]
}

@test "the history of one lock stays short" {
  for _ in $(seq 25); do
    dex-lock run x -- true
  done
  [ "$(ctl get --prefix --keys-only /dex-lock/v1/past/x# | grep -c '#[0-9]')" -eq 20 ]
  [ "$(ctl get --prefix --keys-only /dex-lock/v1/past/x# | grep -c '#')" -eq 40 ] # Each has an outcome.
  [ "$(dex-lock history --json x | json 'len(d["holds"])')" -eq 20 ]
}

@test "the leader is killed while a holder renews and another waits" {
  within 100 dex-lock run --timeout 10 x -- sh -c 'touch "$0/held"; until [ -e "$0/go" ]; do sleep 0.1; done' "$BATS_TEST_TMPDIR" 3>&- &
  holder=$!
  eventually 60 [ -e "$BATS_TEST_TMPDIR/held" ]
  within 100 dex-lock run x -- touch "$BATS_TEST_TMPDIR/second" 3>&- &
  waiter=$!
  victim=$(leader)
  kill -KILL "${pids[victim]}"
  within 60 dex-lock run y -- true
  [ ! -e "$BATS_TEST_TMPDIR/second" ]
  touch "$BATS_TEST_TMPDIR/go"
  wait "$holder"
  wait "$waiter"
  [ -e "$BATS_TEST_TMPDIR/second" ]
}

# Prints the sum of a metric over all members.
mvcc_metric() { # NAME
  curl -sS --noproxy '*' --max-time 60 "http://{$endpoints}/metrics" |
    awk -v name="etcd_debugging_mvcc_$1" '$1 == name { sum += $2 } END { print sum + 0 }'
}

mvcc_metric_exceeds() { # NAME NUMBER
  [ "$(mvcc_metric "$1")" -gt "$2" ]
}

# Changes the lock x. Succeeds once etcd has sent a change to a watcher.
change_is_notified() {
  dex-lock value x --set "$RANDOM" && mvcc_metric_exceeds events_total 0
}

@test "a waiter subscribes to its lock, and etcd notifies it of changes" {
  get-lock x 300
  on_host other within 100 dex-lock run x -- true 3>&- &
  waiter=$!
  eventually 60 mvcc_metric_exceeds watcher_total 0
  eventually 60 change_is_notified
  release-lock x
  wait "$waiter"
}

# Looks at intervals are half a second apart and more: of twenty hand-overs one by one, each would take
# a quarter of a second on the average. This measurement needs a machine that is not overloaded.
# bats test_tags=long,timed
@test "who waits is told, not found at the next look" {
  for i in 1 2; do
    # shellcheck disable=SC2016
    on_host "$i" within 100 sh -c 'for n in 1 2 3 4 5 6 7 8 9 10; do
        dex-lock run x -- sh -c "date +%s%N >>\"$0\"; sleep 0.2; date +%s%N >>\"$0\"" || exit 1
      done' "$BATS_TEST_TMPDIR/moments" 3>&- &
    waits[i]=$!
  done
  for i in 1 2; do
    wait "${waits[i]}"
  done
  # From the end of one to the begin of the next, in order; the median in milliseconds.
  median=$(sort -n "$BATS_TEST_TMPDIR/moments" | awk 'NR % 2 == 1 && NR > 1 { print int(($1 - last) / 1000000) } { last = $1 }' |
    sort -n | sed -n 10p)
  echo "median $median ms"
  [ "$median" -lt 200 ]
}

@test "a member that hangs delays but does not stop" {
  get-lock x
  kill -STOP "${pids[1]}"
  eventually 60 release-lock x
  run -0 within 60 dex-lock run x -- true
}

lines_follow() {
  local lines
  lines=$(wc -l <"$BATS_TEST_TMPDIR/journal")
  eventually 100 eval '[ "$(wc -l <"$BATS_TEST_TMPDIR/journal")" -gt $((lines + 20)) ]'
}

@test "four clients while the leader is killed, a member hangs, and the keys are compacted" {
  cat >"$BATS_TEST_TMPDIR/work" <<'END'
#!/bin/sh
# Shorter than the time to stop, so it ends by itself whatever comes.
trap : TERM
echo "start $DEXLOCK_TOKEN" >>"$1/journal"
echo "at $DEXLOCK_TOKEN" >>"$1/journal"
echo "stop $DEXLOCK_TOKEN" >>"$1/journal"
END
  cat >"$BATS_TEST_TMPDIR/client" <<'END'
#!/bin/sh
until [ -e "$1/over" ]; do
  dex-lock run --timeout 10 job -- "$1/work" "$1" || [ $? -eq 121 ] || exit 1
done
END
  chmod +x "$BATS_TEST_TMPDIR/work" "$BATS_TEST_TMPDIR/client"
  : >"$BATS_TEST_TMPDIR/journal"
  local -a clients
  for i in 1 2 3 4; do
    on_host "$i" "$BATS_TEST_TMPDIR/client" "$BATS_TEST_TMPDIR" 2>"$BATS_TEST_TMPDIR/client.$i" 3>&- &
    clients[i]=$!
  done
  lines_follow
  victim=$(leader)
  kill -KILL "${pids[victim]}"
  wait "${pids[victim]}" || true
  lines_follow
  etcd_start "$victim"
  eventually 60 healthy
  hung=$(leader)
  kill -STOP "${pids[hung]}"
  lines_follow
  kill -CONT "${pids[hung]}"
  eventually 60 healthy
  revision=$(ctl endpoint status --write-out fields | sed -nE '/^"Revision"/{s/.* : //p;q}')
  ctl compact "$revision"
  lines_follow
  touch "$BATS_TEST_TMPDIR/over"
  for i in 1 2 3 4; do
    wait "${clients[i]}" || { cat "$BATS_TEST_TMPDIR/client.$i" && false; }
  done
  (source "$BATS_TEST_DIRNAME/../../lib/place.bash" && judge "$BATS_TEST_TMPDIR/journal")
}

@test "below another prefix are other locks" {
  token=$(get-lock --print-token x)
  echo "etcd_prefix /other/" >"$DEXLOCK_CONF/options"
  on_host other get-lock x
  [ "$(ctl get --prefix --keys-only /other/lock/ | grep .)" = /other/lock/x ]
  rm "$DEXLOCK_CONF/options"
  run -78 on_host other get-lock y
  [[ $output == *"before: "*" with etcd_prefix /other/"* ]]
  run -1 on_host third get-lock x
  release-lock x
  [ "$(on_host third get-lock --print-token x)" = $((token + 1)) ]
}

@test "commands that only look write nothing below a prefix that is new" {
  echo "etcd_prefix /new/" >"$DEXLOCK_CONF/options"
  run -0 dex-lock status
  [[ $output == *"no group yet; it is formed when you first use a lock"* ]]
  run -0 dex-lock show x
  [[ $output == *": free"* ]]
  [ -z "$(ctl get --prefix --keys-only /new/)" ]
  get-lock x
}

@test "idle records are removed, and their tokens go on" {
  echo "etcd_idle 1s" >"$DEXLOCK_CONF/options"
  token=$(get-lock --print-token x)
  get-lock kept
  release-lock x
  [ -n "$(ctl get /dex-lock/v1/lock/x)" ]
  eventually 60 eval '[ -z "$(ctl get /dex-lock/v1/lock/x)" ]'
  [ "$(get-lock --print-token x)" -gt "$token" ]
  [ -n "$(ctl get /dex-lock/v1/lock/kept)" ]
}

@test "a lock with an outcome outlasts its history, and stays until prune finds it idle" {
  echo "etcd_idle 1s" >"$DEXLOCK_CONF/options"
  dex-lock run job -- true
  eventually 60 eval '[ -z "$(ctl get --prefix /dex-lock/v1/past/job)" ]'
  [[ $(ctl get -w fields /dex-lock/v1/lock/job) == *'"Lease" : 0'* ]]
  dex-lock prune --idle 1h --yes
  dex-lock check job --succeeded-within 1h --patience 60
  dex-lock prune --idle 1s --yes
  [ -z "$(ctl get /dex-lock/v1/lock/job)" ]
}

@test "renewals, restored and prune adapt to a lower --max-txn-ops" {
  etcd_start_all_anew http --max-txn-ops 16
  eventually 60 healthy
  PYTHONPATH=$BATS_TEST_DIRNAME/../../../bindings/python within 120 python3 -B -c '
import contextlib, dexlock, json, subprocess, time
def renewed():
    locks = json.loads(subprocess.check_output(["dex-lock", "list", "--json"]))["locks"]
    return all((lock["holders"][0]["heartbeat"] or 0) >= 2 for lock in locks)
with contextlib.ExitStack() as held:
    for number in range(40):
        held.enter_context(dexlock.Lock("user:%d" % number, timeout=15))
    while not renewed():
        time.sleep(0.5)'
  dex-lock restored --above 1000000 --yes
  [ "$(dex-lock run user:39 -- printenv DEXLOCK_TOKEN)" -gt 1000000 ]
  dex-lock prune --idle 1h --yes
  [ "$(dex-lock list | grep -c ^user:)" -eq 40 ]
  dex-lock prune --idle 0 --yes
  [ -z "$(ctl get --prefix /dex-lock/v1/lock/)" ]
}

@test "tokens of a lock that was moved here rise too when its record is removed" {
  mkdir "$BATS_TEST_TMPDIR/old"
  echo "dir:$BATS_TEST_TMPDIR/store" >"$BATS_TEST_TMPDIR/old/lock_servers"
  for _ in $(seq 60); do
    DEXLOCK_CONF=$BATS_TEST_TMPDIR/old dex-lock run x -- true
  done
  last=$(DEXLOCK_CONF=$BATS_TEST_TMPDIR/old dex-lock run x -- sh -c 'echo "$DEXLOCK_TOKEN"')
  run -0 within 60 dex-lock migrate --from "$BATS_TEST_TMPDIR/old" --to "$DEXLOCK_CONF" x
  token=$(dex-lock run x -- sh -c 'echo "$DEXLOCK_TOKEN"')
  [ "$token" -gt "$last" ]
  [ "$(ctl get --print-value-only /dex-lock/v1/mark/x)" = "$token" ]
  ctl del /dex-lock/v1/lock/x
  [ "$(dex-lock run x -- sh -c 'echo "$DEXLOCK_TOKEN"')" -gt "$token" ]
}
