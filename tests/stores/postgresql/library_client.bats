# A library's Client on PostgreSQL: its option lock_schema, what inspect() costs, and waits that no holder explains.
bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash
load ../../lib/json.bash
load ../../lib/holders.bash
load ../../lib/postgresql.bash
load ../../lib/missing.bash

setup_file() { postgresql_setup_file; }
teardown_file() { postgresql_teardown_file; }

setup() {
  postgresql_setup
  commands_setup "$URL"
  sql -c 'SET client_min_messages = warning' -c 'ALTER ROLE app LOGIN' -c 'DROP OWNED BY app CASCADE' \
    -c 'GRANT ALL ON DATABASE app TO app' -c 'CREATE SCHEMA public AUTHORIZATION app'
  BINDINGS=$BATS_TEST_DIRNAME/../../../bindings
  export PYTHONPATH=$BINDINGS/python PYTHONDONTWRITEBYTECODE=1
}

teardown() {
  [ -z "${PLACE-}" ] || cluster_teardown
}

sql() {
  postgresql sql "$SERVER" "$@"
}

schemas_with_table() {
  sql -c "SELECT string_agg(schemaname, ' ' ORDER BY schemaname) FROM pg_tables WHERE tablename = 'dex_lock'"
}

python_token() { # URL SCHEMA
  within "$PATIENCE" python3 -c '
import dexlock, sys
with dexlock.Client(sys.argv[1], lock_schema=sys.argv[2]).lock("job", timeout=400 if "max_" in sys.argv[1] else 30) as lock:
    print(lock.token)' "$@"
}

@test "the option selects the locks and the saved state of the URL parameter" {
  run -0 python_token "$URL" locks
  [ "$output" = 1 ]
  run -0 python_token "$URL?lock_schema=locks&max_timeout=400" locks
  [ "${lines[-1]}" = 2 ]
  [ "$(schemas_with_table)" = locks ]
  sql -c 'DROP TABLE locks.dex_lock'
  DEXLOCK_SERVERS="$URL?lock_schema=locks" run -125 dex-lock run --try job -- true
  [[ $output == *"is now empty or was reset"* ]]
}

@test "Node.js passes a schema as text, whatever it contains" {
  command -v node >/dev/null || skip_missing "Node.js is not installed"
  local schema="a&port=1 %41?@/#'\"é"
  run -0 within "$PATIENCE" node -e '
    const [path, servers, lockSchema] = process.argv.slice(1);
    new (require(path).Client)({servers, lockSchema}).withLock("job", (lock) => console.log(lock.token));
  ' "$BINDINGS/node/dexlock.cjs" "$URL" "$schema"
  [ "$(schemas_with_table)" = "$schema" ]
}

@test "the option creates no second table beside an existing one" {
  run -0 python_token "$URL" public
  run -1 python_token "$URL" locks
  [[ ${lines[-1]} == *"public.dex_lock"* ]]
  [ "$(schemas_with_table)" = public ]
  run -0 python_token "$URL" public
  [ "$output" = 2 ]
}

@test "inspect creates no table, and keeps its login once the store is in use" {
  run -0 within "$PATIENCE" python3 -c '
import dexlock, subprocess, sys
def sql(text):
    return subprocess.check_output([sys.argv[2], "sql", sys.argv[3], "-c", text], text=True).split()
def logins():
    return sql("SELECT pid FROM pg_stat_activity WHERE usename = \x27app\x27 AND pid <> pg_backend_pid()")

client = dexlock.Client(sys.argv[1])
assert client.inspect("job").holders == []
assert sql("SELECT tablename FROM pg_tables WHERE tablename = \x27dex_lock\x27") == []
subprocess.run(["dex-lock", "run", "job", "true"], check=True)
client.inspect("job")
before = logins()
for _ in range(20):
    client.inspect("job")
    assert logins() and set(logins()) <= set(before)
' "$URL" "$BATS_TEST_DIRNAME/../../servers/postgresql" "$SERVER"
}

# Gives each of the 16 registry rows as many names as it can take.
fill_registry() {
  sql -c "DELETE FROM dex_lock WHERE key LIKE 'registry/_'" -c "
    INSERT INTO dex_lock SELECT 'registry/' || to_hex(shard), 1, 'dex-lock-registry-1 1 5000 0 5000 ' ||
      (SELECT string_agg(lpad(to_hex(n), 16, '0') || ':1001:30000', ' ' ORDER BY n) FROM generate_series(1, 5000) AS n)
    FROM generate_series(0, 15) AS shard"
}

@test "a full registry and a damaged lock end an unlimited wait" {
  postgresql_old_table
  dex-lock run broken -- true
  sql -c "UPDATE dex_lock SET value = 'garbage' WHERE key = 'lock/broken'"
  fill_registry
  run -0 within "$PATIENCE" python3 -c '
import dexlock, sys
for name, wait in ("new", None), ("new", 0), ("broken", None):
    try:
        dexlock.Client(sys.argv[1]).lock(name, wait=wait).acquire()
    except dexlock.Error as error:
        print(error.code, error)' "$URL"
  [[ ${lines[0]} == "store_full "*"dex-lock prune"* && ${lines[1]} == "${lines[0]}" ]]
  [[ ${lines[2]} == "store_damaged "*"lock/broken is damaged"* ]]
  run -124 within "$PATIENCE" dex-lock run new -- true
  [[ $output == *"too many lock names"* ]]
}

# Waits for three locks. Its standard error is in waiter.err.
start_waiter() {
  beside waiter python3 -c '
import asyncio, dexlock, sys
async def take(name):
    async with client.async_lock(name):
        pass
async def main():
    await asyncio.gather(*map(take, "abc"))
client = dexlock.Client(sys.argv[1], lock_schema="locks")
asyncio.run(main())' "$URL"
  eventually grep -q 'warning: still waiting for lock [abc]: ' waiter.err
}

@test "an outage is logged once for all locks, and the wait continues" {
  dex-lock run a -- true
  postgresql halt "$SERVER"
  start_waiter
  postgresql restart "$SERVER"
  ends_with 0 waiter
  [ "$(grep -c 'still waiting' waiter.err)" -eq 1 ]
}

@test "the wait for a stand-in is logged" {
  dex-lock run --timeout 4m a -- true
  sql -c "DELETE FROM dex_lock WHERE key = 'lock/a'"
  start_waiter
  grep 'lock a: .*for up to' waiter.err
  run -0 python3 -c 'import dexlock; holder, = dexlock.inspect("a").holders; print(holder.stand_in, holder.silent_for)'
  [ "$output" = "True None" ]
}

@test "the wait for a frozen lock is logged, but not the wait for a holder" {
  start_holder holder --timeout 4m a
  dex-lock freeze b
  start_waiter
  eventually has_waiters a 1
  dex-lock unfreeze b
  end_holder holder
  ends_with 0 waiter
  [[ $(grep 'still waiting' waiter.err) == *"for lock b: "* && $(grep -c 'still waiting' waiter.err) -eq 1 ]]
}

@test "a refused login is logged, and a waiter retries it" {
  start_holder holder --timeout 4m a
  beside waiter python3 -c 'import dexlock; dexlock.Lock("a").acquire()'
  eventually has_waiters a 1
  sql -o /dev/null -c 'ALTER ROLE app NOLOGIN' -c "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'"
  eventually grep 'still waiting for lock a: ' waiter.err
  sql -c 'ALTER ROLE app LOGIN'
  touch holder.end
  ends_with 0 waiter
}

@test "a reset ends the unlimited wait of a client that was already connected" {
  run -1 within "$PATIENCE" python3 -c '
import dexlock, subprocess, sys
with dexlock.Lock("a"):
    pass
subprocess.run([sys.argv[1], "sql", sys.argv[2], "-c", "DROP TABLE dex_lock"], check=True)
dexlock.Lock("a").acquire()' "$BATS_TEST_DIRNAME/../../servers/postgresql" "$SERVER"
  [[ ${lines[-1]} == "dexlock._errors.Error: "*"is now empty or was reset"* ]]
}

@test "a client that has seen a reset recreates no table, and works again after the remedy that it prints" {
  sql -c "DROP ROLE IF EXISTS guarded; CREATE ROLE guarded LOGIN PASSWORD 'secret' IN ROLE app"
  within "$PATIENCE" python3 -c '
import dexlock, os, subprocess, sys
def sql(text):
    return subprocess.check_output([sys.argv[2], "sql", sys.argv[3], "-c", text], text=True).strip()
def error_of(call):
    try:
        call()
    except dexlock.Error as error:
        return str(error)
def use():
    with client.lock("a"):
        pass

client = dexlock.Client(sys.argv[1], lock_schema="locks")
use()
sql("DROP TABLE dex_lock")
assert error_of(lambda: client.inspect("a"))
remedy = error_of(use).split("run this instead: ")[1]
assert sql("SELECT to_regclass(\x27dex_lock\x27)") == ""
assert "secret" not in remedy, remedy
assert "PGPASSWORD" in subprocess.run(remedy, shell=True, capture_output=True, text=True).stderr
subprocess.run(remedy, shell=True, check=True, env=dict(os.environ, PGPASSWORD="secret"))
assert "now belong to group" in error_of(use)  # This request was made for the old group.
use()' "${URL/app@/guarded:secret@}" "$BATS_TEST_DIRNAME/../../servers/postgresql" "$SERVER"
}

# Without a new handshake, the request would fail only when its reply is overdue, which is after five seconds.
# bats test_tags=timed
@test "every request after a reset fails with its cause, even within a short wait" {
  run -0 within "$PATIENCE" python3 -c '
import dexlock, subprocess, sys
with dexlock.Lock("a"):
    pass
subprocess.run([sys.argv[1], "sql", sys.argv[2], "-c", "DROP TABLE dex_lock"], check=True)
for wait in None, 4, 4:
    try:
        with dexlock.Lock("a", wait=wait):
            pass
    except dexlock.Error as error:
        print(error.code)' "$BATS_TEST_DIRNAME/../../servers/postgresql" "$SERVER"
  [ "${lines[*]: -3}" = 'bad_config bad_config bad_config' ]
}
