# The option lock_schema of a Client.
bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash
load ../../lib/postgresql.bash

setup_file() { postgresql_setup_file; }
teardown_file() { postgresql_teardown_file; }

setup() {
  postgresql_setup
  commands_setup "$URL"
  sql -c 'SET client_min_messages = warning' -c 'DROP OWNED BY app CASCADE' -c 'GRANT ALL ON DATABASE app TO app' \
    -c 'CREATE SCHEMA public AUTHORIZATION app'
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
  DEXLOCK_SERVERS=$URL?lock_schema=locks run -125 dex-lock run --try job -- true
  [[ $output == *"is now empty or was reset"* ]]
}

@test "Node.js passes a schema as text, whatever it contains" {
  command -v node >/dev/null || skip "Node.js is not installed"
  local schema="a&port=1 %41?@/#'\"é"
  run -0 within "$PATIENCE" node -e '
    const [path, servers, lockSchema] = process.argv.slice(1);
    new (require(path).Client)({servers, lockSchema}).withLock("job", (lock) => console.log(lock.token));
  ' "$BINDINGS/node/dexlock.cjs" "$URL" "$schema"
  [ "$(schemas_with_table)" = "$schema" ]
}

@test "the option creates no second table beside the one in the search path" {
  dex-lock run job -- true
  run -1 python_token "$URL" locks
  [[ ${lines[-1]} == *"public.dex_lock"* ]]
  [ "$(schemas_with_table)" = public ]
  run -0 python_token "$URL" public
  [ "$output" = 2 ]
}
