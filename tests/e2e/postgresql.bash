#!/usr/bin/env bash
# Real PostgreSQL servers, standbys and PgBouncer for tests.
#
# Run it as `postgresql.bash COMMAND ARGUMENT...`, or load it and call `postgresql COMMAND ARGUMENT...`. A server is
# identified by its directory DIR, which the command that starts it creates. The port 0 selects a free one.
#
#   available [pooler]                 prints the reason and exits with 77 if the programs are not installed
#   start DIR PORT [NAME=VALUE...]     starts a new server with these settings, and prints its URL
#   standby DIR PORT PRIMARY-DIR       starts an asynchronous standby, and prints its URL
#   pooler DIR PORT PRIMARY-DIR ...    starts PgBouncer in transaction mode with any further NAME=VALUE, and prints its URL
#   halt DIR [fast|immediate]          stops a server and keeps its data; `immediate` is a crash and the default
#   resume DIR                         starts a halted server
#   restart DIR [fast|immediate]       halts and resumes it
#   promote DIR                        makes a standby the primary
#   signal DIR SIGNAL                  sends a signal, such as STOP or CONT, to all processes of a server
#   sql DIR [PSQL-ARGUMENT...]         runs psql as the superuser in the database app
#   client DIR PROGRAM [ARGUMENT...]   runs another client program, such as pg_dump, in the same way
#   stop DIR...                        stops servers of any kind and deletes their data; always call it at the end
#
# The user app owns the database app. Only the user guarded, if a test creates it, needs a password. Servers listen on
# POSTGRESQL_ADDRESS (127.0.0.1) and have no Unix socket. DIR/files/log is the log.
#
# These functions are for bats files, whose tests share one server:
#
#   postgresql_setup_file, postgresql_teardown_file
#   postgresql_require   skips the test if PostgreSQL or the plugin is missing, and clears the PG* variables
#   postgresql_setup     also empties the database, and sets SERVER to the server's directory and URL to its URL

postgresql() {
  "postgresql_$1" "${@:2}"
}

postgresql_programs() {
  printf '%s\n' /usr/lib/postgresql/*/bin/initdb | sort -V | sed -n '$s,/initdb$,,p'
}

postgresql_available() {
  if [ ! -x "$(postgresql_programs)/initdb" ]; then
    echo "PostgreSQL is not installed"
    return 77
  elif [ "${1-}" = pooler ] && [ ! -x /usr/sbin/pgbouncer ]; then
    echo "PgBouncer is not installed"
    return 77
  fi
}

# The servers refuse to run as root. They must not inherit PG* variables or the descriptors of bats.
postgresql_unprivileged() {
  local as=()
  [ "$EUID" -ne 0 ] || as=(setpriv --reuid 65534 --regid 65534 --clear-groups)
  env -i -C / PATH="$(postgresql_programs):/usr/sbin:/usr/bin:/bin" HOME=/nonexistent "${as[@]}" "$@" </dev/null 3>&- 4>&-
}

# Creates DIR/files, which the unprivileged user owns. It is a link if that user cannot reach DIR.
postgresql_prepare() { # DIR PORT
  local address=${POSTGRESQL_ADDRESS:-127.0.0.1} port=$2
  mkdir -p "$1" || return
  if [ "$port" -eq 0 ]; then
    port=$(python3 -S -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])') || return
  fi
  echo "$address $port" >"$1/address"
  if postgresql_unprivileged test -x "$(realpath "$1")"; then
    mkdir "$1/files" || return
  else
    ln -s "$(mktemp -d /tmp/dex-lock-postgresql.XXXXXX)" "$1/files" || return
  fi
  [ "$EUID" -ne 0 ] || chown 65534:65534 "$1/files/"
}

postgresql_url() { # DIR
  echo "postgresql://app@$(tr ' ' : <"$1/address")/app"
}

# Runs a server program in which FILES stands for the server's files, and prints the log if it fails.
postgresql_run() { # DIR PROGRAM ARGUMENT...
  local files arguments=("${@:2}")
  files=$(realpath "$1/files")
  postgresql_unprivileged "${arguments[@]//FILES/$files}" >>"$1/output" 2>&1 && return
  tail -n 20 "$1/output" "$files/log" >&2
  return 1
}

postgresql_configure() { # DIR [NAME=VALUE...]
  local address port
  read -r address port <"$1/address"
  printf '%s\n' "listen_addresses='$address'" "port=$port" "${@:2}" >>"$1/files/data/postgresql.conf"
}

postgresql_start() {
  postgresql_available >&2 && postgresql_prepare "$1" "$2" || return
  postgresql_run "$1" initdb -D FILES/data -U postgres -A trust -E UTF8 --no-locale --no-sync --wal-segsize 1 || return
  printf '%s\n' "host all guarded all scram-sha-256" "host all,replication all all trust" >"$1/files/data/pg_hba.conf"
  # Shared memory in files disappears with the directory, even after a crash.
  postgresql_configure "$1" "unix_socket_directories=''" dynamic_shared_memory_type=mmap shared_buffers=16MB \
    max_connections=300 wal_keep_size=64MB wal_retrieve_retry_interval=200ms "${@:3}"
  postgresql_resume "$1" || return
  postgresql_sql "$1" -d postgres -c 'CREATE ROLE app LOGIN' -c 'CREATE DATABASE app OWNER app' || return
  postgresql_url "$1"
}

postgresql_standby() {
  local address port
  read -r address port <"$3/address"
  postgresql_prepare "$1" "$2" || return
  postgresql_run "$1" pg_basebackup -D FILES/data -h "$address" -p "$port" -U postgres -R -c fast -X fetch --no-sync || return
  postgresql_configure "$1"
  postgresql_resume "$1" && postgresql_url "$1"
}

postgresql_pooler() {
  local address port primary_address primary_port files
  postgresql_available pooler >&2 && postgresql_prepare "$1" "$2" || return
  read -r address port <"$1/address"
  read -r primary_address primary_port <"$3/address"
  files=$(realpath "$1/files")
  echo '"app" ""' >"$files/users"
  printf '%s\n' '[databases]' "* = host=$primary_address port=$primary_port" '[pgbouncer]' "listen_addr = $address" \
    "listen_port = $port" 'unix_socket_dir =' 'auth_type = trust' "auth_file = $files/users" 'pool_mode = transaction' \
    'default_pool_size = 3' 'server_round_robin = 1' 'server_login_retry = 1' 'max_client_conn = 500' \
    "logfile = $files/log" "pidfile = $files/pooler.pid" "${@:4}" >"$files/pooler.ini"
  chmod a+r "$files/users" "$files/pooler.ini"
  postgresql_run "$1" pgbouncer --daemon FILES/pooler.ini || return
  for _ in {1..1200}; do
    if grep -qs 'process up' "$files/log"; then
      postgresql_url "$1"
      return
    fi
    sleep 0.1
  done
  cat "$files/log" >&2
  return 1
}

postgresql_halt() {
  postgresql_run "$1" pg_ctl -D FILES/data -t 180 -m "${2:-immediate}" stop
}

postgresql_resume() {
  postgresql_run "$1" pg_ctl -D FILES/data -t 180 -l FILES/log start
}

postgresql_restart() {
  postgresql_halt "$@" && postgresql_resume "$1"
}

postgresql_promote() {
  postgresql_run "$1" pg_ctl -D FILES/data -t 180 promote
}

postgresql_signal() {
  local pid children
  read -r pid <"$1/files/data/postmaster.pid" && kill "-$2" "$pid" || return
  mapfile -t children < <(pgrep -P "$pid")
  kill "-$2" "${children[@]}" 2>/dev/null || true # A child may have exited since.
}

postgresql_client() {
  local address port
  read -r address port <"$1/address"
  env -i HOME=/nonexistent PGHOST="$address" PGPORT="$port" PGUSER=postgres PGDATABASE=app PGCONNECT_TIMEOUT=60 \
    "$(postgresql_programs)/$2" "${@:3}" 3>&- 4>&-
}

postgresql_sql() {
  postgresql_client "$1" psql -XqAt -v ON_ERROR_STOP=1 "${@:2}"
}

postgresql_stop() {
  local dir
  for dir; do
    [ -e "$dir/files" ] || continue
    if [ -s "$dir/files/pooler.pid" ]; then
      kill -KILL "$(<"$dir/files/pooler.pid")" || true
    elif [ -s "$dir/files/data/postmaster.pid" ]; then
      postgresql_signal "$dir" CONT || true
      postgresql_halt "$dir" || true
    fi
    rm -rf "$(realpath "$dir/files")" "$dir/files"
  done
}

postgresql_setup_file() {
  if postgresql_available >/dev/null; then
    postgresql_start "$BATS_FILE_TMPDIR/server" 0 >/dev/null
  fi
}

postgresql_teardown_file() {
  postgresql_stop "$BATS_FILE_TMPDIR/server"
}

postgresql_require() {
  local why
  why=$(postgresql_available) || skip "$why"
  if ! compgen -G "$DEXLOCK_BIN/../lib/dex-lock/libdexlock_postgresql*.so" >/dev/null && ldd "$DEXLOCK_BIN/dex-lock" &>/dev/null; then
    skip "built without PostgreSQL"
  fi
  unset "${!PG@}" DEXLOCK_SERVERS
}

postgresql_setup() {
  postgresql_require
  SERVER=$BATS_FILE_TMPDIR/server
  # shellcheck disable=SC2034  # The tests use it.
  URL=$(postgresql_url "$SERVER")
  postgresql_sql "$SERVER" -o /dev/null -c 'SET client_min_messages = warning' \
    -c "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = 'app' AND pid <> pg_backend_pid()" \
    -c 'DROP SCHEMA public CASCADE; CREATE SCHEMA public AUTHORIZATION app; GRANT USAGE ON SCHEMA public TO PUBLIC'
}

if [ "${BASH_SOURCE[0]}" = "$0" ]; then
  set -uo pipefail
  postgresql "$@"
fi
