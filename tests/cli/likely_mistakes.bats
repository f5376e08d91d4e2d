# Input that is valid, but almost certainly a mistake, keeps working and prints a warning.
# shellcheck disable=SC2154  # `run --separate-stderr` sets stderr.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
}

teardown() {
  place_teardown
}

@test "a reservation gets a warning if the unit of its duration becomes a lock name" {
  run -0 dex-lock reserve --any one two --as ci --for 2 hours
  [[ $output == *"warning: "*"needs quotes: --for '2 hours'"* ]]
  run -0 dex-lock reserve --any --for '2 hours' one two --as ci
  [[ $output != *"needs quotes"* ]]
}

@test "a server warns about client names that seem to lack quotes, at startup and on reload" {
  printf '%s\n' 'web1 web/ deploy' '"Web" Deploy 1 *' 'admin *' 'ci build deploy' 'Ops Jobs/ Deploy' \
    'backup host *' 'Build Agent ci/' 'runner 2 ci/' >permissions
  serve a --listen "unix:$PLACE/a.sock" --permissions permissions
  eventually grep -q 'line 8' a.err
  [ "$(grep -o 'line [0-9]' a.err | xargs)" = 'line 6 line 7 line 8' ]
  echo 'Backup Host 1 *' >permissions
  kill -HUP "${PID[a]}"
  eventually grep -q 'line 1: this line gives all locks to a client named "Backup".*quotes' a.err
}
