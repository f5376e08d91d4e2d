# The commands on three real ssh servers: sourced by the bats files of this folder.
#
#   locks_setup          servers s1 s2 s3, the configuration for them, one host's state directory
#   locks_teardown
#   on_host NAME CMD...  as a caller on another host: a state directory of its own
#   within SECONDS CMD...
#   hold_on_all_servers LOCK   acquires LOCK with get-lock, so that every server has the grant

# shellcheck source=sshd.bash
source "${BASH_SOURCE[0]%/*}/sshd.bash"
# shellcheck source=agreement.bash
source "${BASH_SOURCE[0]%/*}/agreement.bash"

locks_setup() {
  sshd_setup 3
  PATH=$DEXLOCK_BIN:$PATH
  export PATH DEXLOCK_CONF=$BATS_TEST_TMPDIR/conf DEXLOCK_STATE=$BATS_TEST_TMPDIR/here
  export DEXLOCK_OWNER=me DEXLOCK_KEEPER_IDLE=0
  unset verbose
  write_conf "$DEXLOCK_CONF" s1 s2 s3
}

locks_teardown() {
  sshd_teardown
}

on_host() {
  local host=$1
  shift
  DEXLOCK_STATE=$BATS_TEST_TMPDIR/host.$host DEXLOCK_OWNER=$host "$@"
}

within() {
  local seconds=$1
  shift
  timeout --kill-after=5 "$seconds" "$@"
}

hold_on_all_servers() {
  wait_for "$SSHD_PATIENCE" _reacquire "$1"
}

# Kept sessions let a slow server take part in the next attempt. A failed command is not repeated.
_reacquire() {
  DEXLOCK_KEEPER_IDLE=10 get-lock "$1" 600 0 20 3>&- || exit
  ! all_servers_agree "$1" || return 0
  release-lock "$1" || exit
  return 1
}
