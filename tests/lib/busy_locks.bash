# Helpers for tests of locks with large round numbers, on the servers a, b and c. Load place.bash first.
# shellcheck shell=bash

# shellcheck source=agreement.bash
source "${BASH_SOURCE[0]%/*}/agreement.bash"

# age_lock ROUND SERVER...: the free lock "busy" is at this round on these servers.
age_lock() {
  local server
  eventually is_free_on_all
  for server in "${@:2}"; do "${BASH_SOURCE[0]%/*}/age-lock" busy "$1" "$PLACE/$server.sock"; done
}

# A release returns before the last server has stored it. A server that was slow to connect may even have missed the whole
# run, so another run gives it a new chance.
is_free_on_all() {
  if all_servers_agree busy && [[ $(dex-lock show busy) == 'lock busy is free'* ]]; then return; fi
  dex-lock run busy -- sleep 0.5 || exit
  return 1
}

stop_server() {
  kill "${PID[$1]}"
  eventually test -s "$PLACE/$1.status"
}

# tokens_increase: eight runs of "busy" succeed, with increasing tokens.
tokens_increase() {
  for _ in {1..8}; do dex-lock run --wait 60 busy -- printenv DEXLOCK_TOKEN >>"$PLACE/tokens"; done
  sort --check --numeric-sort --unique "$PLACE/tokens"
}
