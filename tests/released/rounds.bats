# Released servers refuse a round that is far ahead of them, and cannot store one above 2^31.
# bats file_tags=long
bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/busy_locks.bash
load ../lib/released_programs.bash

setup_file() {
  released_programs
}

setup() {
  [ -n "${DEXLOCK_RELEASED_BIN-}" ] || skip "needs the git history or DEXLOCK_RELEASED_BIN"
  place_setup
  PATH=$DEXLOCK_RELEASED_BIN:$PATH three_sockets
  dex-lock run busy -- true
}

teardown() {
  place_teardown
}

upgrade() {
  stop_server "$1"
  serve "$1" --listen "unix:$PLACE/$1.sock"
}

@test "a client brings a released server up to date" {
  age_lock 2000000000 a b
  stop_server a
  tokens_increase
}

@test "doctor warns early about a released server, and reconfigure resets the rounds" {
  age_lock 1500000000 a b c
  upgrade a
  run -0 dex-lock doctor --clock-time 0
  [ "$(grep -c 'busy has used 69% of the round numbers' <<<"$output")" = 2 ]
  dex-lock reconfigure --yes
  run -0 dex-lock doctor --clock-time 0
  [[ $output != *"round numbers"* ]]
  tokens_increase
}

@test "the error and doctor name a used-up lock, and upgrading a majority repairs it" {
  age_lock $((2 ** 31 - 1)) a b c
  run ! dex-lock run --wait 2 busy -- true
  [[ $output == *"this lock has used up the 2^31 round numbers"*"upgrade dex-lock on this server"* ]]
  upgrade a
  upgrade b
  tokens_increase
  run ! dex-lock doctor --clock-time 0
  [ "$(grep -c 'can no longer grant busy' <<<"$output")" = 1 ]
}
