# shellcheck shell=bash
# These commands report a stalled server as unreachable unless they get --patience.
dex-lock() {
  case $1 in
    status | doctor) command dex-lock "$@" --patience "$PATIENCE" ;;
    *) command dex-lock "$@" ;;
  esac
}

three_servers

all_vote() {
  dex-lock run demo -- true && [ "$(dex-lock status | grep -c ': up, voting$')" -eq 3 ]
}

eventually all_vote
