# dex-lock failover when a seccomp profile refuses a system call.

bats_require_minimum_version 1.5.0
load ../lib/cluster.bash

WITHOUT=$BATS_TEST_DIRNAME/../lib/without-calls

setup() {
  "$WITHOUT" ENOSYS clone3 true || skip "system calls cannot be refused here"
  cluster_setup
  package web
}

teardown() { cluster_teardown; }

# Starts the package on host a. Its stop command leaves the service running, so dex-lock has to kill it.
# Control groups are hidden where that is possible, because the kernel would do the killing with one.
supervise_without() {
  local hide=()
  if unshare --mount true 2>/dev/null; then
    # shellcheck disable=SC2016
    hide=(unshare --mount sh -c 'umount -R /sys/fs/cgroup; exec "$@"' hide)
  fi
  echo 'note stop; exit 0' >stop-of-web-on-a
  on a beside web-a "${hide[@]}" "$WITHOUT" ENOSYS "$1" dex-lock failover run web
  eventually is running a web
  SERVICE=$(<up-web-a)
}

has_exited() {
  ! grep -qs '^State:.[^Z]' "/proc/$1/status"
}

@test "a supervisor refuses to start without a call that it needs" {
  local call
  for call in timerfd_create timerfd_settime signalfd eventfd sigprocmask prctl=1 prctl=36 kill poll wait4 setpgid; do
    run ! on a within "$PATIENCE" "$WITHOUT" ENOSYS "$call" dex-lock failover run web
    [[ $output == *"refusing to start"*": ${call%=*}"*" failed"* ]]
  done
  [ ! -e journal-web ]
}

@test "without pidfd_open, the guard kills what a stop leaves behind" {
  supervise_without pidfd_open
  kill -TERM "$(supervisor_of a web)"
  [ "$(status_of web-a)" -eq 0 ]
  has_exited "$SERVICE"
}

@test "a guard that has used up its descriptors runs the stop command and kills what it leaves behind" {
  supervise_without clone3
  # No health check may have descriptors on loan while the limit is set.
  dex-lock failover maintenance web on
  guard=$(guard_of a web)
  # shellcheck disable=SC2317 # It is called through `eventually`.
  is_idle() { [ "$(ps -o pid= --ppid "$guard" | xargs)" = "$SERVICE" ]; }
  eventually is_idle
  use_up_descriptors "$guard"
  dex-lock failover stop web
  has_exited "$SERVICE"
  grep -q '^stop a' journal-web
}

@test "without pidfd_send_signal, the supervisor kills a hung guard and the package" {
  PACKAGE_TIMEOUT=8 package web
  supervise_without pidfd_send_signal
  guard=$(guard_of a web)
  kill -STOP "$guard"
  eventually has_exited "$guard"
  eventually has_exited "$SERVICE"
}
