# Tests of the commands that are the same on every compare-and-swap store. Each store has a bats file that calls all
# check_* functions.
#
#   commands_setup ENTRY   configures ENTRY, a store without any locks; use cluster_teardown afterward
#
# Each of those files defines delete_root, empty_store and damage_only_lock, which use the store's own tools.
#
# Load this file after ../failover/cluster.bash and ../cli/json.bash.
# shellcheck shell=bash disable=SC2154  # bats and place.bash set these variables.

commands_setup() {
  ENTRY=$1
  cluster_setup
  configured "$ENTRY"
}

# Runs a command with an empty state directory, as in a new pod.
in_new_pod() {
  DEXLOCK_STATE=$(mktemp -d "$PLACE/pod.XXXXXX") "$@"
}

next_token() { # ARGUMENT-OF-RUN...
  in_new_pod within "$PATIENCE" dex-lock run "$@" -- printenv DEXLOCK_TOKEN
}

# Starts a run that holds its lock until the file NAME.end exists. NAME.out contains its token.
start_holder() { # NAME ARGUMENT-OF-RUN...
  on_host "$1" beside "$1" dex-lock run "${@:2}" -- \
    sh -c 'echo "$DEXLOCK_TOKEN"; until [ -e "$0.end" ]; do sleep 0.1; done' "$1"
  eventually holds_or_ended "$1"
  runs "$1" || { cat "$1.err" && false; }
}

holds_or_ended() {
  [ -s "$1.out" ] || ! runs "$1"
}

ends_with() { # STATUS NAME
  [ "$(status_of "$2")" -eq "$1" ] || { cat "$2.status" "$2.err" && false; }
}

end_holder() {
  touch "$1.end"
  ends_with 0 "$1"
}

has_waiters() { # LOCK COUNT
  [ "$(dex-lock show --json "$1" | json 'len(d["lock"]["waiters"])')" -eq "$2" ]
}

check_tokens() {
  local name
  [ "$(next_token job)" -eq 1 ]
  [ "$(next_token job)" -eq 2 ]
  write_script work <<<'for step in start at stop; do echo "$step $DEXLOCK_TOKEN" >>journal; sleep 0.02; done'
  for name in a b c d; do
    on_host "$name" beside "$name" sh -c 'for _ in 1 2 3; do dex-lock run job -- work || exit; done'
  done
  for name in a b c d; do ends_with 0 "$name"; done
  judge journal
  [ "$(grep -c start journal)" -eq 12 ]
  # These names are not valid in Kubernetes, and must not be mapped to the same object.
  start_holder upper Db/Main_1 --also db/main-1
  [ "$(next_token --try db/main_1)" -eq 1 ]
  run -124 next_token --try db/main-1
  end_holder upper
}

check_shared_locks_and_permits() {
  start_holder r1 --shared job
  start_holder r2 --shared job
  [ "$(<r2.out)" -gt "$(<r1.out)" ]
  run -124 next_token --try job
  end_holder r1
  run -124 next_token --try job
  end_holder r2
  next_token --try job
  get-lock --owner a --permits 2 --of 3 pool 200
  get-lock --owner b --of 3 pool 200
  run -1 get-lock --verbose --owner c --of 3 pool 200
  [[ $output == *"3 of 3 permits are taken"* ]]
  release-lock --owner a pool
  get-lock --owner c --permits 2 --of 3 pool 200
}

check_arrival_order() {
  local number
  start_holder first --fifo job
  for number in 1 2 3 4 5; do
    on_host "$number" beside "$number" dex-lock run --fifo job -- sh -c "echo $number >>order"
    eventually has_waiters job "$number"
  done
  kill -TERM "${PID[3]}"
  eventually has_waiters job 4
  run -119 next_token --waiting-max 4 job
  end_holder first
  for number in 1 2 4 5; do ends_with 0 "$number"; done
  [ "$(tr -d '\n' <order)" = 1245 ]
}

check_job_options() {
  run -7 in_new_pod dex-lock run --once v1 job -- sh -c 'exit 7'
  [ "$(in_new_pod dex-lock run --once v1 job -- echo ran)" = ran ]
  run -0 --separate-stderr in_new_pod dex-lock run --once v1 job -- echo ran
  [ -z "$output" ]
  dex-lock once job v1
  run -1 dex-lock once job v2
  start_holder old --timeout 10 --replaceable --on-wanted 'dex-lock ask deploy --answer soon' deploy
  run -1 dex-lock ask deploy --wait "$PATIENCE"
  [[ $output == *"the holder answered: soon"* ]]
  [ "$(next_token --replace deploy)" -gt "$(<old.out)" ]
  ends_with 120 old
  start_holder busy one
  [ "$(in_new_pod dex-lock run one --any two -- printenv DEXLOCK_NAME)" = two ]
}

check_values() {
  local text=$'it\'s "row" 10; \\ $1 %s é'
  run -1 dex-lock value import
  in_new_pod dex-lock run import -- dex-lock value import --set "$text"
  next_token import
  [ "$(in_new_pod dex-lock value import)" = "$text" ]
  run -1 dex-lock value import --set "not held"
  text=$(printf %02048d 7)
  dex-lock run import -- dex-lock value import --set "$text"
  [ "$(in_new_pod dex-lock value import)" = "$text" ]
}

check_freeze() {
  start_holder holder job
  dex-lock freeze job --note 'disk swap'
  end_holder holder
  run -124 next_token --try job
  [[ $output == *"on hold: disk swap"* ]]
  on_host waiter beside waiter dex-lock run --verbose job -- touch ran
  eventually grep -q 'on hold: disk swap' waiter.err
  [ ! -e ran ]
  in_new_pod dex-lock unfreeze job
  ends_with 0 waiter
  [ -e ran ]
}

check_one_shot_commands() {
  local token
  init-lock job
  token=$(get-lock --owner me --print-token job 200)
  run -1 on_host other get-lock --owner other job 200
  [ "$(get-lock --owner me --print-token job 200)" = "$token" ]
  release-lock --owner me job
  [ "$(on_host other get-lock --owner other --print-token job 200)" -eq $((token + 1)) ]
  run -1 get-lock --owner me job 200
}

check_inspection() {
  run -0 dex-lock status
  [[ $output == *"no group yet"* ]]
  [ "$(dex-lock list --json | json 'd["locks"]')" = '[]' ]
  next_token A/free
  next_token job
  start_holder holder job
  run -0 dex-lock status
  [[ $output == *"up, voting"*"1 of 1 lock servers reachable"* ]]
  [ "$(dex-lock list --json | json '[(lock["name"], lock["held"]) for lock in d["locks"]]')" = \
    '[["A/free", false], ["job", true]]' ]
  run -0 dex-lock show job
  [[ $output == *"held by"*"pid ${PID[holder]} "*"token 2"* ]]
  run -0 dex-lock check A/free --succeeded-within 26h
  run -2 dex-lock check never-used --succeeded-within 26h
  run -0 dex-lock show never-used
  [[ $output == *": free"* ]]
  run -0 dex-lock history --json job
  [ "$(json '[(hold["token"], hold["how"], hold["to_ms"] is None) for hold in d["holds"]]' <<<"$output")" = \
    '[[2, "holding", true], [1, "released", false]]' ]
  run -0 --separate-stderr dex-lock doctor --json
  [ "$(json 'd["fail"]' <<<"$output")" -eq 0 ]
  [ "$(dex-lock list --json | json 'len(d["locks"])')" -eq 2 ]
}

check_break() {
  start_holder holder --timeout 10 job
  run -1 dex-lock break job --token 2
  in_new_pod dex-lock break job --token 1
  [ "$(next_token --try job)" -eq 2 ]
  ends_with 121 holder
  [ "$(dex-lock history --json job | json 'd["holds"][-1]["how"]')" = broken ]
}

check_prune() {
  local token
  next_token old
  token=$(dex-lock run old -- printenv DEXLOCK_TOKEN)
  dex-lock run valued -- dex-lock value valued --set 7
  start_holder holder held
  run -0 dex-lock prune --yes
  [[ $output == *"removed 0 locks" ]]
  run -0 dex-lock prune --idle 0 --yes
  [[ $output == "to remove: 1 lock (old)"*"removed 1 lock" && $output != *warning* ]]
  [ "$(dex-lock list --json | json '[lock["name"] for lock in d["locks"]]')" = '["held", "valued"]' ]
  [ "$(next_token --try old)" -gt "$token" ]
  dex-lock run --try old -- true # This host remembers the removed record.
  [ "$(dex-lock value valued)" = 7 ]
  run -124 next_token --try held
  end_holder holder
}

check_migrate() {
  local token last
  mkdir before after
  echo "dir:$PLACE/store-before" >before/lock_servers
  echo "dir:$PLACE/store-after" >after/lock_servers
  DEXLOCK_CONF=$PLACE/before in_new_pod dex-lock run job -- dex-lock value job --set 7
  last=$(DEXLOCK_CONF=$PLACE/before next_token job)
  in_new_pod within "$PATIENCE" dex-lock migrate --from before --to conf job
  DEXLOCK_CONF=$PLACE/before run -124 next_token --try job
  [[ $output == *"moved: to group"* ]]
  token=$(next_token --try job)
  [ "$token" -gt "$last" ]
  [ "$(dex-lock value job)" = 7 ]
  run -78 in_new_pod dex-lock migrate --from conf --to after --all
  [[ $output == *"migrate each lock by name"* ]]
  run -0 in_new_pod within "$PATIENCE" dex-lock migrate --from conf --to after job
  [[ $output == *"remaining locks by name"* && $output != *--all* ]]
  run -124 next_token --try job
  [[ $output == *"moved: to group"* ]]
  [ "$(DEXLOCK_CONF=$PLACE/after next_token --try job)" -gt "$token" ]
  [ "$(DEXLOCK_CONF=$PLACE/after in_new_pod dex-lock value job)" = 7 ]
}

# The Python package uses the agent. One agent renews several locks, for longer than their timeout.
check_agent() {
  export PYTHONPATH=$BATS_TEST_DIRNAME/../../bindings/python PYTHONDONTWRITEBYTECODE=1
  run -0 within "$PATIENCE" python3 -c '
import contextlib, subprocess, time
import dexlock

def attempt():
    return subprocess.run(["dex-lock", "run", "--try", "job3", "true"], stderr=subprocess.DEVNULL).returncode

with contextlib.ExitStack() as stack:
    locks = [stack.enter_context(dexlock.Lock("job%d" % number, timeout=8)) for number in range(5)]
    end = time.monotonic() + 9
    while time.monotonic() < end:
        for lock in locks:
            lock.check()
        time.sleep(0.2)
    print(attempt())
print(attempt())'
  [ "$output" = $'124\n0' ]
}

check_failover() {
  package web
  sed -i 's/^timeout = .*/timeout = 20/' conf/failover/web.conf
  supervise a web
  eventually is_active a web
  supervise b web
  eventually is standby b web
  dex-lock failover move web --to b
  is_active b web
  kill -TERM "$(supervisor_of b web)"
  eventually is_active a web
  never_two web
}

check_back_to_work() {
  local host
  export JOURNAL=$PLACE/journal
  for host in a b; do
    mkdir -p "$host"/{back-to-work,dex-lock/conf,dex-lock/temp}
    ln -s "$DEXLOCK_BIN"/../libexec/dex-lock/compat/dex-* "$host/dex-lock/"
    cp "$BATS_TEST_DIRNAME/../compat/monitor" "$host/back-to-work/"
    cp conf/lock_servers "$host/dex-lock/conf/"
    on_host "$host" beside "$host" "$host/back-to-work/monitor" "$host" web 30 1 1 0
    eventually grep -qs '^a held' journal
  done
  eventually has_waiters web 1
  kill -TERM "${PID[a]}"
  eventually grep -q '^b start' journal
  [ "$(grep -E ' (start|stop) ' journal | cut -d' ' -f1,2 | paste -sd,)" = "a start,a stop,b start" ]
}

has_sent_heartbeat() {
  dex-lock list --json "$1" | grep -q '"heartbeat": *[1-9]'
}

# A new pod leaves a live holder alone, and takes over from a dead one only after its timeout.
check_clients_without_state() {
  local began
  start_holder live --timeout 10 job
  eventually has_sent_heartbeat job
  run -124 next_token --try job
  end_holder live
  began=$(now_ms)
  start_holder dead --no-cgroup --timeout 5 job
  kill -KILL -- "-${PID[dead]}"
  eventually in_new_pod dex-lock run --try job -- sh -c 'echo "$DEXLOCK_TOKEN" >token'
  [ $(($(now_ms) - began)) -ge 5000 ]
  [ "$(<token)" -gt "$(<dead.out)" ]
  [ "$(dex-lock history --json job | json 'd["holds"][1]["how"]')" = expired ]
}

# The holder would otherwise run until its lease ends, and report missing renewals.
check_emptied_store() { # ADVICE
  start_holder holder job
  empty_store
  ends_with 121 holder
  cat holder.err
  grep -q "is lost: .*$1" holder.err
  run -1 grep -E 'mount|remote_path|reconfigure' holder.err
}

check_lost_root() { # ADVICE
  local state
  dex-lock run --timeout 3 job -- true
  delete_root
  run -78 in_new_pod dex-lock list
  for state in "$PLACE/first" "$DEXLOCK_STATE" "$PLACE/second"; do
    DEXLOCK_STATE=$state run -125 within "$PATIENCE" dex-lock run other -- true
    [[ $output == *"has locks, but its root key was lost"*"$1"* && $output != *empty* ]]
  done
}

check_damaged_lock() {
  next_token broken
  damage_only_lock
  next_token intact
  run -1 --separate-stderr dex-lock list
  [[ $stderr == *"the list is incomplete"* ]]
  [[ $output == *intact* && $stderr == *"lock/broken is damaged"* && $stderr != *"no lock can"* ]]
  run ! dex-lock doctor --clock-time 0
}

check_refusals() {
  local list
  next_token job
  for list in "$ENTRY dir:$PLACE/a dir:$PLACE/b" "dir:$PLACE/a $ENTRY"; do
    run -78 in_new_pod env -u DEXLOCK_CONF DEXLOCK_SERVERS="$list" get-lock job
    [[ $output == *"cannot be combined with other servers"* ]]
  done
  mkdir other
  echo "dir:$PLACE/store" >other/lock_servers
  DEXLOCK_CONF=$PLACE/other run ! in_new_pod dex-lock reconfigure --yes --from "$ENTRY"
  [[ $output == *migrate* ]]
  DEXLOCK_CONF=$PLACE/other next_token job
  run ! in_new_pod dex-lock reconfigure --yes --from "dir:$PLACE/store"
  [[ $output == *migrate* ]]
  [ "$(next_token --try job)" -eq 2 ]
  [ "$(DEXLOCK_CONF=$PLACE/other next_token --try job)" -eq 2 ]
}
