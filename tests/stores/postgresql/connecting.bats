# Connecting to PostgreSQL: credentials, permissions, poolers and notifications.
bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash
load ../../lib/json.bash
load ../../lib/served.bash
load ../../lib/holders.bash
load ../../lib/postgresql.bash
load ../../lib/shell_client.bash
load ../../lib/missing.bash

PASSWORD=Hunter2Secret

setup_file() { postgresql_setup_file; }
teardown_file() { postgresql_teardown_file; }

setup() {
  postgresql_setup
  commands_setup "$URL"
  read -r _ PORT <"$SERVER/address"
  sql -c 'SET client_min_messages = warning' -c 'ALTER ROLE app RESET ALL' -c 'DROP ROLE IF EXISTS guarded' \
    -c "CREATE ROLE guarded LOGIN PASSWORD '$PASSWORD'"
}

teardown() {
  [ -n "${PLACE-}" ] || return 0
  cluster_teardown
  postgresql stop "$PLACE/pooler"
}

sql() {
  postgresql sql "$SERVER" "$@"
}

# Creates the table as an administrator would, for the user guarded.
create_table_by_hand() {
  sql -c 'CREATE SCHEMA locks' -c 'GRANT USAGE ON SCHEMA locks TO guarded, app' \
    -c 'CREATE TABLE locks.dex_lock (key text COLLATE "C" PRIMARY KEY, version bigint NOT NULL, value text NOT NULL)' \
    -c 'GRANT SELECT, INSERT, UPDATE, DELETE ON locks.dex_lock TO guarded'
}

lock_tables() {
  sql -c "SELECT schemaname FROM pg_tables WHERE tablename = 'dex_lock' ORDER BY 1"
}

guarded_url() { # [PASSWORD]
  echo "postgresql://guarded${1:+:$1}@127.0.0.1:$PORT/app"
}

start_pooler() {
  local why
  why=$(postgresql available pooler) || skip_missing "$why"
  configured "$(postgresql pooler "$PLACE/pooler" 0 "$SERVER")"
}

@test "a URL in DEXLOCK_SERVERS is all that a client needs" {
  unset DEXLOCK_CONF
  write_script report.sh <<<'echo "report $DEXLOCK_TOKEN"'
  DEXLOCK_SERVERS=$URL run -0 on_new_host dex-lock run --try nightly -- bin/report.sh
  [ "$output" = "report 1" ]
  DEXLOCK_SERVERS=postgres://${URL#*://} run -0 on_new_host dex-lock run --try nightly -- bin/report.sh
  [ "$output" = "report 2" ]
  [ "$(lock_tables)" = locks ]
}

@test "commands that only read do not create the table" {
  dex-lock status
  dex-lock list
  dex-lock show job
  dex-lock history job
  [ -z "$(lock_tables)" ]
}

@test "the PG variables and .pgpass complete the URL" {
  create_table_by_hand
  export PGHOST=127.0.0.1 PGPORT=$PORT PGUSER=guarded PGDATABASE=app
  configured postgresql://
  [ "$(PGPASSWORD=$PASSWORD next_token job)" -eq 1 ]
  (umask 077 && echo "127.0.0.1:$PORT:app:guarded:$PASSWORD" >"$HOME/.pgpass")
  [ "$(next_token job)" -eq 2 ]
  printf '%s\n' '[locks]' host=127.0.0.1 "port=$PORT" user=guarded >"$HOME/.pg_service.conf"
  unset PGHOST PGUSER
  configured 'postgresql://?service=locks&max_timeout=1m&application_name=mine'
  start_holder holder job
  [ "$(sql -c "SELECT DISTINCT usename FROM pg_stat_activity WHERE application_name = 'mine'")" = guarded ]
}

@test "the URLs of other drivers lead to the same locks as the plain URL, also behind PgBouncer" {
  local url count=0
  start_pooler
  for url in "$URL?schema=public" "$URL" "$(<conf/lock_servers)?schema=public&pgbouncer=true&connection_limit=1" \
    "postgis://${URL#*://}?pool=5&encoding=unicode" "jdbc:postgresql://${URL#*@}?user=app&loginTimeout=5"; do
    [ "$(DEXLOCK_SERVERS=$url on_new_host next_token job)" -eq $((++count)) ]
  done
  [ "$(lock_tables)" = locks ]
}

@test "two schemas in URLs do not share their locks, also behind PgBouncer" {
  local name
  for name in staging production; do
    sql -c "CREATE SCHEMA $name AUTHORIZATION app" -c 'SET ROLE app' \
      -c "CREATE TABLE $name.dex_lock (key text COLLATE \"C\" PRIMARY KEY, version bigint NOT NULL, value text NOT NULL)"
  done
  start_pooler
  [ "$(DEXLOCK_SERVERS="$URL?schema=staging" next_token job)" -eq 1 ]
  [ "$(DEXLOCK_SERVERS="$(<conf/lock_servers)?currentSchema=staging" next_token job)" -eq 2 ]
  [ "$(DEXLOCK_SERVERS="$(<conf/lock_servers)?schema=production" next_token job)" -eq 1 ]
  sql -c 'DROP TABLE production.dex_lock'
  DEXLOCK_SERVERS="$URL?schema=production" run on_new_host next_token job
  [ "$output" != 3 ]
  DEXLOCK_SERVERS="$URL?schema=public" run -125 on_new_host dex-lock run job -- true
  [[ $output == *"this database keeps locks in staging.dex_lock"* ]]
  sql -c 'SET client_min_messages = warning' -c 'DROP SCHEMA staging, production CASCADE'
}

@test "Aurora is refused" {
  sql -c "CREATE FUNCTION public.aurora_version() RETURNS text LANGUAGE sql RETURN '15.4.0'"
  run -125 next_token job
  [[ $output == *"Aurora is not supported"* && -z $(lock_tables) ]]
}

@test "a missing permission is an error with the fix, even for a run that would wait" {
  create_table_by_hand
  configured "$(guarded_url "$PASSWORD")"
  next_token job
  sql -c 'REVOKE UPDATE ON dex_lock FROM guarded'
  run -77 get-lock job
  [[ $output == *"permission denied for table dex_lock"*"grant"* ]]
  run -125 next_token job
  [[ $output == *"permission denied for table dex_lock"*"grant"* ]]
}

@test "a wrong password, a wrong database and an unreachable server are errors with the fix" {
  local password
  for password in wrong ''; do
    configured "$(guarded_url "$password")"
    run -77 get-lock job
    [[ $output == *password*".pgpass"* ]]
    run -125 next_token job
    [[ $output == *password*".pgpass"* ]]
  done
  configured "${URL}lication"
  run -78 get-lock job
  [[ $output == *'"application" does not exist'*"correct the URL"* ]]
  configured "$URL?colour=blue"
  run -78 get-lock job
  [[ $output == *'URL parameter "colour"'* ]]
  configured "$URL?ssl=maybe"
  run -78 get-lock job
  [[ $output == *"replace it with sslmode"* ]]
  configured "$URL?schema=a&options=-csearch_path%3Db"
  run -78 get-lock job
  [[ $output == *"search path both in options and"* ]]
  sql -c 'ALTER ROLE guarded CONNECTION LIMIT 0'
  configured "$(guarded_url "$PASSWORD")"
  run -124 next_token --try job
  [[ $output == *"too many connections"*"PgBouncer"* ]]
  configured "$URL"
  postgresql halt "$SERVER"
  run next_token --try job
  postgresql restart "$SERVER"
  [ "$status" -eq 124 ]
  [[ $output == *"127.0.0.1:$PORT"*"Connection refused"*"check that the URL leads to the running primary"* ]]
}

# Appends everything that the commands print to the file `printed`.
print_everything() {
  local words
  for words in {status,list,'show job','history job',doctor,'failover status','value job'}{,' --json'} \
    'run --verbose --try job -- true' 'get-lock --verbose job' 'init-lock --verbose' 'prune --yes' 'restored --yes' \
    "reconfigure --yes --from dir:$PLACE/other"; do
    # shellcheck disable=SC2086  # These are several arguments.
    within "$PATIENCE" dex-lock $words </dev/null >>printed 2>&1 || true
  done
  echo '{"id":1,"do":"read_value","name":"job"}' | within "$PATIENCE" dex-lock agent >>printed 2>&1 || true
}

# Only the configuration may contain any part of the password.
assert_password_is_hidden() {
  run -1 grep -rIhE 'Hunter2|Secret' --exclude=lock_servers "$PLACE"
  run -1 grep -rlE 'Hunter2|Secret' --exclude=lock_servers "$PLACE"
}

@test "a password in the URL is not printed, logged, stored or passed to a process" {
  local pid
  create_table_by_hand
  configured "$(guarded_url "$PASSWORD")"
  package web
  supervise a web
  start_holder holder --verbose job
  eventually is_active a web
  for pid in "${PID[holder]}" $(pgrep -P "${PID[holder]}") "$(supervisor_of a web)" "$(guard_of a web)"; do
    cat "/proc/$pid/cmdline" "/proc/$pid/environ" >>processes
  done
  mkdir old
  echo "dir:$PLACE/old/store" >old/lock_servers
  DEXLOCK_CONF=$PLACE/old next_token moved
  on_new_host dex-lock migrate --from old --to conf moved >>printed 2>&1
  print_everything
  grep -q "guarded@127.0.0.1:$PORT" printed
  sql -c 'TABLE dex_lock' >table
  assert_password_is_hidden
}

@test "a password is not printed when the URL or the login is wrong" {
  local at=127.0.0.1:$PORT entry
  # A misread URL must not make libpq look up a name or try its default port.
  export PGHOSTADDR=127.0.0.1 PGPORT=$PORT
  for entry in "guarded:${PASSWORD}x@$at/app" "guarded@$at/app?password=${PASSWORD}x&sslpassword=$PASSWORD" \
    "guarded@$at/app?%70assword=${PASSWORD}x" "guarded:Hunter2%zzSecret@$at/app" "guarded:Hunter2@Secret@$at/app" \
    "guarded:Hunter2/Secret@$at/app" "guarded:Hunter2?Secret@$at/app" "guarded:Hunter2#Secret@$at/app" \
    "guarded@$at/app?password=Hunter2&Secret=x" "guarded@$at/app?Password=$PASSWORD" \
    "guarded:$PASSWORD@$at/app?max_timeout=never" "guarded:$PASSWORD@$at/app dir:$PLACE/other"; do
    configured "postgresql://$entry"
    for words in status 'status --json' doctor 'get-lock job'; do
      # shellcheck disable=SC2086  # These are several arguments.
      run ! within "$PATIENCE" dex-lock $words
      echo "$output" >>printed
    done
  done
  for entry in "password=${PASSWORD}x&schema=public" 'password=Hunter2&Secret=x' 'password=Hunter2&ssl=Secret'; do
    configured "jdbc:postgresql://$at/app?user=guarded&$entry"
    run ! within "$PATIENCE" dex-lock doctor
    echo "$output" >>printed
  done
  assert_password_is_hidden
}

@test "a connection string in the wrong place is not printed" {
  local text
  for text in "$(guarded_url "$PASSWORD")?sslmode=disable" "Host=127.0.0.1;Pwd=$PASSWORD"; do
    {
      dex-lock status --servers "$text" || true
      dex-lock run "--servers=$text" job -- true || true
      dex-lock run --servers "$text" job -- true || true
      dex-lock show --json "$text" || true
      dex-lock migrate --to "$text" job || true
      dex-lock reconfigure --from "$text" || true
      DEXLOCK_CONF=$text dex-lock doctor --json || true
      DEXLOCK_SERVERS=${URL%/app} PGDATABASE=$text dex-lock status || true
      DEXLOCK_SERVERS=jdbc:$text dex-lock agent <<<'{"id":1,"do":"read_value","name":"job"}' || true
      dex-lock run job -- true "$text"
      dex-lock history job
    } </dev/null >>printed 2>&1
  done
  assert_password_is_hidden
}

@test "names, values and notes with quotes stay text" {
  local text="'); DROP TABLE dex_lock; -- \"\\' \$1"
  dex-lock run 'a--b/c:d@e+f_' -- dex-lock value 'a--b/c:d@e+f_' --set "$text"
  [ "$(dex-lock value 'a--b/c:d@e+f_')" = "$text" ]
  dex-lock run --once "$text" job -- true
  dex-lock once job "$text"
  dex-lock freeze job --note "$text"
  [ "$(dex-lock show --json job | json 'd["lock"]["closed"]')" = "on hold: $text" ]
  run -64 get-lock "job'--"
  [ "$(dex-lock list --json | json '[lock["name"] for lock in d["locks"]]')" = '["a--b/c:d@e+f_", "job"]' ]
}

@test "the user's isolation level and synchronous_commit do not matter" {
  sql -c "ALTER ROLE app SET default_transaction_isolation = 'serializable'" \
    -c 'ALTER ROLE app SET synchronous_commit = off'
  check_tokens
  dex-lock run job -- dex-lock value job --set kept
  postgresql restart "$SERVER"
  [ "$(dex-lock history --json job | json 'd["holds"][0]["how"]')" = released ]
  [ "$(dex-lock value job)" = kept ]
}

# Prints the channels that clients have listened to since log_statements.
channels() {
  tail -c "+$LOG_START" "$SERVER/files/log" | grep -oP 'LISTEN \Kdex_lock_\w+'
}

has_listened() { # TIMES
  [ "$(channels | wc -l)" -ge "$1" ]
}

log_statements() {
  sql -c 'ALTER ROLE app SET log_statement = "all"'
  LOG_START=$(stat -c %s "$SERVER/files/log")
}

@test "a waiter listens again after a restart, and a release notifies it" {
  start_holder holder --timeout 200 job
  log_statements
  on_host waiter beside waiter dex-lock run --timeout 200 job -- true
  eventually has_listened 1
  # The waiter must not poll until it next refreshes its ticket.
  [ "$(tail -c "+$LOG_START" "$SERVER/files/log" | sed '/LISTEN /q' | grep -c 'execute dex_lock_read')" -le 10 ]
  postgresql restart "$SERVER" fast
  eventually has_listened 2
  eventually has_waiters job 1
  run -0 sql -c "LISTEN \"$(channels | tail -n 1 | tr '[:upper:]' '[:lower:]')\"" \
    -c "\\! touch $PLACE/holder.end; until [ -e $PLACE/waiter.status ]; do /bin/sleep 0.05; done" -c SELECT
  [[ $output == *"Asynchronous notification"*"lock/job"* ]]
  ends_with 0 waiter
  [[ $(dex-lock doctor) == *"waiters use LISTEN"* ]]
}

# Each waiter must refresh its ticket within six seconds.
# bats test_tags=timed
@test "waiters keep their places when their writes lose a race after a short stall" {
  local number
  start_holder first --fifo --timeout 200 job
  for number in {1..8}; do
    on_host "$number" beside "$number" dex-lock run --verbose --fifo --timeout 200 job -- sh -c "echo $number >>order"
    eventually has_waiters job "$number"
  done
  # All refreshes wait for this transaction, and only one of them can succeed afterward.
  sql -o /dev/null -c BEGIN -c "SELECT FROM dex_lock WHERE key = 'lock/job' FOR UPDATE" -c 'SELECT pg_sleep(2.5)' -c ROLLBACK
  not wait_for 7 not has_waiters job 8
  end_holder first
  check_served_in_order job {1..8}
}

@test "PgBouncer in transaction mode: holders exclude each other" {
  start_pooler
  check_tokens
}

@test "PgBouncer in transaction mode: waiters poll, and leave no state in the shared sessions" {
  log_statements
  start_pooler
  check_arrival_order
  [[ $(dex-lock doctor) == *"waiters poll"* ]]
  [ -z "$(channels)" ]
  for _ in 1 2 3; do
    [ "$(postgresql sql "$PLACE/pooler" -U app -c 'SELECT count(*) FROM pg_prepared_statements')" -eq 0 ]
  done
}

@test "every statement starts with a comment, which keeps it away from the standbys of Pgpool-II" {
  log_statements
  start_pooler
  dex-lock run job -- true
  tail -c "+$LOG_START" "$SERVER/files/log" | grep -F 'LOG:  execute' >statements
  grep -q 'set_config' statements
  run -1 grep -vF ': /* dex-lock */ ' statements
}

@test "a timeout above max_timeout is refused" {
  run -125 next_token --timeout 301 job
  [[ $output == *"max_timeout is 300s"*"max_timeout=301s"* ]]
  next_token --timeout 300 job
  configured "$URL?max_timeout=40s"
  run -125 next_token --timeout 30 --stop-timeout 11 job
  run -78 get-lock job 41
  [[ $output == *max_timeout* ]]
  start_holder holder --timeout 30 --stop-timeout 10 job
  run -125 next_token --timeout 41 job
  has_waiters job 0
  configured "$URL?max_timeout=soon"
  run -78 get-lock job
  [[ $output == *max_timeout* ]]
}

@test "replies arrive completely from a proxy that sends full TLS records" {
  authority proxy
  beside proxy python3 "$BATS_TEST_DIRNAME/full_records.py" "$PORT" proxy.pem proxy.key
  eventually test -s proxy.out
  configured "postgresql://app@127.0.0.1:$(<proxy.out)/app?sslmode=require"
  [ "$(next_token --wait "$PATIENCE" job)" -eq 1 ]
  [[ $(dex-lock list --patience 60) == *job* ]]
}

# Sets SILENT to a port that accepts connections and never answers.
start_silent_host() {
  beside silent python3 -S -c 'import signal, socket
server = socket.create_server(("127.0.0.1", 0), backlog=100)
print(server.getsockname()[1], flush=True)
signal.pause()'
  eventually test -s silent.out
  SILENT=$(<silent.out)
}

@test "silent hosts hide neither the primary nor its refusal, also in a service file" {
  start_silent_host
  create_table_by_hand
  printf '%s\n' '[locks]' host=one,two,db. hostaddr=127.0.0.1,127.0.0.1,127.0.0.1 "port=$SILENT,$SILENT,$PORT" \
    user=guarded dbname=app connect_timeout=600 >"$HOME/.pg_service.conf"
  (umask 077 && echo "db:$PORT:app:guarded:$PASSWORD" >"$HOME/.pgpass")
  configured 'postgresql://?service=locks'
  [ "$(next_token job)" -eq 1 ]
  PGPASSWORD=wrong run -125 next_token job
  [[ $output == *"password authentication failed"* && $output != *LOCATION* ]]
}

@test "connect_timeout ends an attempt" {
  start_silent_host
  configured "postgresql://app@127.0.0.1:$SILENT/app?connect_timeout=2"
  beside waiter dex-lock run --verbose job -- true
  eventually grep -q 'connect_timeout expired' waiter.err
  configured "$URL?connect_timeout=soon"
  run -125 next_token job
  [[ $output == *connect_timeout*"whole number"* ]]
}

has_connections() { # COUNT
  [ "$(sql -c "SELECT count(*) FROM pg_stat_activity WHERE usename = 'guarded'")" -eq "$1" ]
}

@test "when connections run short, waiters disconnect and keep their places" {
  local name count=0
  create_table_by_hand
  sql -c 'ALTER ROLE guarded CONNECTION LIMIT 2' -c 'GRANT SELECT ON dex_lock TO app'
  export PGPASSWORD=$PASSWORD
  DEXLOCK_SERVERS=$(guarded_url) start_holder holder --timeout 200 job
  for name in a b; do
    DEXLOCK_SERVERS=$(guarded_url) on_host "$name" beside "$name" dex-lock run --timeout 200 job -- true
    eventually has_waiters job $((++count))
  done
  eventually has_connections 1
  end_holder holder
  for name in a b; do ends_with 0 "$name"; done
}

@test "waiters behind the first twenty give up their connections before those run short" {
  local name
  create_table_by_hand
  sql -c 'ALTER ROLE guarded CONNECTION LIMIT 40' -c 'GRANT SELECT ON dex_lock TO app'
  export PGPASSWORD=$PASSWORD
  DEXLOCK_SERVERS=$(guarded_url) start_holder holder --timeout 200 job
  for name in w{1..23}; do
    DEXLOCK_SERVERS=$(guarded_url) on_host "$name" beside "$name" dex-lock run --timeout 200 job -- true
  done
  eventually has_waiters job 23
  eventually has_connections 21
  end_holder holder
  for name in w{1..23}; do ends_with 0 "$name"; done
}

@test "locks work without access to the server's statistics" {
  sql -c 'REVOKE EXECUTE ON FUNCTION pg_stat_get_activity FROM PUBLIC'
  run next_token job
  sql -c 'GRANT EXECUTE ON FUNCTION pg_stat_get_activity TO PUBLIC'
  [ "$output" = 1 ]
}

# bats test_tags=long
@test "a job completes although each update takes five seconds, with and without a pooler" {
  next_token --timeout 120 job
  sql -c "CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(5); RETURN NEW; END'" \
    -c 'CREATE TRIGGER slow AFTER UPDATE ON dex_lock FOR EACH ROW EXECUTE FUNCTION slow()'
  next_token --timeout 120 --once direct job
  dex-lock once job direct
  start_pooler
  next_token --timeout 120 --once pooled job
  dex-lock once job pooled
}

@test "longer times above max_timeout are refused, and the hold continues" {
  direct_gateways
  for name in env client; do
    token=$("$name" get-lock --owner script --print-token "$name" 200)
    run -1 "$name" get-lock --owner script "$name" 100 150
    [[ $output == *'cannot raise TIMEOUT and TIMEOUT2'*'but max_timeout is 300s'* ]]
    [ "$("$name" get-lock --owner script --print-token "$name" 200 100)" = "$token" ]
    has_times "$name" 200 100
  done
}

@test "database refuses a table that has lost its root" {
  dex-lock run --timeout 120 job -- true
  postgresql damage "$SERVER" app delete-root
  run -78 on_new_host dex-lock database --yes --lossless-failover yes
  [[ $output == *"its root key was lost"* ]]
}
