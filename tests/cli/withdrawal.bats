# A process that gives up its request for a lock does not exit before the servers have confirmed that.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/served.bash

setup() {
  place_setup
  local port
  port=$(free_port)
  beside server "$FIXTURES/native" run "$PLACE/served" --listen "tcp://127.0.0.1:$port"
  export DEXLOCK_SERVERS=tcp://127.0.0.1:$port
  eventually dex-lock run job -- true
}

teardown() {
  place_teardown
}

@test "an interrupted run waits until its request has been withdrawn" {
  beside holder dex-lock run job -- sh -c 'echo started; exec sleep 600'
  eventually grep -q started "$PLACE/holder.out"
  beside waiter dex-lock run --verbose --timeout 300 job -- true
  eventually grep -q 'waiting: ' "$PLACE/waiter.err"
  kill -STOP "${PID[server]}"
  kill -TERM "${PID[waiter]}"
  run ! wait_for 2 test -s "$PLACE/waiter.status"
  kill -CONT "${PID[server]}"
  eventually test -s "$PLACE/waiter.status"
  [ "$(<"$PLACE/waiter.status")" = 143 ]
  run -1 grep warning "$PLACE/waiter.err"
}

@test "the agent releases a lock that is granted after its request has timed out" {
  mkfifo "$PLACE/requests"
  beside agent sh -c 'exec dex-lock agent <"$0"' "$PLACE/requests"
  exec {requests}<>"$PLACE/requests"
  echo '{"id":1,"do":"acquire","name":"other","timeout_ms":300000}' >&"$requests"
  eventually grep -q '"held"' "$PLACE/agent.out"
  kill -STOP "${PID[server]}"
  echo '{"id":2,"do":"acquire","name":"job","timeout_ms":300000,"wait_ms":3000}' >&"$requests"
  eventually grep -q '"refused"' "$PLACE/agent.out"
  exec {requests}>&-
  kill -CONT "${PID[server]}"
  eventually test -s "$PLACE/agent.status"
  run -0 dex-lock run --try job -- sh -c 'echo $DEXLOCK_TOKEN'
  [ "$output" = 3 ]
}

@test "an interrupted get-lock releases the lock that it is granted" {
  kill -STOP "${PID[server]}"
  beside call get-lock --owner script job 600 0 60
  eventually compgen -G "$DEXLOCK_STATE/state/owners/job/env-*"
  kill -TERM "${PID[call]}"
  kill -CONT "${PID[server]}"
  [ "$(status_of call)" = 143 ]
  run -0 dex-lock run --try job -- sh -c 'echo $DEXLOCK_TOKEN'
  [ "$output" = 3 ]
}
