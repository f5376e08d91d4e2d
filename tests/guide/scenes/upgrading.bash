# shellcheck shell=bash
three_servers

all_vote() {
  dex-lock run demo -- true && [ "$(dex-lock status | grep -c ': up, voting$')" -eq 3 ]
}

eventually all_vote
