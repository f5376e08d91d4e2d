# wait_for SECONDS COMMAND...   runs COMMAND until it succeeds; fails, and says what for, when SECONDS are over
#
# Between two tries it rests for three times what the last one took, and an eighth of the time waited so far, 20 to
# 500 ms: who looks all the time keeps the machine from doing what is waited for.  Must be sourced by bash.
# COMMAND may be a function of the test and sees the variables here: they have names of their own.

# shellcheck source=bats-tracing.bash
source "${BASH_SOURCE[0]%/*}/bats-tracing.bash"

wait_for() {
  local _wait_deadline=$((SECONDS + $1)) _wait_first=${EPOCHREALTIME//[!0-9]/} _wait_began _wait_now _wait_rest
  shift
  while _wait_began=${EPOCHREALTIME//[!0-9]/} && ! "$@"; do
    if ((SECONDS >= _wait_deadline)); then
      echo "gave up waiting for: $*" >&2
      return 1
    fi
    _wait_now=${EPOCHREALTIME//[!0-9]/}
    _wait_rest=$((3 * (_wait_now - _wait_began)))
    _wait_rest=$((_wait_rest > (_wait_now - _wait_first) / 8 ? _wait_rest : (_wait_now - _wait_first) / 8))
    _wait_rest=$((_wait_rest < 20000 ? 20000 : _wait_rest > 500000 ? 500000 : _wait_rest))
    printf -v _wait_rest 0.%06d "$_wait_rest"
    sleep "$_wait_rest"
  done
}
