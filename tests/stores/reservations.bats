# Reservations. ../cli/reserve.bats has the details that do not depend on the store.
bats_require_minimum_version 1.5.0
load store.bash
load ../lib/kept_state.bash

@test "a reservation admits only its key, and a waiter continues when it ends" {
  on_new_host dex-lock reserve staging --as pipeline --note 'release 4.2'
  run -124 next_token --try staging
  [[ $output == *"reserved as pipeline"*"release 4.2"* ]]
  run -124 on_new_host dex-lock reserve --try staging --as other
  on_host waiter beside waiter dex-lock run --verbose staging -- touch ran
  eventually grep -q 'waiting: ' waiter.err
  next_token --as pipeline staging
  run -0 --separate-stderr on_new_host dex-lock list staging
  [[ ${lines[1]} == "staging  reserved "*"reserved as pipeline "*": release 4.2"*"(last run: succeeded on "* ]]
  on_new_host dex-lock check staging --succeeded-within 26h --patience "$PATIENCE"
  [ ! -e ran ]
  on_new_host dex-lock unreserve staging --as pipeline
  ends_with 0 waiter
  [ -e ran ]
}

@test "a reservation survives the crash of its job" {
  dex-lock reserve staging --as pipeline
  start_holder job --no-cgroup --timeout 5 --as pipeline staging
  kill -KILL -- "-${PID[job]}"
  [ "$(next_token --as pipeline staging)" -gt "$(<job.out)" ]
  run -124 next_token --try staging
  [[ $output == *"reserved as pipeline"* ]]
}

# bats test_tags=s3
@test "a renewed reservation ends after its renewals stop" {
  began=$(now_ms)
  dex-lock reserve staging --as pipeline --for 4s --renewed
  next_token staging
  [ $(($(now_ms) - began)) -ge 4000 ]
}

@test "reservations take permits, and each key gets its own lock of a pool" {
  on_new_host dex-lock reserve reboot --as web1 --of 2
  on_new_host dex-lock reserve reboot --as web2 --of 2
  run -124 on_new_host dex-lock reserve --try reboot --as web3 --of 2
  on_new_host dex-lock unreserve reboot --as web1
  on_new_host dex-lock reserve --try reboot --as web3 --of 2
  first=$(on_new_host dex-lock reserve one --any two --as a)
  second=$(on_new_host dex-lock reserve one --any two --as b)
  [ "$(printf '%s\n' "$first" "$second" | sort | xargs)" = 'one two' ]
  [ "$(on_new_host dex-lock reserve one --any two --as b)" = "$second" ]
  run -124 on_new_host dex-lock reserve --try one --any two --as c
}

# bats test_tags=long
@test "a job with the key passes ten waiters that the reservation keeps out" {
  needs queue
  dex-lock reserve staging --as pipeline
  for name in {1..10}; do on_host waiters beside "$name" dex-lock run staging -- sh -c 'echo other >>order'; done
  eventually has_waiters staging 10
  on_new_host within "$PATIENCE" dex-lock run --as pipeline staging -- sh -c 'echo key >>order'
  [ "$(<order)" = key ]
  dex-lock unreserve staging --as pipeline
  for name in {1..10}; do ends_with 0 "$name"; done
}

@test "prune keeps a reservation until it has ended or expired" {
  dex-lock reserve reserved --as pipeline --note 'release 4.2'
  dex-lock reserve ended --as other
  run -0 on_new_host dex-lock unreserve ended --as pipeline
  [[ $output == *"ended is reserved as other "* ]]
  on_new_host dex-lock unreserve --all --as other
  dex-lock reserve expired --as pipeline --for 1s
  dex-lock run --wait 180 expired -- true
  run -0 dex-lock prune 'ex*' --idle 0 --yes
  [[ $output == *"expired (last success: 2"*"removed 1 lock" ]]
  dex-lock prune --idle 0 --yes
  [ "$(dex-lock list --json | json '[lock["name"] for lock in d["locks"]]')" = '["reserved"]' ]
  is_reserved_for_pipeline reserved
}

@test "migrate moves a reservation and an outcome in both directions" {
  local outcome other=$BATS_TEST_TMPDIR/other
  mkdir "$other"
  echo "dir:$other/store" >"$other/lock_servers"
  on_new_host dex-lock run staging -- true
  reserve_after_failed_run staging
  outcome=$(latest_outcome staging)
  on_new_host dex-lock migrate --to "$other" staging
  run -124 on_new_host dex-lock run --try --as pipeline staging -- true
  [[ $output == *"moved to group"* ]]
  [ "$(DEXLOCK_CONF=$other latest_outcome staging)" = "$outcome" ]
  DEXLOCK_CONF=$other is_reserved_for_pipeline staging

  DEXLOCK_CONF=$other run -4 on_new_host dex-lock run --as pipeline staging -- sh -c 'exit 4'
  outcome=$(DEXLOCK_CONF=$other latest_outcome staging)
  on_new_host dex-lock migrate --from "$other" --to "$DEXLOCK_CONF" staging
  [ "$(latest_outcome staging)" = "$outcome" ]
  on_new_host dex-lock check staging --succeeded-within 1h
  is_reserved_for_pipeline staging
  on_new_host dex-lock unreserve staging --as pipeline
  on_new_host dex-lock run --try staging -- true
}

@test "reconfigure keeps a reservation, a freeze and an outcome" {
  needs groups
  check_kept_through change_members
}
