# A command returns once a majority has replied, so a slow server can be behind, or can miss the command entirely.
#
#   all_servers_agree LOCK   true if LOCK has been used, and all servers show the same token and state

# shellcheck source=json.bash
source "${BASH_SOURCE[0]%/*}/json.bash"

all_servers_agree() {
  [ "$(dex-lock show --json --patience 60 "$1" | json 'bool(d["lock"]["last_token"]) and all(
    server["lock"] and server["lock"][key] == d["lock"][key] for server in d["servers"] for key in ("last_token", "held"))')" = true ]
}
