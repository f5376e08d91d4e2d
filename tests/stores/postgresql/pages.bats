# Reports of many locks on PostgreSQL, which read the table in pages.
bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash
load ../../lib/json.bash
load ../../lib/holders.bash
load ../../lib/postgresql.bash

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
  postgresql sql "$SERVER" "$@"
}

# Runs dex-lock with its output in the file out, and fails if it sends more than LIMIT statements.
sends_at_most() { # LIMIT ARGUMENT...
  local start count
  start=$(stat -c %s "$SERVER/files/log")
  dex-lock "${@:2}" >out
  count=$(tail -c "+$start" "$SERVER/files/log" | grep -cE 'LOG: +(statement:|execute )')
  echo "${*:2}: $count statements"
  [ "$count" -le "$1" ]
}

@test "a report of thousands of locks takes a few statements" {
  dex-lock run --schedule '7 3 * * *' jobs/backup -- true
  PYTHONPATH=$BATS_TEST_DIRNAME/../../../bindings/python python3 -B -c 'import dexlock
for number in range(60):
    with dexlock.Lock("order/%d" % number):
        pass'
  sql -c 'ALTER ROLE app SET log_statement = "all"'
  sends_at_most 50 doctor --clock-time 0
  grep '61 locks, 61 read' out
  # These copies are missing from the registry, which only doctor would notice.
  sql -c "INSERT INTO dex_lock SELECT 'lock/order/' || number, number, value
          FROM dex_lock, generate_series(60, 2999) AS number WHERE key = 'lock/order/0'"
  sends_at_most 20 list --patience "$PATIENCE"
  [ "$(grep -c ^order/ out)" -eq 3000 ]
  sends_at_most 20 check --all --patience "$PATIENCE"
  sends_at_most 20 metrics
  sends_at_most 10 list --patience "$PATIENCE" --json 'jobs/*'
  [ "$(json '[lock["name"] for lock in d["locks"]]' <out)" = '["jobs/backup"]' ]
}
