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

@test "reserve refuses a duration whose unit would become a lock name" {
  run -64 dex-lock reserve --any one two --as ci --for 2 hours
  [[ $output == *"needs quotes: --for '2 hours'"*"put -- before the names"* ]]
  dex-lock reserve --any --for '2 hours' one two --as ci
  [[ $(dex-lock reserve --any --as ci --for 60 -- hours days) =~ ^(hours|days)$ ]]
}

@test "a server refuses client names that seem to lack quotes, at startup and on reload" {
  for line in 'backup host *' 'Build Agent ci/' 'runner 2 ci/'; do
    echo "$line" >permissions
    run -78 within "$PATIENCE" dex-lock serve --store refused --listen "unix:$PLACE/a.sock" --permissions permissions
    [[ $output == *"line 1: this line would give "*"in quotes"* ]]
  done
  printf '%s\n' 'web1 web/ deploy' '"Web" Deploy 1 *' 'admin *' 'ci build deploy' 'Ops Jobs/ Deploy' >permissions
  serve a --listen "unix:$PLACE/a.sock" --permissions permissions
  echo 'Backup Host 1 *' >permissions
  kill -HUP "${PID[a]}"
  eventually grep -q 'line 1: this line would give all locks to a client named "Backup".*quotes' a.err
  runs a
}
