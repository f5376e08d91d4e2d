# Wait limits and fencing after a PostgreSQL failover, when any client may have held a lock.
bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash
load ../../lib/holders.bash
load ../../lib/postgresql.bash

setup() {
  postgresql_require
  PRIMARY=$BATS_TEST_TMPDIR/primary STANDBY=$BATS_TEST_TMPDIR/standby
  commands_setup "$(postgresql start "$PRIMARY" 0)?max_timeout=8s"
}

teardown() {
  [ -z "${PLACE-}" ] || cluster_teardown
  postgresql stop "$BATS_TEST_TMPDIR"/{standby,primary}
}

@test "a library keeps its limits, run completes the wait, and neither names a host to fence" {
  dex-lock run --timeout 8 library -- true
  beside holder dex-lock run --timeout 8 --no-cgroup job -- sh -c 'touch ready; exec sleep 1000'
  eventually test -e ready
  kill -KILL "${PID[holder]}"
  configured "$(postgresql standby "$STANDBY" 0 "$PRIMARY")?max_timeout=8s"
  postgresql halt "$PRIMARY"
  postgresql promote "$STANDBY"

  PYTHONPATH=$BATS_TEST_DIRNAME/../../../bindings/python on_new_host within "$PATIENCE" python3 -B -c '
import dexlock
def is_blocked(lock, **limit):
    try:
        assert lock.acquire(**limit)
    except dexlock.NoMajority as error:
        assert "all locks are blocked for about" in str(error), error
        return True
    return False
assert is_blocked(dexlock.Lock("job", timeout=8), timeout=1)
lock = dexlock.Lock("library", timeout=8, fences=True)
assert is_blocked(lock, blocking=False)
lock.acquire()
token, who, broken = lock.previous
assert not lock.previous.known
lock.release()'

  # The standby lists a holder of this lock, but its release could have been lost.
  run -0 on_new_host within "$PATIENCE" dex-lock run --try --timeout 8 --fence-previous false job -- true
  [[ $output == *"fenced nobody"* ]]
  run -0 dex-lock run --timeout 8 --fence-previous false job -- true
  [[ $output != *"fenced nobody"* ]]
}
