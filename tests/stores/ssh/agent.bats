# dex-lock agent, and the Python package that is made with it, on lock servers that are reached by ssh.
bats_require_minimum_version 1.5.0

setup() {
  load ../../lib/ssh_locks.bash
  locks_setup
}

teardown() {
  locks_teardown
}

@test "Ctrl-C ends neither the lock of a Python program nor the connections that renew it" {
  cat >"$BATS_TEST_TMPDIR/program.py" <<'END'
import os, signal, subprocess, time
import dexlock

signal.signal(signal.SIGINT, lambda number, frame: None)
with dexlock.Lock("x", timeout=8) as lock:
    os.killpg(0, signal.SIGINT)
    end = time.monotonic() + 10
    while time.monotonic() < end:
        lock.check(need=0.5)
        time.sleep(0.1)
    print(subprocess.run(["dex-lock", "run", "--try", "x", "true"], stderr=subprocess.DEVNULL).returncode)
print(subprocess.run(["dex-lock", "run", "--try", "x", "true"]).returncode)
END
  export PYTHONPATH=$BATS_TEST_DIRNAME/../../../bindings/python PYTHONDONTWRITEBYTECODE=1
  run -0 setsid --wait python3 "$BATS_TEST_TMPDIR/program.py"
  [ "$output" = $'124\n0' ]
}
