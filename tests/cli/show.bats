# What people read about one lock: show on a terminal, snoozes and notes.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/json.bash
load ../lib/agreement.bash

setup() {
  place_setup
}

teardown() {
  place_teardown
}

screen() {
  "$BATS_TEST_DIRNAME/on-terminal" '' nothing dex-lock show --patience 60 "$1" | tr -d '\r'
}

used_on_all_servers() {
  dex-lock run job -- true && all_servers_agree job
}

has_waiter() {
  [[ $(screen job) == *Waiting:* ]]
}

@test "a terminal shows the holder, the waiters and the last run" {
  serve a --listen "unix:$PLACE/a.sock"
  configured "unix:$PLACE/a.sock"
  [[ $(screen job) == 'job: free (no use of this name is recorded)'* ]]
  run -3 dex-lock run job -- sh -c 'exit 3'
  get-lock --owner me job 600
  ln -s "$(command -v sleep)" $'x\e[1m'
  beside waiter dex-lock run job -- $'./x\e[1m' 0
  eventually has_waiter
  run -0 screen job
  [[ $output == 'job: held'*'Holder: '*'Since: 2'*' ago)'*'Lease: token 2, timeout 10 min'*'Waiting: '*'x?[1m'* ]]
  [[ $output == *'Last run: failed with exit status 3'*'Last success: never'* && $output != *a.sock* ]]
  [[ $(dex-lock show job) == *'a.sock: held, last token 2'*'alone, timeout 600000 ms'* ]]
}

@test "only servers that disagree or fail are listed, and a minority cannot call a lock free" {
  three_sockets
  eventually init-lock
  eventually used_on_all_servers
  kill "${PID[c]}"
  status_of c
  dex-lock freeze job
  serve c --listen "unix:$PLACE/c.sock"
  run -0 screen job
  [[ $output == 'job: frozen'*'c.sock disagrees: free'* && $output != *[ab].sock* ]]
  kill "${PID[a]}" "${PID[b]}"
  status_of a
  status_of b
  run -0 screen job
  [[ $output == *'job: unknown'*'a.sock: cannot be reached'*'status 1,'* ]]
  run -1 dex-lock show job
  [[ $output == *'the state of job is unknown'*'c.sock: free'* ]]
  run -1 dex-lock show --json job
  show-lock job
  [ "$(dex-lock show --json job | json 'd["lock"]["held"]')" = null ]
  [ "$(dex-lock list --json | json 'd["locks"][0]["held"]')" = null ]
}

@test "a snooze appears in every view until it is ended" {
  one_store
  dex-lock once job --schedule @daily
  dex-lock once job --snooze 2h
  [[ $(screen job) == *'Schedule: '*'Next run: 2'*'(in '*'Alerts: snoozed by '*' until 2'* ]]
  for command in show list history; do
    [[ $(dex-lock "$command" job 2>&1) == *'snoozed by '*' until 2'* ]]
  done
  TERM=xterm "$BATS_TEST_DIRNAME/on-terminal" 'job is snoozed by' key:q dex-lock top
  [ "$(dex-lock show --json job | json 'sorted(d["lock"]["snooze"])')" = '["until_ms", "who"]' ]
  [ "$(dex-lock list --json | json 'd["locks"][0]["snooze"]["until_ms"] // 1000')" -gt "$(date +%s)" ]
  dex-lock once job --snooze 0
  [[ $(screen job && dex-lock show job && dex-lock list && dex-lock list --json) != *snooze* ]]
}

@test "a vertical bar in a note does not break a message" {
  one_store
  note='dump | | gzip \| x'
  dex-lock freeze frozen --note "$note"
  run -0 dex-lock reserve reserved --as key --note "$note"
  for name in frozen reserved; do
    run -124 dex-lock run --try "$name" -- true
    [[ $output == *"$note"* ]]
    [[ $(screen "$name") == *"$note"* && $(dex-lock list "$name") == *"$note"* ]]
  done
  mkfifo requests
  beside agent sh -c 'exec dex-lock agent <requests'
  exec {to}<>requests
  echo '{"id":1,"do":"acquire","name":"frozen"}' >&"$to"
  eventually grep -qF 'dump | | gzip' agent.out
  run -0 dex-lock unreserve reserved --force
  [[ $output == *"$note"* ]]
  [[ $(dex-lock show --json frozen | json 'd["lock"]["closed"]') == *"$note" ]]
}
