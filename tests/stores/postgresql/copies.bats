# Which copies and changes of a table count as a restore, for new clients and for running ones.
bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash
load ../../lib/json.bash
load ../../lib/holders.bash
load ../../lib/postgresql.bash
load ../../lib/missing.bash

# A restore raises every token by at least this much.
GENERATION=$((2 ** 28))

setup_file() { postgresql_setup_file; }
teardown_file() { postgresql_teardown_file; }

setup() {
  postgresql_setup
  commands_setup "$URL"
  sql -c 'SET client_min_messages = warning' -c 'DROP DATABASE IF EXISTS copy WITH (FORCE)' \
    -c 'DROP DATABASE IF EXISTS renamed WITH (FORCE)'
}

teardown() {
  [ -n "${PLACE-}" ] || return 0
  cluster_teardown
  postgresql stop "$PLACE"/{pooler,second}
}

sql() {
  postgresql sql "$SERVER" "$@"
}

# Starts a client that keeps its connection, and has just read the root whenever it is asked for a lock.
start_worker() { # URL
  PYTHONPATH=$BATS_TEST_DIRNAME/../../../bindings/python PYTHONDONTWRITEBYTECODE=1 beside worker python3 -c '
import dexlock, os, sys, time
client = dexlock.Client(sys.argv[1])
with client.lock("other", wait=60):
    open("ready", "w").close()
while not os.path.exists("go"):
    time.sleep(0.02)
try:
    with client.lock("job", wait=2):
        sys.exit("the worker got the lock")
except dexlock.Error:
    pass' "$1"
  eventually test -e ready
}

worker_is_refused() {
  touch go
  ends_with 0 worker
}

must_wait() { # URL
  [[ $(DEXLOCK_SERVERS=$1 on_new_host dex-lock show unused 2>&1) == *'all locks are blocked'* ]]
}

@test "a dump that is restored in place stops the holder, and then gives higher tokens" {
  configured "$URL?max_timeout=12s"
  dex-lock run --timeout 8 job -- true
  postgresql client "$SERVER" pg_dump -Fc >dump
  start_holder holder --timeout 8 job
  postgresql client "$SERVER" pg_restore -d app --clean --single-transaction <dump
  must_wait "$URL?max_timeout=12s"
  [ "$(on_new_host next_token --timeout 8 job)" -gt "$GENERATION" ]
  run ! runs holder
}

@test "a running client notices a restore at once" {
  dex-lock run job -- true
  postgresql client "$SERVER" pg_dump -Fc >dump
  start_worker "$URL"
  postgresql client "$SERVER" pg_restore -d app --clean --single-transaction <dump
  worker_is_refused
}

@test "a dump in another database counts as a restore, even beside the original" {
  dex-lock run job -- true
  sql -c 'CREATE DATABASE copy OWNER app'
  postgresql client "$SERVER" pg_dump | sql -d copy -o /dev/null
  must_wait "${URL%/app}/copy"
  [ "$(next_token --try job)" = 2 ]
}

@test "a running client behind PgBouncer notices a copy on another server at once" {
  local why pooled
  why=$(postgresql available pooler) || skip_missing "$why"
  pooled=$(postgresql pooler "$PLACE/pooler" 0 "$SERVER" admin_users=app)
  postgresql start "$PLACE/second" 0
  dex-lock run job -- true
  postgresql client "$SERVER" pg_dump | postgresql sql "$PLACE/second" -o /dev/null
  start_worker "$pooled"
  postgresql redirect "$PLACE/pooler" "$PLACE/second"
  postgresql sql "$PLACE/pooler" -U app -d pgbouncer -c PAUSE -c RELOAD -c RESUME
  worker_is_refused
  must_wait "$pooled"
}

@test "VACUUM FULL and SET SCHEMA disturb neither a holder nor a new client" {
  local version
  start_holder holder --timeout 12 job
  sql -c 'VACUUM FULL dex_lock' -c 'ALTER TABLE dex_lock SET SCHEMA public'
  version=$(sql -c "SELECT version FROM dex_lock WHERE key = 'lock/job'")
  has_renewed() { [ "$(sql -c "SELECT version FROM dex_lock WHERE key = 'lock/job'")" != "$version" ]; }
  eventually has_renewed
  end_holder holder
  [ "$(next_token --try job)" = 2 ]
}

@test "a renamed database and a copy from a template need no wait, unless the copy replaces the original" {
  dex-lock run job -- true
  sql -d postgres -c 'CREATE DATABASE copy TEMPLATE app'
  [ "$(DEXLOCK_SERVERS=${URL%/app}/copy next_token --try job)" = 2 ]
  sql -c 'ALTER DATABASE copy RENAME TO renamed'
  [ "$(DEXLOCK_SERVERS=${URL%/app}/renamed next_token --try job)" = 3 ]
  sql -c 'CREATE DATABASE copy TEMPLATE renamed' -c 'DROP DATABASE renamed' -c 'ALTER DATABASE copy RENAME TO renamed'
  must_wait "${URL%/app}/renamed"
}
