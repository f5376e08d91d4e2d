# Many lock names in a real PostgreSQL table: its limit, dex-lock database --upgrade, and prune.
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
}

teardown() {
  [ -z "${PLACE-}" ] || cluster_teardown
}

sql() {
  postgresql sql "$SERVER" -c "$1"
}

# Copies the lock user:0 to the following names, and gives each its entry in a shard.
add_users() { # COUNT
  postgresql_old_table
  dex-lock run user:0 -- true
  sql "INSERT INTO dex_lock SELECT 'lock/user:' || n, n, value FROM generate_series(1, $1 - 1) AS n, dex_lock
         WHERE key = 'lock/user:0';
       DELETE FROM dex_lock WHERE key LIKE 'registry/_';
       INSERT INTO dex_lock SELECT 'registry/' || left(digest, 1), 1, 'dex-lock-registry-1 1 1 0 ' || count(*) || ' ' ||
           string_agg(substr(digest, 2, 16) || ':1001:30000', ' ' ORDER BY digest COLLATE \"C\")
         FROM dex_lock, encode(sha256(substr(key, 6)::bytea), 'hex') AS digest WHERE key LIKE 'lock/%' GROUP BY left(digest, 1)"
}

# Gives the shard of the lock "new" entries of locks whose rows are gone.
fill_shard() { # ENTRIES
  sql "DELETE FROM dex_lock WHERE key = 'registry/1';
       INSERT INTO dex_lock SELECT 'registry/1', 1, 'dex-lock-registry-1 1 1 0 $1 ' || string_agg(n || ':1001:30000', ' ')
         FROM generate_series(10001, 10000 + $1) AS n"
}

root_has() { # PATTERN
  [ "$(sql "SELECT value ~ '$1' FROM dex_lock WHERE key = 'root'")" = t ]
}

count_statements() { # COMMAND...
  local before log=$SERVER/files/log
  before=$(grep -cE 'LOG:  (statement:|execute )' "$log" || true)
  PGOPTIONS='-c log_statement=all -c log_parameter_max_length=0' "$@" >output
  echo $(($(grep -cE 'LOG:  (statement:|execute )' "$log") - before))
}

@test "the warning at half of the limit and the error at the limit name both remedies, and the upgrade lifts it" {
  local remedies='dex-lock prune, or lift the limit with dex-lock database --upgrade'
  postgresql_old_table
  dex-lock run --schedule '7 3 * * *' backup -- true
  fill_shard 2499
  [[ $(dex-lock doctor --clock-time 0) != *'of the room'* ]]
  dex-lock check --all --warnings --patience 60
  fill_shard 2500
  [[ $(dex-lock doctor --clock-time 0) == *'warn '*'use 50% of the room'*"$remedies"* ]]
  run -1 dex-lock check --all --warnings --patience 60
  [[ $output == *'use 50% of the room'*"$remedies"* ]]
  fill_shard 5000
  run ! dex-lock run --try new -- true
  [[ $output == *'too many lock names'*"$remedies"* ]]

  run -64 dex-lock database --upgrade </dev/null
  root_has '^dex-lock-root-1 '
  dex-lock database --upgrade --yes
  root_has '^dex-lock-root-4 ' # Versions before 0.9.0 refuse this format.
  [ "$(next_token new)" = 1 ]
  [ "$(next_token backup)" = 2 ]
  dex-lock check --all --warnings --patience 60
  [[ $(dex-lock doctor --clock-time 0) != *--upgrade* ]]
  [ "$(dex-lock database --upgrade --yes)" = 'the table was upgraded already' ]
  sql "DELETE FROM dex_lock WHERE key = 'entry/6e6577'"
  [[ $(dex-lock doctor --clock-time 0) == *'the row entry/6e6577 is missing'* ]]
}

@test "an upgrade keeps a holder and every lock, and one that was killed can be repeated" {
  add_users 3000
  start_holder holder --timeout 4m job
  sql "CREATE TABLE earlier AS SELECT * FROM dex_lock WHERE key LIKE 'lock/user:%'"

  beside upgrade dex-lock database --upgrade --yes
  eventually root_has '^dex-lock-root-4 '
  kill -KILL -- "-${PID[upgrade]}"
  [[ $(dex-lock doctor --clock-time 0) == *'an upgrade of the table has not finished'* ]]
  dex-lock database --upgrade --yes
  [ "$(sql 'SELECT count(*) FROM dex_lock JOIN earlier USING (key, version, value)')" = 3000 ]
  [ "$(sql "SELECT count(*) FROM dex_lock WHERE key LIKE 'entry/%'")" = 3001 ]
  [ "$(sql "SELECT count(*) FROM dex_lock WHERE value ~ '^dex-lock-registry-2 .* 0$'")" = 16 ]
  [ "$(next_token user:2999)" = 2 ]
  end_holder holder
}

@test "an upgrade of a missing table warns, and does not make restored guess the tokens" {
  dex-lock run job -- true
  sql 'DROP TABLE dex_lock'
  run -0 on_new_host dex-lock database --upgrade --yes
  [[ $output == *'no client has used this table yet'* ]]
  run ! dex-lock restored --yes
  [[ $output == *'pass --above'* ]]
}

check_prune() {
  local statements
  sql 'GRANT SET ON PARAMETER log_statement, log_parameter_max_length TO app'
  statements=$(count_statements dex-lock prune 'user:*' --idle 0 --yes)
  grep -q 'removed 2500 locks' output
  [ "$statements" -gt 0 ]
  [ "$statements" -le 100 ]
  [ "$(sql "SELECT count(*) FROM dex_lock WHERE key ~ '^(lock|entry)/'")" = 0 ]
  [ "$(next_token --try user:7)" -gt 1001 ]
}

@test "prune takes each step for many locks at once" {
  add_users 2500
  check_prune
}

@test "it does the same in an upgraded table behind PgBouncer" {
  local why
  why=$(postgresql available pooler) || skip_missing "$why"
  add_users 2500
  DEXLOCK_SERVERS=$(postgresql pooler "$BATS_TEST_TMPDIR/pooler" 0 "$SERVER") on_new_host dex-lock database --upgrade --yes
  postgresql stop "$BATS_TEST_TMPDIR/pooler"
  [ "$(sql "SELECT count(*) FROM dex_lock WHERE key LIKE 'entry/%'")" = 2500 ]
  check_prune
}
