# Helpers for tests of shared logins to the server s1. Load ssh_locks.bash first.

# shellcheck source=keepers.bash
source "${BASH_SOURCE[0]%/*}/keepers.bash"

shared_logins_setup() {
  locks_setup
  write_conf "$DEXLOCK_CONF" s1
  init-lock x
  export DEXLOCK_KEEPER_IDLE=60
  unset INVOCATION_ID
  cd "$BATS_TEST_TMPDIR" || return
  BEFORE=0
  BEFORE=$(logins)
  HOLDERS=()
}

logins() {
  echo $(($(grep -c 'Accepted publickey' "$SSHD_DIR/1/log") - BEFORE))
}

# A client logs in again if a connection is silent for two or three seconds, so the cases that count logins are timed.
has_logins() {
  [ "$(logins)" -eq "$1" ]
}

job() {
  within 60 dex-lock run job -- true
}

# start_holders COUNT [OPTION]...
start_holders() {
  local n
  for n in $(seq "$1"); do
    dex-lock run "${@:2}" "holder$n" -- sh -c ": >running$n; until [ -e end ]; do sleep 0.2; done" 2>>errors 3>&- &
    HOLDERS+=($!)
  done
  for n in $(seq "$1"); do wait_for 120 test -e "running$n"; done
}

holders_succeed() {
  local pid
  touch end
  for pid in "${HOLDERS[@]}"; do wait "$pid"; done
  cat errors
  [ ! -s errors ]
}
