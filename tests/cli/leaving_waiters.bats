# A waiter that gives up leaves the queue before it exits, or warns that it could not.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

WARNING='did not confirm that the request was withdrawn, so it may still be in the queue'

setup() {
  place_setup
}

teardown() {
  place_teardown
}

has_waiters() { # LOCK COUNT
  dex-lock show-lock "$1" | grep -q "waiting: $2\$"
}

@test "each kind of waiter warns if it cannot leave the queue, even from behind eight others" {
  local name to
  three_sockets
  get-lock --owner first job 600
  for name in 1 2 3 4 5 6 7 8; do
    beside "ahead$name" dex-lock run job -- true
  done
  eventually has_waiters job 8
  beside quiet dex-lock run --quiet job -- true
  beside reserve dex-lock reserve --as key job
  mkfifo requests
  beside agent sh -c 'exec dex-lock agent <requests'
  exec {to}<>requests
  echo '{"id":1,"do":"acquire","name":"job"}' >&"$to"
  eventually has_waiters job 11
  kill -KILL "${PID[b]}" "${PID[c]}"
  kill -TERM "${PID[quiet]}" "${PID[reserve]}"
  exec {to}>&-
  for name in quiet reserve agent; do
    status_of "$name"
    [ "$(grep -c 'request was withdrawn' "$name.err")" -eq 1 ]
    grep "$WARNING" "$name.err"
  done
}

@test "the agent withdraws the requests of a program that leaves a child behind, but releases nothing" {
  one_store
  get-lock --owner first job 600
  mkfifo requests
  write_script program <<'END'
dex-lock agent <requests >events &
echo $! >agent.pid
exec 3>requests
echo '{"id":1,"do":"acquire","name":"held","timeout_ms":600000}' >&3
echo '{"id":2,"do":"acquire","name":"job"}' >&3
sleep 600 &
until [ -e end ]; do sleep 0.05; done
END
  beside program program
  eventually grep -q '"event":"held"' events
  eventually has_waiters job 1
  touch end
  eventually sh -c '! kill -0 "$(cat agent.pid)" 2>/dev/null'
  release-lock --owner first job
  dex-lock run --try job -- true
  run -124 dex-lock run --try held -- true
}
