# Text that a user chooses cannot forge a line or a terminal escape sequence in the output of any command.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

# It contains a line feed, a carriage return, ESC, the one-character form of ESC [, and the Unicode line separator.
HOSTILE=$'x\nFORGED\r\e[1m\xc2\x9b\xe2\x80\xa8'

setup() {
  place_setup
  export LC_ALL=C.UTF-8
  serve one --listen "unix:$PLACE/one.sock"
  configured "unix:$PLACE/one.sock"
  ln -s "$(command -v sleep)" "$HOSTILE"
}

teardown() {
  place_teardown
}

is_harmless() {
  if LC_ALL=C grep -aP '^FORGED|[\x00-\x09\x0b-\x1f]|\xc2\x9b|\xe2\x80\xa8' "$@"; then return 1; fi
}

# The command must show the text, in a harmless form.
shows_it_safely() {
  echo "checking: $*"
  "$@" >shown 2>&1 || true
  grep -aq FORGED shown
  is_harmless shown
}

is_listed() {
  dex-lock show job | grep -q "$1"
}

@test "the names of holders, waiters and earlier holders" {
  dex-lock run --once key job -- "./$HOSTILE" 0
  shows_it_safely dex-lock show job
  shows_it_safely dex-lock once job
  beside holder dex-lock run job -- "./$HOSTILE" 3600
  eventually is_listed 'is held'
  beside waiter dex-lock run job -- "./$HOSTILE" 3600
  eventually is_listed 'waiting: 1'
  shows_it_safely dex-lock show job
  shows_it_safely dex-lock show job --json
  shows_it_safely show-lock job
  shows_it_safely dex-lock list
  shows_it_safely dex-lock list --json
  shows_it_safely dex-lock history job
  shows_it_safely dex-lock run --try job -- true
  shows_it_safely dex-lock break job
  is_harmless one.err waiter.err
}

@test "values and the notes of frozen locks" {
  dex-lock run job -- dex-lock value job --set "$HOSTILE"
  shows_it_safely dex-lock show job
  shows_it_safely dex-lock value job --json
  dex-lock freeze other --note $'x FORGED \xc2\x9b\xe2\x80\xa8' # Line breaks are refused here.
  shows_it_safely dex-lock show other
  shows_it_safely dex-lock list
  shows_it_safely dex-lock run --try other -- true
  is_harmless one.err
}

@test "arguments that are refused" {
  shows_it_safely dex-lock "$HOSTILE"
  shows_it_safely dex-lock show "$HOSTILE"
  shows_it_safely dex-lock list "--$HOSTILE"
  shows_it_safely dex-lock run job -- "./missing-$HOSTILE"
  shows_it_safely dex-lock failover check-conf "$HOSTILE"
}
