# An administrator has removed or overwritten keys with the store's own tools.
bats_require_minimum_version 1.5.0
load store.bash

# Prints the advice that an error must give on this store.
advice() {
  if [ "$KIND" = postgresql ]; then echo 'dex-lock restored'; else echo "docs/$KIND.md"; fi
}

# The holder would otherwise run until its lease ends, and report missing renewals.
# bats test_tags=kubernetes
@test "a holder stops when the store is emptied" {
  needs root-key
  start_holder holder job
  damage delete-all
  ends_with 121 holder
  cat holder.err
  grep -q "is lost: .*$(advice)" holder.err
  run -1 grep -E 'mount|remote_path|reconfigure' holder.err
}

# bats test_tags=postgresql
@test "a Client's error about an emptied store ends with a command that lets it start over" {
  needs root-key
  export PYTHONPATH=$BATS_TEST_DIRNAME/../../bindings/python PYTHONDONTWRITEBYTECODE=1
  local program='import dexlock, os, sys
try:
    with dexlock.Client(config_dir=os.environ["DEXLOCK_CONF"], state_dir="it\x27s | a; (b)") as locks:
        with locks.lock("job", wait=60) as held:
            print(held.token)
except dexlock.Error as error:
    sys.exit(str(error))'
  python3 -c "$program"
  damage delete-all
  run -1 python3 -c "$program"
  [[ $output == *"$(advice)"*"reset on purpose"* ]]
  env -u DEXLOCK_CONF -u DEXLOCK_STATE sh -c "${output##*run this instead: }"
  [ "$(python3 -c "$program")" = 1 ]
}

@test "locks without their root are refused" {
  needs root-key
  local state
  dex-lock run --timeout 120 job -- true
  damage delete-root
  run -78 on_new_host dex-lock list
  for state in "$PLACE/first" "$DEXLOCK_STATE" "$PLACE/second"; do
    DEXLOCK_STATE=$state run -125 within "$PATIENCE" dex-lock run other -- true
    [[ $output == *"has locks, but its root key was lost"*"$(advice)"* && $output != *empty* ]]
  done
}

@test "list names a damaged lock and shows the others" {
  needs root-key
  next_token broken
  damage overwrite-locks
  next_token intact
  run -1 --separate-stderr dex-lock list
  [[ $stderr == *"the list is incomplete"* ]]
  [[ $output == *intact* && $stderr == *"lock/broken is damaged"* && $stderr != *"no lock can"* ]]
  run ! dex-lock doctor --clock-time 0
}
