# The libraries' inspect(), through the Python package.
bats_require_minimum_version 1.5.0
load store.bash

# Runs the Python statements on stdin, with `client` for the configured store.
with_client() {
  within "$PATIENCE" python3 -c '
import os, subprocess, sys, time
import dexlock
client = dexlock.Client(config_dir=os.environ["DEXLOCK_CONF"])
exec(sys.argv[1])' "$(cat)"
}

refusal() { # LOCK
  with_client <<END
try:
    print(client.inspect("$1"))
except dexlock.Error as error:
    print(error.code, error)
END
}

# bats test_tags=postgresql
@test "inspect leaves an unused store alone, and notices its first lock" {
  with_client <<'END'
for _ in range(2):
    assert client.inspect("job") == ([], [], 0, [], None)
assert "no group yet" in subprocess.check_output(["dex-lock", "status", "--patience", "120"], text=True)
with dexlock.Lock("job", timeout=240) as lock:
    assert [holder.token for holder in client.inspect("job").holders] == [lock.token]
    assert client.inspect("unused").holders == []
assert client.inspect("job").holders == []
with client.lock("job", timeout=240) as lock:
    assert [holder.token for holder in client.inspect("job").holders] == [lock.token]
END
  [ "$(dex-lock list --json | json '[lock["name"] for lock in d["locks"]]')" = '["job"]' ]
}

# bats test_tags=ssh
@test "reading a value, a job or the reservations leaves an unused store alone too" {
  with_client <<'END'
for _ in range(2):
    assert (client.read_value("job"), client.last_job("job"), client.list_reservations("job")) == (None, None, [])
assert "no group yet" in subprocess.check_output(["dex-lock", "status", "--patience", "120"], text=True)
subprocess.check_call(["dex-lock", "run", "job", "--", "dex-lock", "value", "--set", "first", "job"])
assert client.read_value("job").text == "first"
END
}

# bats test_tags=native
@test "inspect shows the holder, its times and the waiters" {
  local began=$EPOCHSECONDS
  start_holder holder --timeout 240 job
  if ! lacks queue; then
    on_host waiter beside waiter dex-lock run job -- true
    eventually has_waiters job 1
  fi
  with_client <<END
lock = client.inspect("job")
holder, = lock.holders
assert (holder.token, holder.timeout, holder.shared, holder.stand_in) == ($(<holder.out), 240, False, False), holder
assert "pid ${PID[holder]} " in holder.who, holder
assert 0 <= holder.silent_for <= time.time() - $began + 2, holder
assert holder.since is None if $(lacks history && echo 1 || echo 0) else $began <= holder.since <= time.time(), holder
assert [waiter.who.split()[2] for waiter in lock.waiters] == "${PID[waiter]-}".split(), lock
assert lock.waiter_count == len(lock.waiters)
END
}

@test "inspect fails without a majority" {
  needs network
  next_token job
  stop_servers
  run -0 refusal job
  [[ $output == "no_quorum "* ]]
}

@test "inspect fails for a damaged lock, and after a reset" {
  needs root-key
  dex-lock run job -- true
  damage overwrite-locks
  run -0 refusal job
  [[ $output == "store_damaged "*"lock/job is damaged"* ]]
  beside watcher python3 -c '
import dexlock, os, sys, time
dexlock.inspect("other")
open("connected", "w").close()
while not os.path.exists("reset"):
    time.sleep(0.05)
try:
    sys.exit(str(dexlock.inspect("other")))
except dexlock.Error as error:
    assert "empty or was reset" in str(error), error'
  eventually test -e connected
  damage delete-all
  touch reset
  ends_with 0 watcher
  run -0 refusal job
  [[ $output == "bad_config "*"is now empty or was reset"* ]]
}
