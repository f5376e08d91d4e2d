# After a failure, run stops the command's background jobs before it releases the lock. Daemons stay.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/postgresql.bash

setup() {
  place_setup
  one_store
  # It holds the file lock `working` for as long as it lives. An argument is its action for SIGTERM.
  write_script worker <<'SCRIPT'
exec 9>working >/dev/null 2>&1 3>&-
flock 9
[ $# -eq 0 ] || trap "$1" TERM
echo $$ >worker.pid
while :; do sleep 0.1 9>&-; done
SCRIPT
  write_script await_worker <<<'until [ -s worker.pid ]; do sleep 0.01; done'
}

teardown() {
  [ ! -s "$PLACE/worker.pid" ] || worker_is_gone || kill -KILL "$(<"$PLACE/worker.pid")"
  [ ! -d "$PLACE/database" ] || postgresql stop "$PLACE/database"
  place_teardown
}

worker_is_gone() {
  flock -n "$PLACE/working" true
}

@test "the worker of a failed script is stopped, and run keeps the script's status" {
  run -3 --separate-stderr dex-lock run --stop-timeout 600 job -- sh -c 'worker "touch cleaned; exit" & await_worker; exit 3'
  worker_is_gone
  [ -e cleaned ]
  [[ $stderr == *"background processes are stopped before lock job is released"*"start it with setsid" ]]
}

@test "the lock is held until the worker has finished stopping" {
  beside holder dex-lock run --stop-timeout 600 job -- sh -c 'worker "touch stopping" & await_worker; exit 3'
  eventually test -e stopping
  run -124 dex-lock run --try job -- true
  kill -KILL "$(<worker.pid)"
  [ "$(status_of holder)" -eq 3 ]
  dex-lock run --try job -- true
}

@test "a worker that ignores SIGTERM is killed, even in another process group and without a control group" {
  run -3 dex-lock run --no-cgroup job -- bash -c 'set -m; worker "" & await_worker; exit 3'
  worker_is_gone
}

@test "a script that is killed by a signal has failed" {
  run -137 dex-lock run job -- sh -c 'worker & await_worker; kill -KILL $$'
  worker_is_gone
}

@test "a script that exits with 0 because run was terminated has failed" {
  beside holder dex-lock run job -- sh -c 'trap "exit 0" TERM; worker "" & wait'
  eventually test -s worker.pid
  kill -TERM "${PID[holder]}"
  [ "$(status_of holder)" -eq 0 ]
  worker_is_gone
}

@test "the worker is stopped before a run with --min-hold returns" {
  run -3 dex-lock run --min-hold 1 job -- sh -c 'worker & await_worker; exit 3'
  worker_is_gone
}

@test "the worker of a script that runuser has started is stopped" {
  [ "$EUID" -eq 0 ] && [ -x /usr/sbin/runuser ] || skip "it needs root and runuser"
  run -3 --separate-stderr dex-lock run job -- /usr/sbin/runuser -u nobody -- /bin/sh -c '/bin/sleep 1000 >&- 2>&- 3>&- & echo $!; exit 3'
  [[ $(ps -o stat= -p "$output") != [!Z]* ]]
}

@test "after a success, a background process stays" {
  dex-lock run job -- sh -c 'worker & await_worker'
  run ! worker_is_gone
}

@test "a daemon and its children stay after a failure, while a worker is stopped" {
  run -3 dex-lock run job -- sh -c 'setsid sh -c "worker; :" >/dev/null 2>&1 3>&- & sleep 1000 & await_worker; exit 3'
  run ! worker_is_gone
  dex-lock run --try job -- true
}

@test "a database that pg_ctl has started survives a failed smoke test" {
  postgresql_require
  run -1 dex-lock run job -- sh -c '"$0" start "$PWD/database" 0; worker & await_worker; false' "$BATS_TEST_DIRNAME/../servers/postgresql"
  worker_is_gone
  postgresql sql "$PLACE/database" -c 'SELECT 1'
}

# The logger must finish within the second that run gives it.
# bats test_tags=timed
@test "a logger still writes the last lines of a failed script" {
  run -3 --separate-stderr dex-lock run job -- bash -c 'exec > >(sleep 0.1; cat >log); echo "the reason"; exit 3'
  [ "$(<log)" = "the reason" ]
  [ -z "$stderr" ]
}
