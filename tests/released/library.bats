# Programs that use the documented API build and work with the installed libraries.
# bats file_tags=plain
bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/json.bash
load ../lib/postgresql.bash
load installed.bash

LANGUAGES=(cpp python node)

setup_file() {
  install_libraries
  cp "$BATS_TEST_DIRNAME"/two-groups.* "$INSTALLED"
  # shellcheck disable=SC2046  # The flags are separate arguments.
  g++ -std=c++23 -O0 -Wall -Wextra -Wpedantic -Werror "$BATS_TEST_DIRNAME/program.cpp" -o "$INSTALLED/program" \
    $(pkg-config --cflags --libs dexlock)
  postgresql_setup_file
}

teardown_file() {
  postgresql_teardown_file
}

setup() {
  place_setup
}

teardown() {
  place_teardown
}

run_configured() {
  one_store
  within "$PATIENCE" "$INSTALLED/program" configured "$1"
}

# The clients must print nothing, and must ignore the servers in the environment.
run_part() {
  DEXLOCK_SERVERS=dir:$PLACE/inherited run -0 within "$PATIENCE" "$INSTALLED/program" clients "$1"
  [ -z "$output" ]
  [ ! -e inherited ]
}

@test "a program acquires, shares and releases locks" {
  run_configured leases
}

@test "a program uses callbacks, cancellation and Asio" {
  run_configured callbacks
}

@test "a program loses a lock and fences its previous holder" {
  run_configured loss
}

@test "a program wins and observes an election" {
  run_configured elections
}

@test "a program runs a job once and stores its outcome" {
  run_configured jobs
}

@test "a program reserves a lock" {
  run_configured reservations
}

@test "a program uses the calls behind get-lock" {
  run_configured scripts
}

@test "a program inspects locks and servers" {
  run_configured inspection
}

@test "a program freezes and migrates locks" {
  mkdir new
  echo "dir:$PLACE/new/store" >new/lock_servers
  run_configured administration
  [ "$(DEXLOCK_CONF=$PLACE/new dex-lock run a -- printenv DEXLOCK_TOKEN)" -gt 1 ]
}

@test "a client refuses options that are empty, contradictory or invalid" {
  run_part refusals
}

@test "a client takes a configuration directory, or local locks in a directory of its own" {
  DEXLOCK_CONF=$PLACE/missing run_part directories
}

@test "two clients have separate locks and values, and a lease outlives its client" {
  DEXLOCK_LOCAL=1 run_part leases
}

@test "a broken lock triggers the stop token of its own lease only" {
  run_part loss
}

@test "two clients have separate jobs and outcomes" {
  run_part jobs
}

@test "two clients have separate reservations" {
  run_part reservations
}

@test "two clients have separate elections" {
  run_part elections
}

@test "asynchronous calls finish after their client is destroyed" {
  run_part callbacks
}

@test "a client acquires locks and jobs with Asio" {
  run_part asio
}

sql() {
  postgresql sql "$SERVER" -c "$1"
}

# Nothing is configured afterward, so the programs get their servers only from their own files.
start_groups() {
  postgresql_setup
  sql "DROP ROLE IF EXISTS guarded; CREATE ROLE guarded LOGIN PASSWORD 'Hunter2-old' IN ROLE app"
  three_sockets
  mv conf/lock_servers native-servers
  unset DEXLOCK_CONF
}

holds_or_ended() {
  grep -q '^held' "$1.out" || ! runs "$1"
}

start_programs() { # DATABASE-URL
  local name
  echo "$1" >database-url
  beside cpp "$INSTALLED/program" clients two-groups
  beside python python3 "$INSTALLED/two-groups.py"
  beside node node "$INSTALLED/two-groups.mjs"
  for name in "${LANGUAGES[@]}"; do
    eventually holds_or_ended "$name"
    runs "$name"
  done
}

finish_programs() {
  local name
  touch finish
  for name in "${LANGUAGES[@]}"; do
    [ "$(status_of "$name")" = 0 ]
    [ ! -s "$name.err" ]
  done
  run -1 grep -r Hunter2 ./*.out "$DEXLOCK_STATE" "$HOME" store-*
}

# Another host tries each program's lock on both groups. It uses a plain postgresql:// URL.
command_exits_with() { # STATUS PASSWORD
  local name group
  local -A servers=([database]=${URL/app@/guarded@} [native]=$(<native-servers))
  for name in "${LANGUAGES[@]}"; do
    for group in database native; do
      PGPASSWORD=$2 DEXLOCK_SERVERS=${servers[$group]} on_new_host beside "$name-$group" dex-lock run --try "$name" -- true
    done
  done
  for name in "${LANGUAGES[@]}"; do
    for group in database native; do
      [ "$(status_of "$name-$group")" = "$1" ]
      [ "$1" = 0 ] || grep -q "pid ${PID[$name]}\b" "$name-$group.err"
    done
  done
}

@test "a program in each language holds one name on PostgreSQL and on native servers, and shows no password" {
  start_groups
  start_programs "postgresql+psycopg://guarded:Hunter2-old@${URL#*@}"
  pgrep --full --list-full "$INSTALLED/" >arguments
  [ "$(grep -c 'dex-lock agent' arguments)" -ge 4 ]
  run -1 grep Hunter2 arguments
  command_exits_with 124 Hunter2-old
  finish_programs
  command_exits_with 0 Hunter2-old
  # The programs have saved nothing that disturbs this user's commands.
  DEXLOCK_SERVERS=$(<native-servers) run -0 dex-lock run cpp -- true
  [ -z "$output" ]
}

write_passfile() {
  (umask 077 && echo "*:*:*:guarded:$1" >pgpass.new)
  mv pgpass.new pgpass
}

@test "a held lock survives the rotation of the password in a passfile, in each language" {
  start_groups
  write_passfile Hunter2-old
  start_programs "postgresql+psycopg://guarded@${URL#*@}?passfile=$PLACE/pgpass"
  sql "ALTER ROLE guarded PASSWORD 'Hunter2-new'"
  # In the worst case, the connections break before the file is replaced.
  [ "$(sql "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE usename = 'guarded'")" -ge 3 ]
  eventually grep -q 'password authentication failed' "$SERVER/files/log"
  write_passfile Hunter2-new
  command_exits_with 124 Hunter2-new
  finish_programs
}

@test "a program names its schema and its group, and inspects a lock" {
  postgresql_setup
  export DEXLOCK_SERVERS="$URL?lock_schema=locks"
  dex-lock run report -- true
  echo "$URL" >database-url
  dex-lock status --json | json 'd["group"]' >group
  within "$PATIENCE" "$INSTALLED/program" clients named-group
  echo other >group
  run -1 within "$PATIENCE" "$INSTALLED/program" clients named-group
  [[ $output == *"names group other"* ]]
}
