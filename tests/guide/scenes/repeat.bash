# shellcheck shell=bash
# Some commands give up on a server that stalls for a few seconds, and a reader would then run them again.

# Runs a command that is safe to repeat until its output matches PATTERN, and shows only the last attempt.
repeat_until() { # PATTERN COMMAND...
  local pattern=$1 status
  shift
  for _ in {1..8}; do
    status=0
    "$@" >"$PLACE/attempt" 2>&1 || status=$?
    if [[ $(<"$PLACE/attempt") =~ $pattern ]]; then break; fi
  done
  cat "$PLACE/attempt"
  return "$status"
}
