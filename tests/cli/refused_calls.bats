# dex-lock run when a seccomp profile refuses a system call: it either still stops the command, or it does not start it.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

WITHOUT=$BATS_TEST_DIRNAME/../lib/without-calls
# These calls have a fallback.
OPTIONAL=(pidfd_open pidfd_send_signal clone3 close_range getpgid setsid)

setup() {
  "$WITHOUT" ENOSYS clone3 true || skip "system calls cannot be refused here"
  place_setup
  # The command and a daemon that has left its process group. Both ignore TERM, and keep the file `alive` locked.
  write_script stubborn <<'END'
trap '' TERM
exec 9>alive
flock 9
python3 -c 'import os, time; os.setpgid(0, 0); open("started", "w"); time.sleep(3600)' &
exec sleep 3600
END
}

teardown() {
  place_teardown
}

all_gone() {
  flock --nonblock alive true
}

# start_without ERRNO CALL OPTION...
start_without() {
  echo "refusing $2 with $1"
  rm -f started
  beside job "$WITHOUT" "$1" "$2" dex-lock run --no-cgroup "${@:3}" "job-$1-$2" -- stubborn
  eventually test -e started
}

@test "run refuses to start without a call that it needs, and names the call" {
  needs_real_processor "a system call filter"
  local call
  for call in timerfd_create timerfd_settime signalfd eventfd sigprocmask prctl prctl=1 prctl=36 kill poll wait4 setpgid; do
    run -125 "$WITHOUT" EPERM "$call" dex-lock run job -- touch ran
    [[ $output == *"refusing to start"*": ${call%=*}"*" failed: Operation not permitted; allow it in the seccomp"* ]]
  done
  run -125 "$WITHOUT" ENOSYS getdents64 dex-lock run job -- touch ran
  [[ $output == *"listing /proc failed"* ]]
  run -125 "$WITHOUT" ENOSYS wait4 dex-lock run --min-hold 1 job -- touch ran
  [[ $output == *"wait4 failed"* ]]
  [ ! -e ran ]
}

@test "run starts nothing if it cannot talk to its sentinel" {
  local call
  for call in socketpair sendto recvfrom; do
    run ! "$WITHOUT" ENOSYS "$call" dex-lock run "job-$call" -- touch ran
    [ -n "$output" ]
  done
  [ ! -e ran ]
}

@test "run refuses a /proc that belongs to another PID namespace" {
  unshare --pid --fork true 2>/dev/null || skip "PID namespaces need root"
  run -125 unshare --pid --fork dex-lock run job -- touch ran
  [[ $output == *"/proc does not show this PID namespace"* ]]
  [ ! -e ran ]
}

@test "without an optional call, the sentinel still kills everything when run is killed" {
  local call
  for call in "${OPTIONAL[@]}"; do
    start_without ENOSYS "$call" --timeout 3600
    kill -KILL "${PID[job]}"
    eventually all_gone
  done
}

@test "without pidfds, run still kills everything when the sentinel is killed" {
  local call
  for call in pidfd_open pidfd_send_signal; do
    start_without EPERM "$call" --timeout 3600
    kill -KILL "$(pgrep -P "${PID[job]}")"
    [ "$(status_of job)" -ne 0 ]
    all_gone
  done
}

@test "without pidfds, the sentinel still kills everything when run is stopped" {
  start_without ENOSYS pidfd_open --timeout 5
  kill -STOP "${PID[job]}"
  eventually all_gone
  kill -CONT "${PID[job]}"
  [[ $(status_of job) == 12[12] ]]
  grep -q 'this process was paused' job.err
}

@test "without pidfds, run does not wait out the time limit of a hook" {
  within "$PATIENCE" "$WITHOUT" ENOSYS pidfd_open dex-lock run --hook-timeout 3600 --before 'sleep 0.1' job -- touch ran
  [ -e ran ]
}
