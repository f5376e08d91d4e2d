# Clients and servers of version 0.2.0 keep what this version adds to a lock's record.
# bats file_tags=long
bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/json.bash
load ../lib/sshd.bash
load ../lib/kept_state.bash
load ../lib/released_programs.bash

setup_file() {
  released_programs
}

setup() {
  [ -n "${DEXLOCK_RELEASED_BIN-}" ] || skip "needs the git history or DEXLOCK_RELEASED_BIN"
  place_setup
  OLD=$DEXLOCK_RELEASED_BIN/dex-lock
  [[ $("$OLD" --version) == *0.2.0* ]]
}

teardown() {
  sshd_teardown
  place_teardown
}

old() {
  on_host old "$OLD" "$@"
}

# The keys and the value have their maximum length.
share_a_full_record() {
  local step long
  long=$(printf %096d 0)
  dex-lock run migrate -- dex-lock value migrate --set "$(printf %02048d 0)"
  for step in {101..420}; do dex-lock run --once "$long$step" migrate -- true; done
  dex-lock run --replace --order 42 migrate -- true
  old run migrate -- "$OLD" value migrate --set "$(printf %02048d 1)"
  old freeze migrate --note "$(printf %0200d 0)"
  old unfreeze migrate
  run -9 old run --once "${long}420" --done-exit-code 9 migrate -- true
  for step in {101..420}; do
    run -9 dex-lock run --once "$long$step" --done-exit-code 9 migrate -- true
  done
  run -120 dex-lock run --replace --order 41 migrate -- true
  # A job of the old client leaves the older keys alone.
  old run --once from-old migrate -- true
  dex-lock once migrate from-old
  dex-lock once migrate "${long}101"
}

@test "servers and clients of 0.2.0 keep 320 keys and the order" {
  PATH=$DEXLOCK_RELEASED_BIN:$PATH three_sockets
  share_a_full_record
}

@test "clients of 0.2.0 keep 320 keys and the order on current servers" {
  three_sockets
  share_a_full_record
}

@test "runs of 0.2.0 and of this version replace each other" {
  three_sockets
  on_host old beside first "$OLD" run --replace site -- sh -c 'touch first; exec sleep 1d'
  eventually test -e first
  beside second dex-lock run --replace --order 42 site -- sh -c 'touch second; exec sleep 1d'
  eventually test -e second
  old run --replace site -- true
  [ "$(status_of first) $(status_of second)" = "120 120" ]
}

@test "the Python package refuses an order that an agent of 0.2.0 would ignore" {
  one_store
  PATH=$DEXLOCK_RELEASED_BIN:$PATH PYTHONPATH=$BATS_TEST_DIRNAME/../../bindings/python \
    run -1 python3 -B -c 'import dexlock; dexlock.Lock("site", replace=True, order=1).acquire()'
  [[ $output == *"order needs a dex-lock program newer than 0.2.0"* ]]
}

@test "the Python package refuses a reservation key that an agent of 0.2.0 would ignore" {
  one_store
  for call in 'Lock("site").acquire()' 'reserve("site")'; do
    DEXLOCK_AS=p1 PATH=$DEXLOCK_RELEASED_BIN:$PATH PYTHONPATH=$BATS_TEST_DIRNAME/../../bindings/python \
      run -1 python3 -B -c "import dexlock; dexlock.$call"
    [[ $output == *"need a dex-lock program newer than 0.2.0"* ]]
  done
}

@test "run warns that servers of 0.2.0 cannot enforce --waiting-max above 64" {
  PATH=$DEXLOCK_RELEASED_BIN:$PATH three_sockets
  get-lock --owner first job 600
  beside high dex-lock run --waiting-max 65 job -- true
  beside low dex-lock run --verbose --waiting-max 64 job -- true
  eventually grep -q 'above 64 may have no effect' high.err
  eventually grep -q 'waiting: held by' low.err
  release-lock --owner first job
  [ "$(status_of high)" -eq 0 ]
  [ "$(status_of low)" -eq 0 ]
  run ! grep -q 'no effect' low.err
}

old_client_stays_out() {
  reserve_after_failed_run staging
  run -124 old run --try staging -- true
  [[ $output == *"this lock is reserved"* ]]
  run -1 old unfreeze staging
  run -1 old freeze staging
  is_reserved_for_pipeline staging
  on_host old beside waiter "$OLD" run --verbose staging -- touch ran
  eventually grep -q 'this lock is reserved' waiter.err
  dex-lock run --as pipeline staging -- test ! -e ran
  run -4 dex-lock run --as pipeline staging -- sh -c 'exit 4'
  dex-lock unreserve staging --as pipeline
  [ "$(status_of waiter)" -eq 0 ]
  # The old run has stored no outcome, and has kept the previous one.
  old run staging -- true
  [ "$(dex-lock show --json staging | json 'd["lock"]["last_run"]["exit_status"]')" -eq 4 ]
}

@test "a client of 0.2.0 stays out of a reserved lock on current servers" {
  three_sockets
  old_client_stays_out
}

@test "servers of 0.2.0 keep reservations and the last outcome" {
  PATH=$DEXLOCK_RELEASED_BIN:$PATH three_sockets
  old_client_stays_out
  run -0 --separate-stderr dex-lock history --json staging
  [ "$(json '[hold["outcome"]["exit_status"] for hold in d["holds"] if hold["outcome"]]' <<<"$output")" = '[4]' ]
  [ "$(json 'd["troubles"], d["holds"][-1]["token"], d["holds"][-1]["from_ms"] > 0' <<<"$output")" = '([], 1, True)' ]
}

@test "a plain SSH store of 0.2.0 keeps reservations and the last outcome" {
  export DEXLOCK_KEEPER_IDLE=0
  sshd_setup 1
  write_conf "$PLACE/conf" s1
  export DEXLOCK_CONF=$PLACE/conf
  old run other -- true
  old_client_stays_out
}

@test "unfreeze --force of 0.2.0 ends a reservation" {
  one_store
  reserve_after_failed_run staging
  old unfreeze --force staging
  old run --try staging -- true
  dex-lock unreserve staging --as pipeline
  dex-lock reserve --try staging --as other
  run -124 dex-lock run --try --as pipeline staging -- true
  old unfreeze --force staging
  dex-lock run --try staging -- true
  run -0 dex-lock prune --idle 0 --yes
  [[ $output == *"removed 1 lock" ]]
}

@test "a holder of 0.2.0 renews and releases its permit while another permit is reserved" {
  three_sockets
  old get-lock --owner me --of 2 pool 600
  dex-lock reserve --try pool --as pipeline --of 2
  old get-lock --owner me --of 2 pool 600
  run -124 dex-lock run --try --of 2 pool -- true
  old release-lock --owner me pool
  run -124 old run --try --of 2 pool -- true
  dex-lock run --try --of 2 pool -- true
  run -124 dex-lock run --try --of 2 --permits 2 pool -- true
}

@test "migrate of 0.2.0 leaves a reserved lock where it is" {
  one_store
  mkdir new
  echo "dir:$PLACE/new/store" >new/lock_servers
  reserve_after_failed_run staging
  run -1 old migrate --to new staging
  is_reserved_for_pipeline staging
}

old_client_reads_history() {
  old run nightly -- true
  run -3 dex-lock run nightly -- sh -c 'exit 3'
  old run nightly -- true
  dex-lock run nightly -- true
  old run nightly -- true
  [ "$(old history --json nightly | json 'd["troubles"], [hold["from_ms"] > 0 for hold in d["holds"]].count(True)')" = '([], 5)' ]
  [ "$(exit_statuses nightly)" = '[null, 0, null, 3, null]' ]
}

@test "a client of 0.2.0 reads the history of current servers" {
  three_sockets
  old_client_reads_history
}

@test "both versions share the history of a directory" {
  one_store
  old_client_reads_history
}
