# Acquiring, holding and losing locks.
bats_require_minimum_version 1.5.0
load store.bash

# bats test_tags=kubernetes
@test "tokens increase, and holders exclude each other" {
  check_tokens
  lacks token-counter || [ "$(next_token Job) $(next_token db/main_1)" = '1 2' ]
}

# bats test_tags=direct
@test "get-lock renews its lease, and release-lock frees the lock" {
  local token
  init-lock job
  token=$(get-lock --owner me --print-token job 200)
  run -1 on_host other get-lock --owner other job 200
  lacks token-counter || [ "$token" -eq 1 ]
  [ "$(get-lock --owner me --print-token job 200)" = "$token" ]
  release-lock --owner me job
  [ "$(on_host other get-lock --owner other --print-token job 200)" -eq $((token + 1)) ]
  run -1 get-lock --owner me job 200
}

@test "shared locks and permits" {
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

# bats test_tags=etcd
@test "only the holder stores a value, and every host reads it" {
  local text=$'it\'s "row" 10; \\ $1 %s é'
  run -1 dex-lock value import
  on_new_host dex-lock run import -- dex-lock value import --set "$text"
  next_token import
  [ "$(on_new_host dex-lock value import)" = "$text" ]
  run -1 dex-lock value import --set "not held"
  text=$(printf %02048d 7)
  dex-lock run import -- dex-lock value import --set "$text"
  [ "$(on_new_host dex-lock value import)" = "$text" ]
  get-lock --owner me import 200
  dex-lock value --owner me import --set 'version 1'
  [ "$(on_new_host dex-lock value import)" = 'version 1' ]
}

@test "a freeze keeps out new holders until it is lifted" {
  start_holder holder job
  dex-lock freeze job --note 'disk swap'
  end_holder holder
  run -124 next_token --try job
  [[ $output == *"on hold: disk swap"* ]]
  run -1 get-lock --verbose job 30
  [[ $output == *"on hold: disk swap"* ]]
  on_host waiter beside waiter dex-lock run --verbose job -- touch ran
  eventually grep -q 'on hold: disk swap' waiter.err
  [ ! -e ran ]
  on_new_host dex-lock unfreeze job
  ends_with 0 waiter
  [ -e ran ]
}

@test "break takes the lock from the holder with that token" {
  start_holder holder --timeout 10 job
  token=$(<holder.out)
  run -1 dex-lock break job --token $((token + 1))
  on_new_host dex-lock break job --token "$token"
  start_holder next --try job
  [ "$(<next.out)" -eq $((token + 1)) ]
  ends_with 121 holder
  [ "$(dex-lock history --json job | json 'd["holds"][-1]["how"]')" = broken ]
}

# The proof of the break needs the reply of every server. In a group of two, the release waits for both.
# bats test_tags=timed
@test "a holder that releases a broken lock gets one error" {
  if ((${#SERVERS[@]} > 2)); then
    read -r first second _ < <(paste -s conf/lock_servers)
    echo "$first $second" >conf/lock_servers
  fi
  run -0 within "$PATIENCE" python3 -c '
import subprocess, dexlock
try:
    with dexlock.Lock("x", timeout=250) as lock:
        subprocess.run("dex-lock break x --token %d && dex-lock run x true" % lock.token, shell=True, check=True)
except dexlock.Lost:
    with dexlock.Lock("x"):
        print("reported once")'
  [ "${lines[-1]}" = "reported once" ]
}

has_sent_heartbeat() {
  dex-lock list --json "$1" | grep -q '"heartbeat": *[1-9]'
}

# A new pod leaves a live holder alone, and takes over from a dead one only after its timeout.
# bats test_tags=native
@test "a new host takes over from a dead holder only after its timeout" {
  local began
  start_holder live --timeout 10 job
  eventually has_sent_heartbeat job
  run -124 next_token --try job
  end_holder live
  began=$(now_ms)
  start_holder dead --no-cgroup --timeout 5 job
  kill -KILL -- "-${PID[dead]}"
  eventually on_new_host dex-lock run --try job -- sh -c 'echo "$DEXLOCK_TOKEN" >token'
  [ $(($(now_ms) - began)) -ge 5000 ]
  [ "$(<token)" -gt "$(<dead.out)" ]
  lacks history || [ "$(dex-lock history --json job | json 'd["holds"][1]["how"]')" = expired ]
}

# Waiting for each of the eight locks in turn would take 40 seconds.
@test "the timeouts of a dead holder's locks do not add up for run --also" {
  local began locks=(--also=job{2..8} job1)
  start_holder dead --no-cgroup --timeout 5 --stop-timeout 0 "${locks[@]}"
  kill -KILL -- "-${PID[dead]}"
  began=$(now_ms)
  on_host next dex-lock run "${locks[@]}" -- true
  echo "the takeover took $(($(now_ms) - began)) ms"
  [ $(($(now_ms) - began)) -ge 5000 ]
  [ $(($(now_ms) - began)) -lt 35000 ]
}

# Holds a new lock for longer than its timeout, while no client watches. Fails if a busy machine made the lease expire.
outlives_its_timeout() {
  LOCK=job-$((++attempts))
  start_holder "$LOCK" --no-cgroup --timeout 3 --stop-timeout 0 "$LOCK" || return
  sleep 4
  run --separate-stderr next_token --try "$LOCK"
  runs "$LOCK"
}

@test "the first try takes over from a holder that died long ago, and leaves a live holder alone" {
  eventually outlives_its_timeout
  [ "$status ${#stderr_lines[@]}" = '124 1' ]
  kill -KILL -- "-${PID[$LOCK]}"
  on_host script get-lock --owner dead dead-script 3
  on_host script get-lock --owner live live-script 200
  sleep 5 # Plain files give their age in whole seconds.
  [ "$(next_token --try "$LOCK")" -gt "$(<"$LOCK.out")" ]
  next_token --try dead-script
  run -124 next_token --try live-script
}

# bats test_tags=s3
@test "prune removes unused locks, and tokens keep increasing" {
  local token
  next_token old
  token=$(dex-lock run old -- printenv DEXLOCK_TOKEN)
  dex-lock run valued -- dex-lock value valued --set 7
  start_holder holder held
  run -0 dex-lock prune --yes
  [[ $output == *"1 held or awaited, 1 with a value"*"1 used in the last 7 d"*"removed 0 locks" ]]
  run -0 dex-lock prune --idle 0 --yes
  [[ $output == "to remove: 1 lock (old)"*"removed 1 lock" ]]
  [[ $output != *warning* ]]
  [ "$(dex-lock list --json | json '[lock["name"] for lock in d["locks"]]')" = '["held", "valued"]' ]
  [ "$(next_token --try old)" -gt "$token" ]
  dex-lock run --try old -- true # This host remembers the removed record.
  [ "$(dex-lock value valued)" = 7 ]
  run -124 next_token --try held
  end_holder holder
}
