# The warnings about the table's schema, and the guide's steps for moving the table.
bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash
load ../../lib/json.bash
load ../../lib/holders.bash
load ../../lib/postgresql.bash
load ../../lib/missing.bash

STEPS='"Move the table to another schema" in docs/postgresql.md'

setup_file() { postgresql_setup_file; }
teardown_file() { postgresql_teardown_file; }

setup() {
  postgresql_setup
  commands_setup "$URL"
  sql -c 'SET client_min_messages = warning' -c 'DROP SCHEMA IF EXISTS locks, drizzle CASCADE'
  export PYTHONPATH=$BATS_TEST_DIRNAME/../../../bindings/python PYTHONDONTWRITEBYTECODE=1
  MOVED="$URL?lock_schema=locks"
  STRICT="$MOVED&lock_schema_check=strict" # A Client's option lock_schema makes this URL.
}

teardown() {
  [ -n "${PLACE-}" ] || return 0
  cluster_teardown
  postgresql stop "$PLACE/pooler"
}

sql() {
  postgresql sql "$SERVER" "$@"
}

# Runs the Nth block of SQL in the guide's section.
follow_guide() { # N
  sed -n '/^### Move the table to another schema/,/^### /p' "$BATS_TEST_DIRNAME/../../../docs/postgresql.md" |
    awk -v wanted="$1" '/^```/ { inside = $0 == "```sql" && ++block == wanted; next } inside' | sql
}

library_token() { # URL
  python3 -c 'import dexlock, sys
with dexlock.Client(sys.argv[1]) as locks, locks.lock("job", wait=60) as held:
    print(held.token)' "$1"
}

command_token() { # URL
  DEXLOCK_SERVERS=$1 dex-lock run job -- printenv DEXLOCK_TOKEN
}

@test "a library warns when it creates the table without lock_schema, and a command does not" {
  run -0 --separate-stderr library_token "$URL"
  [[ $stderr == *"created the table public.dex_lock"*"$STEPS"* ]]
  run -0 library_token "$URL"
  [ "$output" = 2 ]
  sql -c 'DROP TABLE dex_lock'
  run -0 on_new_host command_token "$URL"
  [ "$output" = 1 ]
  sql -c 'DROP TABLE dex_lock'
  run -0 library_token "$STRICT"
  [ "$output" = 1 ]
}

@test "the option refuses a second table until the first one has been moved" {
  [ "$(command_token "$URL")" = 1 ]
  run -1 library_token "$STRICT"
  [[ $output == *"selects locks.dex_lock"*public.dex_lock*"$STEPS"* && -z $(sql -c "SELECT to_regnamespace('locks')") ]]
  [ "$(library_token "$URL?lock_schema=public&lock_schema_check=strict" 2>&1)" = 2 ]
  follow_guide 1
  [ "$(library_token "$STRICT" 2>&1)" = 3 ]
  [ "$(command_token "$MOVED" 2>&1)" = 4 ]
  run -125 command_token "$URL"
  [[ $output == *"keeps locks in locks.dex_lock"* ]]
}

@test "the URL parameter warns of a second table, and the guide's steps remove that" {
  [ "$(command_token "$URL")" = 1 ]
  for words in list status 'show job'; do
    # shellcheck disable=SC2086  # It has several words.
    DEXLOCK_SERVERS=$MOVED run --separate-stderr dex-lock $words
    [[ $stderr == *"the locks in public.dex_lock are not shown"*"$STEPS"* ]]
  done
  run -0 --separate-stderr command_token "$MOVED"
  [[ $output == 1 && $stderr == *"locks.dex_lock are separate from those in public.dex_lock"*"$STEPS"* ]]
  [ "$(command_token "$MOVED" 2>&1)" = 2 ]
  run -0 --separate-stderr library_token "$MOVED"
  [[ $output == 3 && $stderr == *"$STEPS"* ]]
  run -1 library_token "$STRICT"
  [[ $output == *"selects locks.dex_lock"* ]]

  follow_guide 2
  follow_guide 1
  DEXLOCK_SERVERS=$MOVED dex-lock init-lock --new-group
  [ "$(library_token "$STRICT" 2>&1)" = 2 ]
}

@test "the option also refuses a second table behind a pooler that ignores the search path" {
  local why pooled
  why=$(postgresql available pooler) || skip_missing "$why"
  pooled=$(postgresql pooler "$PLACE/pooler" 0 "$SERVER" ignore_startup_parameters=options)
  command_token "$MOVED"
  run -125 command_token "$pooled?options=-csearch_path%3Dlocks&lock_schema=public&lock_schema_check=strict"
  [[ $output == *"clients without it use locks.dex_lock"* ]]
  command_token "$pooled?lock_schema=locks&lock_schema_check=strict"
}

@test "doctor warns if a migration tool manages the table's schema" {
  command_token "$URL"
  [[ $(dex-lock doctor --clock-time 0) != *migration* ]]
  sql -c 'CREATE TABLE alembic_version ()' -c 'CREATE TABLE "SequelizeMeta" ()' \
    -c 'CREATE SCHEMA drizzle CREATE TABLE __drizzle_migrations ()'
  run -0 dex-lock doctor --clock-time 0
  [[ $output == *"a migration tool (SequelizeMeta, __drizzle_migrations, alembic_version)"*"$STEPS"* ]]
  follow_guide 1
  [[ $(DEXLOCK_SERVERS=$MOVED dex-lock doctor --clock-time 0) != *migration* ]]
}
