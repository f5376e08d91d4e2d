# bats runs these functions once for all files of this folder, so each server starts only once.

# shellcheck source=servers.bash
source "${BASH_SOURCE[0]%/*}/servers.bash"

setup_suite() {
  start_each "${SERVERS[@]}"
}

teardown_suite() {
  for_each stop "${SERVERS[@]}"
}
