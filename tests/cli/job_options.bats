# The order of runs with --replace, the keys of --once, and what happens to both during an outage or a freeze.
# ../stores/job_table.bash covers pairs of options.
bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
}

teardown() {
  place_teardown
}

says() {
  grep -q "$2" "$1.err"
}

stop_majority() {
  kill -KILL "${PID[a]}" "${PID[b]}"
  status_of a && status_of b
}

start_majority() {
  serve a --listen "unix:$PLACE/a.sock"
  serve b --listen "unix:$PLACE/b.sock"
}

@test "the run that started last wins, even if an older one reaches the servers after it has finished" {
  three_sockets
  dex-lock run site -- true
  stop_majority
  on_host m beside old dex-lock run --verbose --replace site -- touch old
  on_host n beside older dex-lock run --verbose --replaceable site -- touch older
  eventually says old 'waiting: '
  eventually says older 'waiting: '
  kill -STOP "${PID[old]}" "${PID[older]}"
  start_majority
  dex-lock run --replace site -- true
  kill -CONT "${PID[old]}" "${PID[older]}"
  [ "$(status_of old) $(status_of older)" = "120 120" ]
  [ ! -e old ]
  [ ! -e older ]
}

@test "a slow --before does not make a run newer" {
  one_store
  beside old dex-lock run --replace --before 'touch began; until [ -e go ]; do sleep 0.05; done' site -- true
  eventually test -e began
  dex-lock run --replace site -- true
  touch go
  [ "$(status_of old)" -eq 120 ]
}

@test "during a freeze the newest run supersedes the waiters, and it stops the holder only after the freeze" {
  three_sockets
  beside holder dex-lock run --replace --on-wanted 'dex-lock ask site --answer here' site -- sh -c 'touch held; exec sleep 1d'
  eventually test -e held
  dex-lock freeze site
  on_host m beside old dex-lock run --verbose --replace site -- echo old
  eventually says old 'on hold'
  on_host n beside new dex-lock run --verbose --replace site -- echo new
  [ "$(status_of old)" -eq 120 ]
  # The answer proves that the holder has read the record since then.
  run -1 dex-lock ask site --wait 600
  [[ $output == *"the holder answered: here"* ]]
  runs holder
  dex-lock unfreeze site
  [ "$(status_of holder) $(status_of new)" = "120 0" ]
  [ "$(cat old.out new.out)" = new ]
}

@test "with --order the highest number wins" {
  one_store
  beside holder dex-lock run --replace --order 42 site -- sh -c 'touch held; exec sleep 1d'
  eventually test -e held
  run -120 dex-lock run --replace --order 41 site -- touch ran
  [[ $output == *"its order is 42 and this run's is 41"* ]]
  runs holder
  dex-lock run --replace --order 0043 site -- true
  [ "$(status_of holder)" -eq 120 ]
  run -120 dex-lock run --replace --order 42 site -- touch ran
  [ ! -e ran ]
  dex-lock run --replace --order 43 site -- true
  # A run without a number resets the order.
  dex-lock run --replace site -- true
  dex-lock run --replace --order 1 site -- true
  run -64 dex-lock run --order 1 site -- true
  run -64 dex-lock run --replace --order -1 site -- true
  run -64 dex-lock run --replace --order v2 site -- true
}

@test "a job older than the latest 16 is still done, and can be reset" {
  local step
  one_store
  for step in {1..18}; do dex-lock run --once "step-$step" migrate -- true; done
  run -9 dex-lock run --verbose --once step-1 --done-exit-code 9 migrate -- true
  [[ $output == *"step-1 was already done"* ]]
  run -0 dex-lock once migrate step-1
  [[ $(dex-lock once migrate) == *"(and 2 older jobs"* ]]
  [[ $(dex-lock once migrate --json) == *'"older":2}' ]]
  dex-lock once migrate step-1 --reset
  run -1 dex-lock once migrate step-1
  run -0 dex-lock once migrate step-2
  dex-lock once migrate --reset
  run -1 dex-lock once migrate step-2
}

@test "a job that survives SIGHUP is done, and one that was asked to terminate is reported as not done" {
  one_store
  write_script job <<'END'
trap 'touch "got-$1"' HUP TERM
touch "ready-$1"
until [ -e "got-$1" ]; do sleep 0.05; done
END
  local signal
  for signal in HUP TERM; do
    beside "$signal" dex-lock run --once "$signal" --signals-to command report -- job "$signal"
    eventually test -e "ready-$signal"
    kill "-$signal" "${PID[$signal]}"
    [ "$(status_of "$signal")" -eq 0 ]
  done
  run -0 dex-lock once report HUP
  run -1 dex-lock once report TERM
  says TERM 'does not count as done'
}

@test "a finished job is recorded after an outage, unless a signal ends the attempt" {
  local name
  three_sockets
  for name in patient interrupted; do
    # shellcheck disable=SC2016
    beside "$name" dex-lock run --timeout 1000 --once today "$name" -- sh -c 'touch "$0"; until [ -e end ]; do sleep 0.05; done' "$name"
    eventually test -e "$name"
  done
  stop_majority
  touch end
  eventually says patient 'retrying for up to'
  eventually says interrupted 'retrying for up to'
  kill -TERM "${PID[interrupted]}"
  eventually says interrupted 'it may run again'
  start_majority
  [ "$(status_of patient) $(status_of interrupted)" = "0 0" ]
  run -0 dex-lock once patient today
}

# bats test_tags=long
@test "a client without saved state recovers a dead holder's permit while another holder is alive" {
  local name
  three_sockets
  for name in alive dead; do
    # shellcheck disable=SC2016
    on_host "$name" beside "$name" dex-lock run --of 2 --timeout 15 pool -- sh -c 'touch "$0"; exec sleep 1d' "$name"
    eventually test -e "$name"
  done
  kill -KILL "${PID[dead]}"
  takes_over() {
    rm -rf host-fresh
    on_host fresh dex-lock run --try --of 2 pool -- true
  }
  eventually takes_over
  runs alive
}

@test "a holder that has sent no heartbeat since a membership change does not count as dead" {
  one_store
  get-lock --owner me x 100000
  echo "dir:$PLACE/store2" >conf/lock_servers
  dex-lock reconfigure --yes --from "dir:$PLACE/store"
  run -124 on_host m within "$PATIENCE" dex-lock run --try x -- true
  [[ $output == *"held by"* ]]
}

@test "value and ask find the outer lock from a nested run in the background" {
  one_store
  dex-lock run a -- sh -c 'dex-lock run b -- dex-lock run c -- sh -c "dex-lock value a --set 1 && dex-lock ask b --answer no" & wait $!'
  [ "$(dex-lock value a)" = 1 ]
}

@test "a nested run neither replaces nor waits for the runs around it" {
  one_store
  run -124 within "$PATIENCE" dex-lock run --replace a -- dex-lock run --replace a -- true
  [[ $output == *"held by the enclosing dex-lock run"* ]]
  run -124 within "$PATIENCE" dex-lock run a --also b -- dex-lock run --any a b -- true
  [[ $output == *"held by the enclosing dex-lock run"* ]]
}

@test "ask reports a freeze" {
  one_store
  dex-lock freeze rig --note 'looking into a crash'
  run -0 dex-lock ask rig
  [[ $output == *"but it is frozen: looking into a crash; run dex-lock unfreeze rig"* ]]
}

@test "options of flock are explained" {
  one_store
  run -64 dex-lock run -n job -- true
  [[ $output == *"-n is an option of flock"*--try* ]]
  run -64 dex-lock run --timeout 5 -w5 job true
  [[ $output == *--wait* ]]
  run -64 dex-lock run job -c true
  [[ $output == *"sh -c"* ]]
  [ "$(dex-lock run job echo -n x)" = x ]
}
