# The place of the table: the schema of a new one, who may use it, and its move out of public.
bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash
load ../../lib/json.bash
load ../../lib/holders.bash
load ../../lib/postgresql.bash
load ../../lib/missing.bash

setup_file() {
  postgresql_setup_file
  [ ! -e "$BATS_FILE_TMPDIR/server" ] || postgresql sql "$BATS_FILE_TMPDIR/server" \
    -c 'CREATE ROLE backup LOGIN; CREATE ROLE worker LOGIN; CREATE ROLE migrator LOGIN; CREATE ROLE anon'
}
teardown_file() { postgresql_teardown_file; }

setup() {
  postgresql_setup
  commands_setup "$URL"
  sql -c 'SET client_min_messages = warning' -c 'DROP SCHEMA IF EXISTS staging, production, shop, shop_locks, staging_locks CASCADE'
}

teardown() {
  [ -n "${PLACE-}" ] || return 0
  cluster_teardown
  postgresql stop "$PLACE/pooler"
}

sql() {
  postgresql sql "$SERVER" "$@"
}

token_at() { # URL
  DEXLOCK_SERVERS=$1 next_token --try job
}

schemas_with_table() {
  sql -c "SELECT string_agg(schemaname, ' ' ORDER BY schemaname) FROM pg_tables WHERE tablename = 'dex_lock'"
}

start_pooler() { # [SETTING...]
  local why
  why=$(postgresql available pooler) || skip_missing "$why"
  POOLED=$(postgresql pooler "$PLACE/pooler" 0 "$SERVER" "$@")
}

table_in_public() { # [COLLATION]
  sql -U app -c "CREATE TABLE public.dex_lock (key text COLLATE ${1:-\"C\"} PRIMARY KEY, version bigint NOT NULL, value text NOT NULL)"
}

@test "a new table has its own schema, which the application's other roles can use" {
  sql -c 'ALTER DEFAULT PRIVILEGES FOR ROLE migrator IN SCHEMA public GRANT SELECT ON TABLES TO backup' \
    -c 'ALTER DEFAULT PRIVILEGES FOR ROLE migrator IN SCHEMA public GRANT ALL ON TABLES TO worker, anon'
  [ "$(token_at "$URL" 2>&1)" = 1 ]
  [ "$(schemas_with_table)" = locks ]
  [ "$(token_at "${URL/app@/worker@}")" = 2 ]
  [ "$(token_at "${URL/app@/migrator@}?lock_schema=locks&lock_schema_check=strict")" = 3 ]
  [ "$(token_at "$URL?options=-csearch_path%3Dpublic")" = 4 ]
  [[ $(postgresql client "$SERVER" pg_dump -U backup) == *lock/job* ]]
  run ! sql -U backup -c 'DELETE FROM locks.dex_lock'
  run ! sql -c 'SET ROLE anon' -c 'TABLE locks.dex_lock'
  [[ $(dex-lock doctor --clock-time 0) != *--upgrade* ]]
}

@test "a user who may not create the schema gets SQL that works, and no table in public" {
  local url=${URL/app@/worker@}
  sql -c 'GRANT CREATE ON SCHEMA public TO worker'
  DEXLOCK_SERVERS=$url run ! dex-lock status
  [[ $output == *'CREATE SCHEMA'* ]]
  run -125 token_at "$url"
  [ -z "$(schemas_with_table)" ]
  sql -c "$(grep -o 'CREATE SCHEMA.*;' <<<"$output")"
  DEXLOCK_SERVERS=$url dex-lock status
  [ -z "$(schemas_with_table)" ]
  [ "$(token_at "$url")" = 1 ]
  [ "$(schemas_with_table)" = locks ]
}

@test "a URL with its own search path never uses another schema's table, and only SQL creates a second one" {
  local production="$URL?options=-csearch_path%3Dproduction" staging="$URL?options=-csearch_path%3Dstaging,public"
  sql -U app -c 'CREATE SCHEMA staging' -c 'CREATE SCHEMA production'
  [ "$(token_at "$production")" = 1 ]
  [ "$(token_at "$URL")" = 2 ]
  [ "$(PGOPTIONS=-csearch_path=staging token_at "$URL")" = 3 ]
  run -125 token_at "$URL?lock_schema=locks"
  DEXLOCK_SERVERS="$URL?lock_schema=public" run ! dex-lock list
  run -125 token_at "$staging"
  [[ $output == *'keeps locks in production.dex_lock'* && $(schemas_with_table) == production ]]
  sql -U app -c "$(grep -o 'CREATE TABLE.*;' <<<"$output")"
  [ "$(token_at "$staging")" = 1 ]
  run -125 token_at "$URL"
  [[ $output == *'production.dex_lock and staging.dex_lock'*lock_schema* ]]

  sql -c 'DROP TABLE staging.dex_lock' -c 'CREATE SCHEMA locks AUTHORIZATION app' -c 'ALTER TABLE production.dex_lock SET SCHEMA locks'
  run -125 on_new_host token_at "$staging"
  [[ $output == *'keeps locks in locks.dex_lock'* ]]
}

@test "a search path whose schema does not exist yet gets a table beside it" {
  local shop="$URL?options=-csearch_path%3DSHOP,public"
  [ "$(token_at "$shop")" = 1 ]
  [ "$(schemas_with_table)" = shop_locks ]
  sql -U app -c 'CREATE SCHEMA shop'
  [ "$(token_at "$shop")" = 2 ]
  run -125 token_at "$URL?options=-csearch_path%3Dstaging,public"
  [[ $output == *'keeps locks in shop_locks.dex_lock'* ]]
  sql -U app -c "$(grep -o 'CREATE SCHEMA.*;' <<<"$output")"
  [ "$(token_at "$URL?options=-csearch_path%3Dstaging,public")" = 1 ]
}

@test "an older dump that brings the table back into public does not divert any client" {
  table_in_public
  token_at "$URL"
  postgresql client "$SERVER" pg_dump --table public.dex_lock >dump
  dex-lock database --upgrade --yes
  [ "$(token_at "$URL")" = 2 ]
  sql -o /dev/null <dump
  [ "$(token_at "$URL?lock_schema=locks")" = 3 ]
  [[ $(dex-lock doctor --clock-time 0) == *'table locks.dex_lock'*'separate lock tables (public)'* ]]
  [ "$(token_at "$URL")" = 4 ]
  [ "$(token_at "$URL?lock_schema=public")" = 5 ]
}

start_together() { # COUNT URL
  local number
  for ((number = 0; number < $1; number++)); do
    DEXLOCK_SERVERS=$2 on_host "host$number" beside "client$number" dex-lock run job -- sh -c 'echo "$DEXLOCK_TOKEN" >>tokens'
  done
  for ((number = 0; number < $1; number++)); do
    ends_with 0 "client$number"
  done
  sort -cnu tokens
  [ "$(schemas_with_table)" = locks ]
}

@test "clients that start together on a new database share one table" {
  start_together "$([ -n "${DEXLOCK_LONG-}" ] && echo 100 || echo 8)" "$URL"
}

@test "they also do behind PgBouncer" {
  start_pooler
  start_together "$([ -n "${DEXLOCK_LONG-}" ] && echo 100 || echo 8)" "$POOLED"
}

have_renewed() { # COUNT
  [ "$(sql -c "SELECT count(*) FROM dex_lock JOIN earlier USING (key) WHERE key LIKE 'lock/%' AND dex_lock.version <> earlier.version")" = "$1" ]
}

@test "holders and waiters follow the move, whichever way their URLs name public" {
  local number urls
  start_pooler ignore_startup_parameters=options
  urls=("${URL/app@/worker@}" "$URL?lock_schema=public" "$URL?options=-csearch_path%3Dstaging,public,production"
    "$POOLED" "$POOLED?options=-csearch_path%3Dstaging,public")
  table_in_public
  sql -U app -c 'GRANT SELECT, INSERT, UPDATE, DELETE ON dex_lock TO worker, anon' -c 'GRANT SELECT ON dex_lock TO backup' \
    -c 'CREATE SCHEMA staging' -c 'CREATE SCHEMA production CREATE TABLE dex_lock (LIKE public.dex_lock INCLUDING ALL)' \
    -c 'GRANT USAGE ON SCHEMA staging, production TO backup' -c 'GRANT SELECT ON production.dex_lock TO backup'
  for number in "${!urls[@]}"; do
    DEXLOCK_SERVERS=${urls[number]} start_holder "holder$number" --timeout 12 "job$number"
  done
  DEXLOCK_SERVERS=${urls[1]} beside waiter dex-lock run job0 -- printenv DEXLOCK_TOKEN
  eventually has_waiters job0 1
  [[ $(dex-lock doctor --clock-time 0) == *'in the schema public'*'0.9.0, run dex-lock database --upgrade'* ]]

  run -0 dex-lock database --upgrade --yes
  [[ $output == *'has moved to locks.dex_lock'*0.9.0* ]]
  sql -c 'CREATE TABLE earlier AS TABLE dex_lock'
  eventually have_renewed "${#urls[@]}"
  for number in "${!urls[@]}"; do
    DEXLOCK_SERVERS=${urls[number]} run -124 on_new_host dex-lock run --try "job$number" -- true
    end_holder "holder$number"
  done
  ends_with 0 waiter
  [ "$(schemas_with_table)" = 'locks production' ]
  [ -z "$(sql -c 'TABLE production.dex_lock' -c 'DROP TABLE earlier')" ]
  [[ $(postgresql client "$SERVER" pg_dump -U backup) == *lock/job0* ]]
  run ! sql -c 'SET ROLE anon' -c 'TABLE locks.dex_lock'
  [ "$(dex-lock database --upgrade --yes)" = 'the table was upgraded already' ]
}

@test "a move that is not possible says why, and leaves the table in use" {
  table_in_public
  sql -c 'GRANT ALL ON dex_lock TO worker, migrator'
  token_at "$URL"
  DEXLOCK_SERVERS=${URL/app@/worker@} run ! dex-lock database --upgrade --yes
  [[ $output == *'still in the schema public (must be owner'*administrator* ]]
  sql -c 'ALTER TABLE dex_lock OWNER TO migrator' -c 'GRANT ALL ON dex_lock TO app'
  export DEXLOCK_SERVERS=${URL/app@/migrator@}
  run ! dex-lock database --upgrade --yes
  [[ $output == *'permission denied for database'*'CREATE SCHEMA locks'* ]]
  sql -c 'CREATE SCHEMA locks' -c 'GRANT ALL ON SCHEMA locks TO migrator'
  run ! dex-lock database --upgrade --yes
  [[ $output == *'cannot grant the schema locks to'* ]]
  sql -c 'ALTER SCHEMA locks OWNER TO migrator' -c 'CREATE TABLE locks.dex_lock ()'
  run ! dex-lock database --upgrade --yes
  [[ $output == *'locks.dex_lock exists'* ]]
  sql -c 'DROP TABLE locks.dex_lock'
  beside backup "$BATS_TEST_DIRNAME/../../servers/postgresql" sql "$SERVER" -c BEGIN -c 'SELECT FROM dex_lock' \
    -c "\\! touch $PLACE/reading; until [ -e $PLACE/go ]; do /bin/sleep 0.05; done" -c ROLLBACK
  eventually test -e reading
  run ! dex-lock database --upgrade --yes
  [[ $output == *'a long transaction'* ]]
  [ "$(token_at "$URL")" = 2 ]
  touch go
  ends_with 0 backup
  dex-lock database --upgrade --yes
  [ "$(token_at "${URL/app@/worker@}")" = 3 ]
}

@test "doctor warns if a migration tool manages the table's schema" {
  token_at "$URL"
  sql -c 'CREATE TABLE public.alembic_version ()'
  [[ $(dex-lock doctor --clock-time 0) != *migration* ]]
  sql -c 'CREATE TABLE locks.alembic_version ()' -c 'CREATE TABLE locks."SequelizeMeta" ()'
  [[ $(dex-lock doctor --clock-time 0) == *'a migration tool (SequelizeMeta, alembic_version)'* ]]
}

# This collation ignores punctuation, like en_US.UTF-8.
@test "a table with another collation works" {
  sql -U app -c "CREATE COLLATION english (provider = icu, locale = 'en-US-u-ka-shifted')"
  table_in_public english
  dex-lock run user:2 -- true
  dex-lock run User_3 -- true
  start_holder holder --timeout 4m user:1
  [ "$(dex-lock list | grep -ci '^user')" = 3 ]
  [ "$(dex-lock list 'user:*' | grep -ci '^user')" = 2 ]
  run ! dex-lock database --failover-wait 30s --yes
  [[ $output == *'the lock user:1 has a holder'* ]]
  [[ $(dex-lock prune 'user:*' --idle 0 --yes) == *'removed 1 lock'* ]]
  sql -c "$(dex-lock doctor --clock-time 0 | grep -o 'ALTER TABLE.*')"
  [[ $(dex-lock doctor --clock-time 0) != *collation* ]]
  end_holder holder
}

@test "a table whose collation merges names is refused" {
  sql -U app -c "CREATE COLLATION caseless (provider = icu, locale = 'en-u-ks-level2', deterministic = false)"
  table_in_public caseless
  run -125 token_at "$URL"
  sql -c "$(grep -o 'ALTER TABLE.*"C"' <<<"$output")"
  [ "$(token_at "$URL")" = 1 ]
}
