# Waiters, including those that leave the queue.
bats_require_minimum_version 1.5.0
load store.bash

# bats test_tags=ssh-dex-lock
@test "waiters are served in arrival order" {
  needs queue
  check_arrival_order
}

@test "handover gives the lock to the first waiter" {
  needs queue
  get-lock --owner me job 200
  for name in 1 2 3; do
    on_host "$name" beside "$name" dex-lock run --fifo job -- sh -c "echo $name >>order"
    eventually has_waiters job "$name"
  done
  run -119 next_token --waiting-max 3 job
  [[ $output != *"no effect"* ]]
  within "$PATIENCE" dex-lock handover --owner me job
  for name in 1 2 3; do ends_with 0 "$name"; done
  [ "$(xargs <order)" = '1 2 3' ]
}

# bats test_tags=etcd
@test "a get-lock loop has a place in the queue from its second call" {
  needs queue
  start_holder first --fifo job
  for _ in 1 2; do run -1 on_host loop get-lock --owner loop job 200 0 30; done
  has_waiters job 1
  on_host later beside later dex-lock run --fifo job -- touch ran
  eventually has_waiters job 2
  end_holder first
  on_host loop get-lock --owner loop job 200 0 30
  [ ! -e ran ]
  on_host loop release-lock --owner loop job
  ends_with 0 later
}

# bats test_tags=postgresql
@test "reports show an expired offer as a free lock, and not as a crash" {
  needs queue
  start_holder first --fifo job
  for _ in 1 2; do run -1 on_host loop get-lock --owner loop job 12 0 3; done
  has_waiters job 1
  end_holder first
  is_free() { dex-lock list --patience 60 | grep '^job  *free'; }
  eventually is_free
  run -0 --separate-stderr dex-lock history --patience 60 job
  [[ $output == *ended* && $output != *crashed* ]]
  run dex-lock show --patience 60 job
  [[ $output != *lapsed* && $output != *crashed* ]]
}

# A reply lists the first eight waiters, and treats those behind them differently.
@test "runs that are interrupted or killed do not keep the others waiting" {
  start_holder first job
  for name in {1..12}; do
    on_host waiters beside "$name" dex-lock run --verbose job -- sh -c "echo $name >>order"
    eventually grep -q 'waiting: ' "$name.err"
    lacks queue || eventually has_waiters job "$name"
  done
  for name in 1 4 8 12; do kill -KILL "${PID[$name]}"; done
  for name in 2 5 9 11; do kill -TERM "${PID[$name]}"; done
  for name in 2 5 9 11; do ends_with 143 "$name"; done
  end_holder first
  for name in 3 6 7 10; do ends_with 0 "$name"; done
  [ "$(sort -n order | xargs)" = '3 6 7 10' ]
  eventually next_token --try job
}

# No reply lists more than 64 waiters.
# bats test_tags=long,plain
@test "a queue of 70 keeps its order while waiters give up or die at every position" {
  needs queue
  "$BATS_TEST_DIRNAME/long-queue" --every-position 70
}

# The waiters that are far back sleep for up to ten seconds, so most of them poll during the outage.
# bats test_tags=long,plain
@test "a queue of 100 outlasts an outage" {
  needs queue
  beside queue "$BATS_TEST_DIRNAME/long-queue" --hold-until recovered 100
  eventually holds_or_ended queue
  stop_servers
  run ! on_new_host dex-lock run --wait 8 other -- true
  start_servers
  touch recovered
  wait_for 600 test -s queue.status
  ends_with 0 queue
}

# docs/reference/limits.md gives the longest queue of each store. Only that of a native server is longer, and
# ../cli/overload.bats tests it.
# bats test_tags=long,plain
@test "a queue that is longer than the store can keep serves every waiter that stays" {
  needs queue
  "$BATS_TEST_DIRNAME/long-queue" 1600
}
