# A holder that releases a lock after it was broken is told so, on each kind of lock server.
bats_require_minimum_version 1.5.0
load ../cli/place.bash
load sshd.bash
load job_table.bash

teardown() {
  table_teardown
}

reports_the_break() {
  table_setup "$1"
  export PYTHONPATH=$BATS_TEST_DIRNAME/../../bindings/python PYTHONDONTWRITEBYTECODE=1
  run -0 within "$PATIENCE" python3 -c '
import subprocess, dexlock
try:
    with dexlock.Lock("x", timeout=3600) as lock:
        subprocess.run("dex-lock break x --token %d && dex-lock run x true" % lock.token, shell=True, check=True)
except dexlock.Lost:
    with dexlock.Lock("x"):
        print("reported once")'
  [ "${lines[-1]}" = "reported once" ]
}

@test "a local store" {
  reports_the_break local
}

@test "SSH servers" {
  reports_the_break ssh
}

@test "etcd" {
  reports_the_break etcd
}
