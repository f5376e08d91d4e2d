# Sharing a database and its PgBouncer with an application: which table a URL selects, and what dex-lock costs the others.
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
  sql -c 'SET client_min_messages = warning' -c 'ALTER ROLE app RESET ALL' -c 'DROP OWNED BY app CASCADE' \
    -c 'DROP ROLE IF EXISTS anon' -c 'CREATE ROLE anon ROLE app' -c 'GRANT ALL ON DATABASE app TO app' \
    -c 'CREATE SCHEMA public AUTHORIZATION app' -c 'CREATE SCHEMA shop AUTHORIZATION app'
}

teardown() {
  [ -n "${PLACE-}" ] || return 0
  cluster_teardown
  sql -o /dev/null -c 'ALTER SYSTEM RESET ALL' -c 'SELECT pg_reload_conf()'
  postgresql stop "$PLACE"/{pooler,standby,second}
}

sql() {
  postgresql sql "$SERVER" "$@"
}

has_quorum_standby() {
  [[ $(sql -c 'SELECT sync_state FROM pg_stat_replication') == *quorum* ]]
}

pooled_sql() {
  postgresql sql "$PLACE/pooler" -U app "$@"
}

# All clients share one session. Sets POOLED to the URL.
start_pooler() { # SERVER [SETTING...]
  local why
  why=$(postgresql available pooler) || skip_missing "$why"
  POOLED=$(postgresql pooler "$PLACE/pooler" 0 "$1" default_pool_size=1 "${@:2}")
}

token_at() { # URL
  DEXLOCK_SERVERS=$1 next_token --try job
}

schemas_with_table() {
  sql -c "SELECT string_agg(schemaname, ' ' ORDER BY schemaname) FROM pg_tables WHERE tablename = 'dex_lock'"
}

has_sessions() { # COUNT CONDITION
  [ "$(sql -c "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app' AND $2")" -eq "$1" ]
}

# Runs a statement, and rolls it back when the file go exists.
block_with() {
  beside blocker "$BATS_TEST_DIRNAME/../../servers/postgresql" sql "$SERVER" -c BEGIN -c "$1" \
    -c "\\! touch $PLACE/blocking; until [ -e $PLACE/go ]; do /bin/sleep 0.05; done" -c ROLLBACK
  eventually test -e blocking
}

@test "dex-lock neither uses nor changes what another client has left in a pooled session" {
  local before state="SELECT pg_backend_pid(), current_user, array_agg(setting ORDER BY name) FROM pg_settings
    WHERE name !~ '^plpgsql'" # These appear when the language is first used.
  start_pooler "$SERVER"
  pooled_sql -c 'CREATE TEMPORARY TABLE dex_lock ()' -c 'SET search_path = shop' -c 'SET ROLE anon' \
    -c 'SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL SERIALIZABLE, READ ONLY'
  before=$(pooled_sql -c "$state")
  [ "$(token_at "$POOLED")" -eq 1 ]
  [ "$(token_at "$URL")" -eq 2 ]
  [ "$(token_at "$POOLED")" -eq 3 ]
  [ "$(pooled_sql -c "$state")" = "$before" ]
}

@test "a database that is configured as read-only stays so behind a pooler" {
  sql -c 'ALTER ROLE app SET default_transaction_read_only = on'
  start_pooler "$SERVER"
  run -124 token_at "$POOLED"
  [[ $output == *read-only* && -z $(schemas_with_table) ]]
}

@test "options select the same table even if the pooler ignores them" {
  start_pooler "$SERVER" ignore_startup_parameters=options
  [ "$(token_at "$POOLED?options=-csearch_path%3Dshop")" -eq 1 ]
  sql -U app -c 'CREATE TABLE public.dex_lock (LIKE shop.dex_lock INCLUDING ALL)'
  [ "$(token_at "$URL")" -eq 1 ]
  [[ $(dex-lock doctor --clock-time 0) == *"separate lock tables (shop)"* ]]
  [ "$(token_at "$URL?options=-csearch_path%3Dshop")" -eq 2 ]
  [ "$(PGOPTIONS='-csearch_path=public -c  search_path=missing,\ SHOP' token_at "$POOLED")" -eq 3 ]
  [ "$(PGOPTIONS='--Search-Path="shop" -c work_mem=1MB' token_at "$POOLED")" -eq 4 ]
  sql -c 'DROP TABLE shop.dex_lock'
  run -125 token_at "$POOLED?options=-csearch_path%3Dshop"
  [[ $output == *public.dex_lock*lock_schema* && $(schemas_with_table) == public ]]
}

@test "a pooler that refuses options gives an error with the fix" {
  start_pooler "$SERVER"
  run -125 token_at "$POOLED?options=-csearch_path%3Dshop"
  [[ $output == *"the parameter search_path"* ]]
  [ "$(token_at "$POOLED?search_path=shop")" = 1 ]
}

@test "clients with different search paths that race create one table" {
  sql -c "ALTER ROLE app SET default_transaction_isolation = 'repeatable read'"
  block_with 'CREATE SCHEMA locks; CREATE TABLE shop.dex_lock ()'
  DEXLOCK_SERVERS="$URL?options=-csearch_path%3Dpublic,shop" on_host a beside a dex-lock run job -- true
  DEXLOCK_SERVERS="$URL?options=-csearch_path%3Dshop,locks" on_host b beside b dex-lock run job -- true
  eventually has_sessions 2 "wait_event_type = 'Lock'"
  touch go
  ends_with 0 a
  ends_with 0 b
  [[ $(schemas_with_table) =~ ^(locks|shop)$ ]]
}

@test "lock_schema is one exact name, and only a client that takes a lock creates it" {
  local words
  configured "$URL?lock_schema=My%20%22%27%5C%24%24.x"
  for words in status list 'show job' 'history job' doctor 'value job' 'once job key' 'check job' 'prune --dry-run'; do
    # shellcheck disable=SC2086  # These are several arguments.
    run dex-lock $words
    echo "$words: $output"
    [ -z "$(sql -c '\dn "My"*')" ]
  done
  [ "$(next_token job)" -eq 1 ]
  [ "$(schemas_with_table)" = "My \"'\\\$\$.x" ]
  for words in '' pg_temp a,b 'a&lock_schema=b'; do
    run -125 token_at "$URL?lock_schema=$words"
  done
}

@test "the migration recipe leaves public empty, and survives a reset of it" {
  write_script migrate.sh <<<"echo migrating with token \$DEXLOCK_TOKEN"
  sed -n '/^## Run database migrations/,/^## /p' "$BATS_TEST_DIRNAME/../../../docs/recipes.md" |
    sed -n "/^\`\`\`sh/,/^\`\`\`/{/^\`\`\`/d;s,postgresql://app@db/app,$URL,;s,\./,,;p}" >recipe
  [ "$(sh -e recipe)" = 'migrating with token 1' ]
  sql -c 'DROP SCHEMA public' -c 'CREATE SCHEMA public'
  run -0 on_new_host sh -e recipe
  [ "$output" = 'migrating with token 2' ]
}

@test "the migration recipe's advisory lock waits for a killed client's statement, which is rolled back" {
  local command
  command=$(grep '^psql .*advisory' "$BATS_TEST_DIRNAME/../../../docs/recipes.md")
  sql -c 'SET ROLE app' -c 'CREATE TABLE steps (name text)'
  echo "INSERT INTO steps SELECT 'killed' FROM pg_sleep(10);" >migration.sql
  DATABASE_URL=$URL beside first sh -c "exec $command"
  is_sleeping() { [ "$(sql -c "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'")" = 1 ]; }
  eventually is_sleeping
  kill -KILL "${PID[first]}"
  echo "INSERT INTO steps VALUES ('next');" >migration.sql
  DATABASE_URL=$URL sh -c "$command"
  run ! is_sleeping
  [ "$(sql -c 'SELECT name FROM steps')" = next ]
}

@test "a client of a blocked table returns its session to the pooler, and continues afterward" {
  start_pooler "$SERVER"
  token_at "$POOLED"
  block_with 'LOCK dex_lock'
  DEXLOCK_SERVERS=$POOLED beside waiter dex-lock run job -- true
  run -124 token_at "$POOLED"
  pooled_sql -c SELECT
  eventually has_sessions 1 true
  touch go
  ends_with 0 waiter
}

@test "a commit that was abandoned behind a pooler does not keep its session" {
  local pid
  start_pooler "$SERVER"
  token_at "$POOLED"
  sql -o /dev/null -c 'ALTER SYSTEM SET synchronous_standby_names = missing'
  postgresql restart "$SERVER" fast
  eventually pooled_sql -c SELECT
  beside application "$BATS_TEST_DIRNAME/../../servers/postgresql" sql "$SERVER" -U app -c 'CREATE TABLE orders ()'
  DEXLOCK_SERVERS=$POOLED beside waiter dex-lock run job -- touch ran
  eventually has_sessions 2 "wait_event = 'SyncRep'"
  pid=$(sql -c "SELECT coalesce(min(pid), 0) FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND query ~ 'dex_lock'")
  eventually has_sessions 0 "pid = $pid"
  runs application
  [ ! -e ran ]
}

@test "what a pooler reports at login does not decide which server is the primary" {
  postgresql standby "$PLACE/standby" 0 "$SERVER"
  start_pooler "$PLACE/standby"
  run -124 token_at "$POOLED"
  [[ $output == *"session is read-only"* ]]
  postgresql promote "$PLACE/standby"
  [ "$(token_at "$POOLED")" -eq 1 ]
  sql -c 'ALTER ROLE app SET default_transaction_read_only = on'
  [ "$(token_at "${URL%/app},${POOLED#*@}")" -eq 2 ]
}

@test "doctor warns about a table that anonymous roles can write, and its advice works" {
  local report
  token_at "$URL"
  sql -c 'GRANT USAGE ON SCHEMA locks TO PUBLIC' -c 'GRANT SELECT ON dex_lock TO anon'
  [[ $(dex-lock doctor) != *anonymous* ]]
  sql -c 'GRANT ALL ON dex_lock TO anon'
  [[ $(dex-lock doctor) == *"anonymous roles can write the table (anon)"* ]]
  sql -c 'ALTER TABLE dex_lock ENABLE ROW LEVEL SECURITY' -c 'CREATE POLICY ours ON dex_lock TO app USING (true)'
  [[ $(dex-lock doctor) != *anonymous* ]]
  sql -c 'CREATE POLICY open ON dex_lock USING (true)' -c 'GRANT UPDATE (value) ON dex_lock TO PUBLIC'
  report=$(dex-lock doctor)
  [[ $report == *"(anon, public)"* ]]
  sql -c "$(grep -o 'REVOKE.*' <<<"$report")"
  [[ $(dex-lock doctor) != *anonymous* ]]
}

doctor_says() { # PATTERN
  dex-lock doctor | grep -E "$1"
}

@test "doctor checks the standbys of a lossless failover, and a change of settings waits for them" {
  token_at "$URL"
  dex-lock database --lossless-failover yes --yes
  doctor_says '^warn.*no standby is connected'
  postgresql standby "$PLACE/standby" 0 "$SERVER"
  eventually doctor_says '^(fail|FAIL).*standbys are asynchronous'
  sql -c 'GRANT pg_read_all_stats TO anon'
  postgresql hang "$PLACE/standby"
  run ! dex-lock database --lossless-failover no --yes
  [[ $output == *standby* ]]
  postgresql resume "$PLACE/standby"
  eventually dex-lock database --lossless-failover yes --yes
  sql -o /dev/null -c "ALTER SYSTEM SET synchronous_standby_names = '*'" -c 'SELECT pg_reload_conf()'
  eventually doctor_says '^ok.*every connected standby is synchronous'
  sql -o /dev/null -c "ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (*)'" -c 'SELECT pg_reload_conf()'
  eventually has_quorum_standby
  doctor_says '^ok.*every connected standby is synchronous'
  postgresql standby "$PLACE/second" 0 "$SERVER"
  eventually doctor_says '^warn.*2 of 2 standbys may lack a commit'
  sql -c 'REVOKE pg_read_all_stats FROM anon'
  doctor_says '^warn.*pg_read_all_stats'
}

@test "doctor warns that a restore on Neon is not detected" {
  [[ $(PGOPTIONS=-cneon.timeline_id=1 dex-lock doctor) == *"Neon keeps its timeline"* ]]
}
