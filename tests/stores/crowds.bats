# Crowds of waiters that die together. The simulator checks how long they delay the next job.
bats_require_minimum_version 1.5.0
load store.bash

# A reply lists eight waiters, so most of this crowd is hidden from the next job. The holder may hand the lock
# to the first of them, but no later job may.
outlive_crowd() { # SIGNAL ARGUMENT-OF-THE-NEXT-RUN...
  local name next
  start_holder first job
  for name in {1..20}; do on_host "$name" beside "$name" dex-lock run job -- touch ran; done
  eventually has_waiters job 20
  for name in {1..20}; do kill "-$1" -- "-${PID[$name]}"; done
  end_holder first
  next=$(next_token "${@:2}" job)
  [ "$next" -le $(($(<first.out) + 2)) ]
  [ "$(next_token --fence-previous 'touch fenced' job)" -eq $((next + 1)) ]
  [ ! -e fenced ]
  [ ! -e ran ]
}

# bats test_tags=postgresql
@test "later jobs pass a killed crowd without handing the lock to it" {
  needs queue
  outlive_crowd KILL
}

# bats test_tags=native
@test "later jobs pass a hung crowd, which is served when it continues" {
  needs queue
  outlive_crowd STOP
  for name in {1..20}; do kill -CONT -- "-${PID[$name]}"; done
  for name in {1..20}; do ends_with 0 "$name"; done
}

# A job that releases the lock has not seen the tickets that have just moved into its list.
# bats test_tags=long
@test "live waiters among dead ones fence nobody after the first has run" {
  needs queue
  start_holder first job
  for name in {1..16}; do
    on_host "$name" beside "$name" dex-lock run job -- printenv DEXLOCK_TOKEN
    eventually has_waiters job "$name"
  done
  for name in {1..16}; do ((name % 4 == 0)) || kill -STOP -- "-${PID[$name]}"; done
  end_holder first
  for name in 4 8 12 16; do ends_with 0 "$name"; done
  dex-lock history job # This explains a failure.
  [ "$(sort -n {4,8,12,16}.out | tail -n 1)" -le $(($(<first.out) + 5)) ]
}

# On S3 and Kubernetes, a ticket lasts longer than this wait.
# bats test_tags=long
@test "a new runner with a short wait passes a killed crowd" {
  needs queue
  outlive_crowd KILL --wait 15
}
