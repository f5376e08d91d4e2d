# Waiting in line: who came first is served first, and the lock goes on without a gap.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
  one_store
}

teardown() {
  place_teardown
}

# in_line NAME: a command that waits for the lock and writes its name when it runs.
in_line() {
  beside "$1" dex-lock run --verbose job -- sh -c "echo $1 >>order"
  eventually grep -q 'waiting: held by' "$1.err"
  eventually has_ticket "$1"
}

# A ticket is on the server soon after the waiter has said that it waits: until then the next one
# could draw the same number.
has_ticket() {
  [ "$(tickets)" -ge "$(grep -c . names)" ]
}

shows() {
  dex-lock show-lock "$1" | grep -q "$2"
}

tickets() {
  dex-lock show-lock job | sed -n 's/.* waiting: \([0-9]*\).*/\1/p' | sort -n | head -n 1
}

somebody_waits() {
  [ "$(tickets)" != '' ]
}

@test "a script that calls get-lock again and again has its turn among commands that wait all the time" {
  local name
  write_script busy <<'EOF'
until [ -e "$PLACE/enough" ]; do
  dex-lock run job -- sleep 0.1
done
EOF
  for name in a b c; do
    beside "$name" busy
  done
  eventually somebody_waits
  eventually get-lock --owner me job 30 0 1
  get-lock --owner me job 30 0 1
  release-lock --owner me job
  eventually get-lock --owner me job 30 0 1
  release-lock --owner me job
  touch enough
  for name in a b c; do
    [ "$(status_of "$name")" -eq 0 ]
  done
}

@test "who waits is shown, and leaves the line when it gives up" {
  get-lock --owner first job
  echo a >names
  in_line a
  run -0 show-lock --owner first job
  [[ $output == *"token 1, $(id -un)@$(uname -n) pid "* ]]
  [[ $output == *"waiting: 1"* ]]
  [[ $output == *"pid ${PID[a]}"* ]]
  kill -TERM "${PID[a]}"
  eventually test -s a.status
  run -0 show-lock --owner first job
  [[ $output != *"waiting: 1"* ]]
  release-lock --owner first job
  get-lock --owner second job
}

@test "a waiter that has gone costs some seconds, not its timeout, whoever hands the lock on" {
  local by
  for by in release break handover lift; do
    on_host regular get-lock --owner earlier "$by"
    on_host regular release-lock --owner earlier "$by"
    get-lock --owner me "$by" 600
    DEXLOCK_STATE=$PLACE/host-gone beside "gone-$by" dex-lock run --verbose --timeout 600 "$by" -- touch ran
    eventually grep -q 'waiting: held by' "gone-$by.err"
    eventually shows "$by" 'waiting: 1'
    kill -KILL -- "-${PID[gone-$by]}"
  done
  release-lock --owner me release
  dex-lock break break --token 2
  dex-lock handover --owner me handover
  on_host other dex-lock freeze lift
  release-lock --owner me lift
  dex-lock unfreeze lift
  for by in release break handover lift; do
    shows "$by" 'token 3, '
    DEXLOCK_STATE=$PLACE/host-regular beside "$by" dex-lock run "$by" -- true
  done
  for by in release break handover lift; do
    [ "$(status_of "$by")" -eq 0 ]
  done
  [ ! -e ran ]
}

@test "release-lock takes a script out of the line of each lock server" {
  local name
  configured "dir:$PLACE/a dir:$PLACE/b dir:$PLACE/c"
  for name in job{1..20}; do
    get-lock --owner first "$name" 600
    # A script joins the queue with a second call within two steps, so a long STEP keeps the speed out of this test.
    run -1 get-lock --owner gone "$name" 600 0 100
    run -1 get-lock --owner gone "$name" 600 0 100
    shows "$name" 'waiting: 1'
    release-lock --owner gone "$name"
    run -1 shows "$name" 'waiting: 1'
  done
}

# The waiter is stopped when its ticket stands, so only the release itself can hand the lock over; the
# holder renews too rarely to have heard of it.
@test "with --fifo a release hands over to who came after the last renewal, without it does not" {
  local fifo
  # shellcheck disable=SC2016
  write_script stay <<<'touch in; while [ ! -e end ]; do sleep 0.02; done'
  echo a >names
  for fifo in --fifo ''; do
    rm -f in end a.err
    # shellcheck disable=SC2086
    beside holder dex-lock run $fifo --timeout 600 job -- stay
    eventually test -e in
    in_line a
    stop_between_writes "${PID[a]}"
    touch end
    [ "$(status_of holder)" -eq 0 ]
    run -0 show-lock --owner first job
    if [ -n "$fifo" ]; then
      [[ $output == *"    token 2, "*"pid ${PID[a]}"* ]]
    else
      [[ $output == *": free, last token "* ]]
    fi
    kill -CONT "${PID[a]}"
    [ "$(status_of a)" -eq 0 ]
  done
}

@test "get-lock does not overtake those who wait" {
  get-lock --owner first job
  echo a >names
  beside a dex-lock run --verbose job -- sh -c 'echo in; exec sleep 3600'
  eventually grep -q 'waiting: held by' a.err
  eventually has_ticket
  release-lock --owner first job
  run -1 get-lock --owner second job
  eventually grep -qx in a.out
  run -1 get-lock --owner second job
  kill -TERM "${PID[a]}"
  eventually get-lock --owner second job
}

@test "a writer that waits is not starved by readers that come and go" {
  get-lock --owner r1 --shared job
  echo w >names
  beside w dex-lock run --verbose job -- sh -c 'echo in; exec sleep 3600'
  eventually grep -q 'waiting: held by' w.err
  eventually has_ticket
  run -1 get-lock --owner r2 --shared job
  release-lock --owner r1 job
  run -1 get-lock --owner r2 --shared job
  eventually grep -qx in w.out
}

waits_on_all() {
  [ "$(dex-lock show-lock job | grep -c "$1")" -eq 3 ]
}

@test "a server that comes back has the lock handed to nobody who left while it was away" {
  three_sockets
  get-lock --owner first job 600
  beside gone dex-lock run job -- true
  eventually waits_on_all "pid ${PID[gone]} "
  kill -KILL "${PID[a]}"
  eventually test -s a.status
  kill -TERM "${PID[gone]}"
  eventually test -s gone.status
  serve a --listen "unix:$PLACE/a.sock"
  [[ $(dex-lock show-lock job) != *"pid ${PID[gone]} "* ]]
  run -0 dex-lock list --json
  [[ $output == *'"job"'* && $output != *"pid ${PID[gone]} "* ]]
  beside next dex-lock run job -- sh -c 'echo "$DEXLOCK_TOKEN"'
  eventually waits_on_all "pid ${PID[next]} "
  release-lock --owner first job
  [ "$(status_of next)" -eq 0 ]
  [ "$(<next.out)" = 2 ]
}

serves_70_in_order() {
  local number
  get-lock --owner first job 3600
  for number in $(seq 70); do
    echo "$number" >>names
    in_line "$number"
  done
  run -119 within 60 dex-lock run --waiting-max 70 job -- true
  [[ $(dex-lock show --json job) == *'"unlisted_waiters":6'* ]]
  release-lock --owner first job
  for number in $(seq 70); do
    [ "$(status_of "$number")" -eq 0 ]
  done
  diff names order
}

# bats test_tags=long,plain
@test "70 commands keep their order in a directory, and are all counted" {
  serves_70_in_order
}

# bats test_tags=long
@test "70 commands keep their order on native servers, and are all counted" {
  three_sockets
  serves_70_in_order
}
