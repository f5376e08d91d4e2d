# Makes Bats record where a test has failed only when it fails.
#
# By default, Bats saves a stack trace before every command, because old versions of bash report wrong lines in an ERR
# trap. That costs more processor time than many of the tests. This file replaces internal functions of Bats, so it
# applies only to the version that it was checked with, and not to `bats --trace`.

if [[ ${BATS_VERSION-} == 1.8.* && ${BASH_VERSINFO[0]} -ge 5 && ${BATS_TRACE_LEVEL:-0} -eq 0 && $0 == */bats-exec-test ]]; then
  set +T
  bats_debug_trap() { :; }
  bats_error_trap() {
    bats_check_status_from_trap
    [ -n "$BATS_DEBUG_LAST_STACK_TRACE_IS_VALID" ] || bats_capture_stack_trace
    BATS_DEBUG_LAST_STACK_TRACE_IS_VALID=1
  }
fi
