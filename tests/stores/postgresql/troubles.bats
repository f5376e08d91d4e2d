# PostgreSQL servers that restart, fail over, lose writes or are restored. Each test has servers of its own.
bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash
load ../../lib/json.bash
load ../../lib/served.bash
load ../../lib/holders.bash
load ../../lib/postgresql.bash

MAX_TIMEOUT=8

setup() {
  postgresql_require
  URL=$(postgresql start "$BATS_TEST_TMPDIR/primary" 0)
  commands_setup "$URL"
  PRIMARY=$BATS_TEST_TMPDIR/primary STANDBY=$BATS_TEST_TMPDIR/standby
}

teardown() {
  [ -z "${PLACE-}" ] || cluster_teardown
  postgresql stop "$BATS_TEST_TMPDIR"/{standby,primary}
}

sql() {
  postgresql sql "$PRIMARY" "$@"
}

set_setting() { # NAME VALUE
  sql -o /dev/null -c "ALTER SYSTEM SET $1 = '$2'" -c 'SELECT pg_reload_conf()'
  eventually has_setting "$@"
}

has_setting() {
  [ "$(sql -c "SHOW $1")" = "$2" ]
}

# Starts a standby, and configures a URL that lists both servers.
add_standby() {
  STANDBY_URL=$(postgresql standby "$STANDBY" 0 "$PRIMARY")
  configured "${URL%/app},${STANDBY_URL#*@}?max_timeout=${MAX_TIMEOUT}s"
}

# Starts a holder of the lock `job` that writes to the journal until it is stopped.
start_worker() { # TIMEOUT
  write_script work <<'END'
trap 'echo "stop $DEXLOCK_TOKEN" >>journal; exit' TERM
echo "start $DEXLOCK_TOKEN" >>journal
while :; do
  echo "at $DEXLOCK_TOKEN" >>journal
  sleep 0.05
done
END
  on_host worker beside worker dex-lock run --timeout "$1" --stop-timeout 2 job -- work
  eventually grep -qs start journal
}

# A new pod must get the lock with a higher token, after the worker has stopped and SECONDS after the time SINCE.
takes_over_after() { # SECONDS SINCE
  on_new_host within "$PATIENCE" dex-lock run --timeout 6 job -- \
    sh -c 'printf "%s $DEXLOCK_TOKEN\n" start stop >>journal'
  [ $(($(now_ms) - $2)) -ge $(($1 * 1000)) ]
  ends_with 121 worker
  judge journal
}

heartbeat() {
  dex-lock show --json job | json 'd["lock"]["holders"][0]["heartbeat"] or 0'
}

is_renewed_since() {
  [ "$(heartbeat)" -gt "$1" ]
}

# The waiter keeps token 2 only if it claims the handover within three seconds.
# bats test_tags=timed
@test "a holder and a waiter continue after a crash and after a restart" {
  local mode
  start_holder holder --timeout 20 job
  on_host waiter beside waiter dex-lock run job -- printenv DEXLOCK_TOKEN
  eventually has_waiters job 1
  for mode in immediate fast; do
    postgresql restart "$PRIMARY" "$mode"
    eventually is_renewed_since "$(heartbeat)"
  done
  [ ! -s waiter.out ]
  end_holder holder
  ends_with 0 waiter
  echo 2 | diff - waiter.out
}

@test "after its row is deleted, a lock waits out its holder and continues with a higher token" {
  local since
  start_worker 4
  since=$(now_ms)
  [ "$(sql -c "DELETE FROM dex_lock WHERE key = 'lock/job' RETURNING 1")" = 1 ]
  takes_over_after 6 "$since"
}

@test "a client that has used a dropped table does not start over silently" {
  dex-lock run job -- true
  sql -c 'DROP TABLE dex_lock'
  run -78 get-lock job
  [[ $output == *"dex-lock restored --above"*"reset on purpose"*"dex-lock init-lock --new-group"* ]]
}

lose_grant_in_failover() {
  local since
  postgresql halt "$STANDBY" fast
  start_worker 6
  postgresql halt "$PRIMARY"
  postgresql restart "$STANDBY"
  [ "$(postgresql sql "$STANDBY" -c "SELECT count(*) FROM dex_lock WHERE value LIKE '%pid%${PID[worker]}%'")" -eq 0 ]
  since=$(now_ms)
  postgresql promote "$STANDBY"
  takes_over_after "$MAX_TIMEOUT" "$since"
}

@test "after a failover that lost a grant, the next holder waits for max_timeout and has a higher token" {
  configured "$URL?max_timeout=${MAX_TIMEOUT}s"
  dex-lock run --timeout 6 job -- dex-lock value job --set kept
  add_standby
  lose_grant_in_failover
  [ "$(dex-lock value job)" = kept ]
  # The wait covers all locks.
  [ "$(dex-lock show --json other | json 'd["lock"]["held"]')" = false ]
}

# bats test_tags=long
@test "the same holds for a lock that the standby has never seen" {
  configured "$URL?max_timeout=${MAX_TIMEOUT}s"
  next_token --timeout 6 other
  add_standby
  lose_grant_in_failover
}

is_caught_up() {
  [ "$(sql -c 'SELECT flush_lsn >= pg_current_wal_flush_lsn() FROM pg_stat_replication')" = t ]
}

has_no_standby() {
  [ "$(sql -c 'SELECT count(*) FROM pg_stat_replication')" -eq 0 ]
}

try_long_lease() {
  on_new_host within "$PATIENCE" get-lock --verbose --owner long long 200
}

@test "a longer lease is refused until every standby has the raised wait" {
  local receiver
  add_standby
  dex-lock database --yes --failover-wait "${MAX_TIMEOUT}s"
  eventually is_caught_up
  receiver=$(postgresql sql "$STANDBY" -c 'SELECT pid FROM pg_stat_wal_receiver')
  kill -STOP "$receiver"
  configured "$URL"
  run -0 next_token --timeout 6 job
  [[ $output == *"raised the wait after a failover from 8"*" to 5 m"* ]]
  run ! try_long_lease
  [[ $output == *"cannot see their progress"* ]]
  sql -c 'GRANT pg_read_all_stats TO app'
  run ! try_long_lease
  [[ $output == *"a standby is behind"* ]]
  kill -CONT "$receiver"
  postgresql halt "$STANDBY" fast
  eventually has_no_standby
  run ! try_long_lease
  [[ $output == *"a standby is disconnected"* ]]
  postgresql restart "$STANDBY"
  eventually is_caught_up
  eventually next_token --try --timeout 100 job
}

# A cancel request to a server that does not respond blocks forever.
# bats test_tags=long
@test "a waiter reaches the new primary although the old one never responds again" {
  configured "$URL?max_timeout=${MAX_TIMEOUT}s"
  next_token --timeout 6 job
  add_standby
  dex-lock freeze job
  on_host waiter beside waiter dex-lock run --timeout 6 job -- true
  eventually has_waiters job 1
  postgresql hang "$PRIMARY"
  postgresql promote "$STANDBY"
  configured "$STANDBY_URL?max_timeout=${MAX_TIMEOUT}s"
  on_new_host dex-lock unfreeze job
  ends_with 0 waiter
}

@test "a standby grants nothing" {
  next_token job
  add_standby
  configured "$STANDBY_URL"
  run -124 next_token --try job
  [[ $output == *"read-only"*"check that the URL leads to the running primary"* ]]
}

@test "a standby is skipped even if the search for the table fails" {
  sql -c 'REVOKE SELECT ON pg_class FROM public'
  add_standby
  configured "${STANDBY_URL%/app},${URL#*@}"
  run ! next_token --try job
  [[ $output == *"permission denied for table pg_class"* ]]
}

waits_for_standby() {
  [ "$(sql -c "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")" -gt 0 ]
}

# After a cancellation, PostgreSQL reports success with a warning, and every session can read the row.
cancel_commits_while_running() { # NAME
  sql -o /dev/null -c "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
  ! runs "$1"
}

@test "while the synchronous standby is missing, a commit is never taken for a grant" {
  next_token job
  next_token other
  set_setting synchronous_standby_names missing
  on_host cancelled beside cancelled dex-lock run --wait 8 job -- touch ran
  eventually waits_for_standby
  eventually cancel_commits_while_running cancelled
  ends_with 124 cancelled
  grep -q 'may not be replicated.*check the standby' cancelled.err
  # The client gives these commits up by itself. The second call finds its own grant in the row.
  run -1 get-lock --owner me other 200
  run -1 get-lock --owner me other 200
  [ ! -e ran ]
  set_setting synchronous_standby_names ''
  eventually get-lock --owner me other 200
}

has_blocked_sessions() { # COUNT
  [ "$(sql -c "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'")" -eq "$1" ]
}

# The server does not notice that the client of a blocked statement is gone.
# bats test_tags=long
@test "writes behind a commit that waits for the standby do not use up the server's connections" {
  next_token job
  set_setting synchronous_standby_names missing
  beside first "$BATS_TEST_DIRNAME/../../servers/postgresql" sql "$PRIMARY" -c "UPDATE dex_lock SET value = value"
  eventually waits_for_standby
  beside second dex-lock run job -- true
  eventually has_blocked_sessions 1
  kill -KILL -- "-${PID[second]}"
  eventually has_blocked_sessions 0
}

@test "a user's settings neither skip the synchronous standby nor hide a cancelled wait" {
  get-lock --owner me job 200
  sql -c 'ALTER ROLE app SET synchronous_commit = local' -c 'ALTER ROLE app SET client_min_messages = error'
  set_setting synchronous_standby_names missing
  DEXLOCK_OWNER=me beside setter dex-lock value job --set new
  eventually cancel_commits_while_running setter
  ends_with 75 setter
  grep -q 'may not be replicated.*check the standby' setter.err
}

enable_tls() {
  authority ca
  authority stranger
  certificate server ca IP:127.0.0.1,DNS:db.example
  install -m 600 -o "$(stat -c %u "$PRIMARY/files/data")" server.key "$PRIMARY/files/data/server.key"
  install -m 644 server.pem "$PRIMARY/files/data/server.crt"
  set_setting ssl on
}

# Root can read every directory, unless it gives up these capabilities.
without_privileges() {
  local drop=()
  [ "$EUID" -ne 0 ] || drop=(setpriv --bounding-set '-dac_override,-dac_read_search')
  "${drop[@]}" "$@"
}

@test "verify-full uses the system's authorities, and an unreadable home does not prevent TLS" {
  local query
  enable_tls
  printf '%s\n' 'hostssl all app all trust' 'host all postgres all trust' >"$PRIMARY/files/data/pg_hba.conf"
  postgresql restart "$PRIMARY" fast
  export SSL_CERT_FILE=$PLACE/ca.pem DEXLOCK_STATE=$PLACE/state
  mkdir -m 0 closed
  for query in sslmode={prefer,require,verify-full} sslrootcert=system; do
    DEXLOCK_SERVERS="$URL?$query" HOME=$PLACE/closed without_privileges dex-lock run --wait "$PATIENCE" job -- true
  done
  for query in sslmode=verify-full sslrootcert=system ssl=true; do
    DEXLOCK_SERVERS="$URL?$query" SSL_CERT_FILE=$PLACE/stranger.pem run -125 next_token job
    [[ $output == *"certificate verify failed"*"set sslrootcert"* ]]
  done
  DEXLOCK_SERVERS="$URL?sslmode=verify-ca" run -125 next_token job
  [[ $output == *"set sslrootcert"* && $output != *disable* ]]
  # The user's own authority replaces those of the system.
  install -D stranger.pem "$HOME/.postgresql/root.crt"
  DEXLOCK_SERVERS="$URL?sslmode=verify-full" run -125 next_token job
  [[ $output == *"certificate verify failed"* ]]
}

# bats test_tags=long
@test "with TLS, the certificate is verified, and a list of several pages arrives completely" {
  enable_tls
  configured "$URL?sslmode=verify-full&sslrootcert=$PLACE/stranger.pem"
  run -78 get-lock job
  [[ $output == *"certificate verify failed"* ]]
  configured "${URL/127.0.0.1/other.example.}?hostaddr=127.0.0.1&sslmode=verify-full&sslrootcert=$PLACE/ca.pem"
  run -78 get-lock job
  [[ $output == *"does not match host name"* ]]
  configured "${URL/127.0.0.1/db.example.}?hostaddr=127.0.0.1&sslmode=verify-full&sslrootcert=$PLACE/ca.pem"
  dex-lock list
  configured "$URL?sslmode=verify-full&sslrootcert=$PLACE/ca.pem"
  check_arrival_order
  sql -c "INSERT INTO dex_lock SELECT key || n, version, value FROM dex_lock, generate_series(1, 5100) AS n
          WHERE key = 'lock/job'"
  [ "$(dex-lock list --json | json 'len(d["locks"])')" -eq 5101 ]
}

@test "after a dump is restored, dex-lock restored keeps holders apart and tokens increasing" {
  local since
  configured "$URL?max_timeout=${MAX_TIMEOUT}s"
  next_token --timeout 6 job
  postgresql client "$PRIMARY" pg_dump --clean --table locks.dex_lock >dump.sql
  next_token --timeout 6 job
  start_worker 6
  sql -o /dev/null --single-transaction -f dump.sql
  since=$(now_ms)
  on_new_host dex-lock restored --yes
  takes_over_after "$MAX_TIMEOUT" "$since"
  on_new_host dex-lock restored --yes --above 5000000000
  [ "$(next_token --timeout 6 job)" -gt 5000000000 ]
}

# bats test_tags=long
@test "a dump that is restored into another server is detected without a command" {
  local since
  configured "$URL?max_timeout=${MAX_TIMEOUT}s"
  next_token --timeout 6 job
  postgresql client "$PRIMARY" pg_dump --schema locks >dump.sql
  STANDBY_URL=$(postgresql start "$STANDBY" 0)
  postgresql sql "$STANDBY" -o /dev/null -f dump.sql
  start_worker 6
  postgresql halt "$PRIMARY"
  since=$(now_ms)
  configured "$STANDBY_URL?max_timeout=${MAX_TIMEOUT}s"
  takes_over_after "$MAX_TIMEOUT" "$since"
}

# Prints the grades of doctor's findings whose text contains TEXT.
grade_of() { # TEXT
  dex-lock doctor --json | json "' '.join(one['grade'] for one in d['findings'] if '$1' in one['text'])"
}

has_standby() {
  [ "$(sql -c 'SELECT count(*) FROM pg_stat_replication')" -eq 1 ]
}

@test "doctor reports what endangers the guarantee" {
  next_token job
  run -0 dex-lock doctor
  [[ $output == *"PostgreSQL "*"table locks.dex_lock"* && $output != *standby* ]]
  postgresql standby "$STANDBY" 0 "$PRIMARY"
  eventually has_standby
  [ "$(grade_of 'standbys are asynchronous')" = warn ]
  set_setting synchronous_standby_names '*'
  [ -z "$(grade_of 'standbys are asynchronous')" ]
  [ "$(grade_of synchronous_standby_names)" = ok ]
  sql -c 'ALTER TABLE dex_lock SET UNLOGGED'
  set_setting fsync off
  run -1 dex-lock doctor
  [[ $output == *"fsync is off"*"set fsync = on"* && $output == *"unlogged"*"SET LOGGED"* ]]
}

@test "the errors of a server that speaks German are recognized" {
  compgen -G "$(dirname "${TEST_POSTGRESQL:-/usr/bin}")/share/locale/de/LC_MESSAGES/postgres-*.mo" >/dev/null ||
    skip "PostgreSQL has no translations"
  next_token job
  sql -c "CREATE ROLE guarded LOGIN PASSWORD 'right'" -c 'CREATE ROLE limited LOGIN CONNECTION LIMIT 0'
  # Only the name of the locale selects the language.
  cp -r /usr/lib/locale/C.utf8 "$PRIMARY/files/de_DE.UTF-8"
  chmod -R a+rX "$PRIMARY/files/de_DE.UTF-8"
  postgresql configure "$PRIMARY" "lc_messages='de_DE.UTF-8'"
  postgresql restart "$PRIMARY" fast
  DEXLOCK_SERVERS=${URL/app@/guarded:wrong@} run -125 next_token job
  [[ $output == *fehlgeschlagen*"password authentication failed"*.pgpass* ]]
  DEXLOCK_SERVERS=${URL/app@/guarded:right@} run -125 next_token job
  [[ $output == *Berechtigung*"permission denied"* ]]
  DEXLOCK_SERVERS=${URL/app@/stranger@} run -125 next_token job
  DEXLOCK_SERVERS=${URL}lication run -125 next_token job
  DEXLOCK_SERVERS=${URL/app@/limited@} run -124 next_token --try job
  [[ $output == *"too many connections"* ]]
}

has_ended_commit() { # PID
  [ -z "$(sql -c "SELECT 1 FROM pg_stat_activity WHERE pid = $1 AND wait_event = 'SyncRep'")" ]
}

@test "a missing standby is named, and the next client ends the commit of a killed one" {
  local pid
  next_token job
  set_setting synchronous_standby_names missing
  beside killed dex-lock run job -- true
  eventually waits_for_standby
  kill -KILL -- "-${PID[killed]}"
  pid=$(sql -c "SELECT coalesce(min(pid), 0) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
  on_host next beside next dex-lock run --verbose other -- true
  eventually grep -q 'a synchronous standby is missing' next.err
  eventually has_ended_commit "$pid"
}

@test "the dashboard reports a stopped database as unavailable" {
  page_has() { curl -s --unix-socket dash.sock http://locks.example/ >page && grep -qE "$1" page; }
  dex-lock run job -- true
  beside dash dex-lock dashboard --listen "unix:$PLACE/dash.sock" --host locks.example
  eventually page_has 'up, voting'
  postgresql stop "$BATS_TEST_TMPDIR/primary"
  eventually page_has '>unavailable<|up, not voting'
  run -1 grep 'up, not voting' page
}

@test "status describes a new database, and one that is down, without counting votes" {
  run -0 dex-lock status
  [[ $output == *': up, not used yet'* ]]
  postgresql halt "$PRIMARY"
  run -1 dex-lock status
  [[ ${lines[-1]} == *'no lock can be acquired until it responds' ]]
}
