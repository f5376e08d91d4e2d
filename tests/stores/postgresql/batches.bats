# One process with many locks on PostgreSQL, whose updates share transactions.
bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash
load ../../lib/json.bash
load ../../lib/holders.bash
load ../../lib/postgresql.bash
load ../../lib/missing.bash

LOCKS=200
VALUE='a "quoted", {braced} \ value'

setup_file() { postgresql_setup_file; }
teardown_file() { postgresql_teardown_file; }

setup() {
  postgresql_setup
  commands_setup "$URL"
  export PYTHONPATH=$BATS_TEST_DIRNAME/../../../bindings/python PYTHONDONTWRITEBYTECODE=1
}

teardown() {
  [ -n "${PLACE-}" ] || return 0
  cluster_teardown
  postgresql stop "$PLACE/pooler"
}

sql() {
  postgresql sql "$SERVER" "$@"
}

# Starts a program that holds all locks until the file many.end exists, and that fails if it has lost one.
start_many() {
  beside many python3 -c 'import asyncio, os, sys, dexlock
async def main():
    locks = [dexlock.AsyncLock("job%d" % number, timeout=30) for number in range(int(sys.argv[1]))]
    assert all(await asyncio.gather(*(lock.acquire() for lock in locks)))
    await asyncio.gather(*(lock.store_value(sys.argv[2]) for lock in locks))
    print(max(lock.token for lock in locks), flush=True)
    while not os.path.exists("many.end"):
        await asyncio.sleep(0.1)
    await asyncio.gather(*(lock.release() for lock in locks))
asyncio.run(main())' "$LOCKS" "$VALUE"
  eventually holds_or_ended many
  runs many || { cat many.err && false; }
}

rows_have_changed() {
  [ "$(sql -c "SELECT count(*) FROM dex_lock JOIN earlier USING (key, version) WHERE key LIKE 'lock/%'")" -eq 0 ]
}

check_many_locks() {
  local number
  start_many
  # The waiters change their rows, so the holder's next batch has outdated versions of these.
  for number in 7 77 177; do
    run -124 next_token --try "job$number"
    on_host "w$number" beside "w$number" dex-lock run "job$number" -- printenv DEXLOCK_TOKEN
    eventually has_waiters "job$number" 1
  done
  sql -c 'CREATE TABLE earlier AS TABLE dex_lock'
  eventually rows_have_changed
  run -1 grep . w{7,77,177}.out
  end_holder many
  for number in 7 77 177; do
    ends_with 0 "w$number"
    [ "$(<"w$number.out")" -gt "$(<many.out)" ]
  done
  [ "$(sql -c "SELECT count(*), count(DISTINCT xmin::text) < count(*) FROM dex_lock WHERE key LIKE 'lock/%'")" = "$LOCKS|t" ]
  for number in 0 100 199; do
    [ "$(dex-lock value "job$number")" = "$VALUE" ]
    next_token --try "job$number"
  done
}

@test "a process takes, renews and releases hundreds of locks while others wait for some" {
  check_many_locks
}

@test "it does the same behind PgBouncer" {
  local why
  why=$(postgresql available pooler) || skip_missing "$why"
  configured "$(postgresql pooler "$PLACE/pooler" 0 "$SERVER")"
  check_many_locks
}

@test "a row that another transaction keeps locked does not stop the renewal of the other locks" {
  start_many
  beside blocker "$BATS_TEST_DIRNAME/../../servers/postgresql" sql "$SERVER" -c BEGIN \
    -c "SELECT FROM dex_lock WHERE key = 'lock/job100' FOR UPDATE" \
    -c "\\! touch $PLACE/blocking; until [ -e $PLACE/go ]; do /bin/sleep 0.05; done"
  eventually test -e blocking
  sql -c "CREATE TABLE earlier AS SELECT * FROM dex_lock WHERE key <> 'lock/job100'"
  eventually rows_have_changed
  touch go
  end_holder many
}
