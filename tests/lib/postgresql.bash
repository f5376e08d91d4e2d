# A real PostgreSQL server for bats files. The tests of a file share it.
#
#   postgresql VERB ARGUMENT...   runs ../servers/postgresql
#   postgresql_setup_file, postgresql_teardown_file
#   postgresql_require            skips the test if PostgreSQL or the plugin is missing, and clears the PG* variables
#   postgresql_setup              also empties the database, and sets SERVER to the server's directory and URL to its URL
#   postgresql_old_table          creates a table without locks in the schema public, as version 0.8.0 does

# shellcheck source=missing.bash
source "${BASH_SOURCE[0]%/*}/missing.bash"

postgresql() {
  "${BASH_SOURCE[0]%/*}/../servers/postgresql" "$@"
}

postgresql_setup_file() {
  if postgresql available >/dev/null; then
    postgresql start "$BATS_FILE_TMPDIR/server" 0 >/dev/null
  fi
}

postgresql_teardown_file() {
  postgresql stop "$BATS_FILE_TMPDIR/server"
}

postgresql_require() {
  local why
  why=$(postgresql available) || skip_missing "$why"
  needs_plugin postgresql
  unset "${!PG@}" DEXLOCK_SERVERS
}

postgresql_setup() {
  postgresql_require
  SERVER=$BATS_FILE_TMPDIR/server
  # shellcheck disable=SC2034  # The tests use it.
  URL=$(postgresql url "$SERVER")
  postgresql sql "$SERVER" -o /dev/null -c 'SET client_min_messages = warning' \
    -c "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = 'app' AND pid <> pg_backend_pid()" \
    -c 'DROP SCHEMA IF EXISTS locks CASCADE' \
    -c 'DROP SCHEMA public CASCADE; CREATE SCHEMA public AUTHORIZATION app; GRANT USAGE ON SCHEMA public TO PUBLIC'
}

postgresql_old_table() {
  postgresql sql "$SERVER" -U app \
    -c 'CREATE TABLE dex_lock (key text COLLATE "C" PRIMARY KEY, version bigint NOT NULL, value text NOT NULL)' \
    -c "INSERT INTO dex_lock SELECT 'root', 1, 'dex-lock-root-1 3a6b868d98e45649fd82ffde a7789bc8435bd12206eb35b0 active 1 settled 1 ' ||
          system_identifier || ' 300000' FROM pg_control_system()"
}
