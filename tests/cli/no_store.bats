# Stores that are not there yet: who wants a lock makes them, nobody else does, and not for a list that is refused.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
}

teardown() {
  place_teardown
}

# leaves_nothing STATUS COMMAND...: it ends so, and what lies in the place is what lay there before.
leaves_nothing() {
  local status_wanted=$1 before
  shift
  before=$(find "$PLACE" -path "$PLACE/state/state" -prune -o -print | sort)
  run "-$status_wanted" within 60 "$@"
  diff <(echo "$before") <(find "$PLACE" -path "$PLACE/state/state" -prune -o -print | sort)
}

looks_leave_nothing() {
  leaves_nothing 0 dex-lock status
  [[ $output == *"no store in "*"no group yet; it is formed when you first use a lock"* ]]
  leaves_nothing 0 dex-lock list
  leaves_nothing 0 dex-lock show job
  [[ $output == *": free, last token 0"* ]]
  leaves_nothing 0 dex-lock show --json job
  leaves_nothing 0 dex-lock history job
  leaves_nothing 0 show-lock job
  leaves_nothing 0 dex-lock doctor --clock-time 0
  [[ $output == *"the store does not exist"* ]]
}

@test "commands that only look make no store, and say that there is none" {
  mkdir -p "$DEXLOCK_STATE"
  looks_leave_nothing
  configured "dir:$PLACE/a dir:$PLACE/b/c dir:$PLACE/d"
  looks_leave_nothing
  dex-lock run --try job -- true
  [ -e b/c/format ]
  run -0 dex-lock status
  [[ $output == *"3 of 3 lock servers reachable: a majority"* ]]
}

@test "a list that is refused leaves no store behind, whole or half made" {
  configured "dir:$PLACE/a dir:$PLACE/b dir:$PLACE/c"
  init-lock job
  configured "dir:$PLACE/a dir:$PLACE/new"
  leaves_nothing 78 get-lock job
  configured "dir:$PLACE/one dir:$PLACE/conf/lock_servers/x dir:$PLACE/two"
  leaves_nothing 1 get-lock job
  leaves_nothing 124 dex-lock run --try job -- true
}

@test "many that begin at once where there is nothing come to one group" {
  configured "dir:$PLACE/a dir:$PLACE/b dir:$PLACE/c"
  for name in 1 2 3 4 5 6; do
    # Without --quiet, a client that waits for its turn long enough would report the holder.
    beside "$name" dex-lock run --quiet job -- true
  done
  for name in 1 2 3 4 5 6; do
    [ "$(status_of "$name")" = 0 ]
    [ ! -s "$PLACE/$name.err" ]
  done
}
