# How many connections a program keeps. The user guarded may have 20, so its server is nearly full above 15.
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
  dex-lock run job -- true
  sql -c 'SET client_min_messages = warning' -c 'DROP ROLE IF EXISTS guarded' \
    -c "CREATE ROLE guarded LOGIN PASSWORD 'secret' CONNECTION LIMIT 20" \
    -c 'GRANT USAGE ON SCHEMA locks TO guarded' -c 'GRANT ALL ON dex_lock TO guarded'
  export PYTHONPATH=$BATS_TEST_DIRNAME/../../../bindings/python PYTHONDONTWRITEBYTECODE=1 PGPASSWORD=secret
  GUARDED=${URL/app@/guarded@}
}

teardown() {
  [ -n "${PLACE-}" ] || return 0
  cluster_teardown
}

sql() {
  postgresql sql "$SERVER" "$@"
}

sessions_of() { # NAME
  sql -c "SELECT pid FROM pg_stat_activity WHERE application_name = '$1' ORDER BY pid"
}

has_sessions() { # NAME TEST COUNT
  test "$(sessions_of "$1" | wc -l)" "$2" "$3"
}

# The worker serves bursts while NAME.busy exists, and prints a line after each. It exits if one fails.
start_worker() { # NAME
  touch "$1.busy"
  PGAPPNAME=$1 beside "$1" python3 -c 'import asyncio, dexlock, os, sys
locks, name = dexlock.Client(sys.argv[1]), sys.argv[2]
async def request(user):
    async with locks.async_lock("%s:%d" % (name, user), timeout=200, wait=60):
        pass
async def main():
    while True:
        if os.path.exists(name + ".busy"):
            await asyncio.gather(*map(request, range(16)))
            print("served", flush=True)
        await asyncio.sleep(0.1)
asyncio.run(main())' "$GUARDED" "$1"
  eventually grep -q served "$1.out"
}

serves_again() { # NAME
  : >"$1.out"
  touch "$1.busy"
  eventually grep -q served "$1.out"
}

fill_server() {
  local number
  for number in {1..14}; do
    PGAPPNAME=application beside "application$number" psql -X "$GUARDED" -c 'SELECT pg_sleep(600)'
  done
  eventually has_sessions application -eq 14
}

@test "an idle worker keeps one connection, which outlives its password" {
  start_worker worker
  eventually has_sessions worker -gt 1
  rm worker.busy
  sql -c "ALTER ROLE guarded VALID UNTIL '2000-01-01'"
  eventually has_sessions worker -eq 1
  serves_again worker
}

# The observer keeps its connection by polling within the two seconds after which a client counts as idle.
# bats test_tags=timed
@test "when the server fills up, an idle worker disconnects, and a holder and an observer do not" {
  local before
  DEXLOCK_SERVERS=$GUARDED PGAPPNAME=staying start_holder holder --timeout 200 job
  PGAPPNAME=staying beside observer python3 -c 'import dexlock, sys
locks = dexlock.Client(sys.argv[1])
try:
    locks.lock("job", wait=3).__enter__()  # Having waited once must not cost it its connection.
except dexlock.Busy:
    for leader in locks.observe("job"):
        print("observing", flush=True)' "$GUARDED"
  eventually grep -q observing observer.out
  eventually has_sessions staying -eq 2
  before=$(sessions_of staying)
  start_worker worker
  rm worker.busy
  fill_server
  eventually has_sessions worker -eq 0
  serves_again worker
  for _ in {1..10}; do has_sessions worker -le 1; done
  rm worker.busy
  eventually has_sessions worker -eq 0
  [ "$(sessions_of staying)" = "$before" ]
  end_holder holder
}

# bats test_tags=long
@test "after an idle minute, a client that has waited disconnects until its next request" {
  start_holder holder --timeout 200 job
  PGAPPNAME=worker beside worker python3 -c 'import dexlock, os, sys, time
locks = dexlock.Client(sys.argv[1])
print("busy", not locks.lock("job").acquire(timeout=3), flush=True)
while not os.path.exists("awake"):
    time.sleep(0.1)
print("acquired", locks.lock("job").acquire(timeout=60), flush=True)' "$GUARDED"
  eventually grep -q 'busy True' worker.out
  wait_for 120 has_sessions worker -eq 0
  logins=$(sql -c 'SELECT sum(sessions) FROM pg_stat_database')
  sleep 30 # Nothing must happen in this time.
  has_sessions worker -eq 0
  [ "$(sql -c 'SELECT sum(sessions) FROM pg_stat_database')" -le $((logins + 3)) ]
  touch awake
  end_holder holder
  eventually grep -q 'acquired True' worker.out
}

@test "an observer reports a wrong password" {
  mkfifo requests
  PGPASSWORD=wrong DEXLOCK_SERVERS=$GUARDED beside agent sh -c 'exec dex-lock agent <>requests'
  echo '{"id":1,"do":"observe","name":"job"}' >requests
  eventually grep -q '"refused","id":1,"error":"not_permitted".*password' agent.out
}
