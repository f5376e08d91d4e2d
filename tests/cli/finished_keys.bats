# What happens to a job whose --once key is finished. ../stores/finished_keys.bats has the old keys.
# shellcheck disable=SC2016  # These keys are not meant to be expanded.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
}

teardown() {
  place_teardown
}

@test "a key that looks unexpanded runs once, and then fails instead of being skipped" {
  local key
  for key in '$(date +%F)' 'v${VERSION}' '$BUILD_ID' '`date`' %F 'prices-$US.csv'; do
    run -0 dex-lock run --once "$key" report -- echo ran
    [ "$output" = ran ]
    run -64 dex-lock run --quiet -E 0 --once "$key" report -- echo ran
    [[ $output == 'dex-lock: the job did not run'*'is done, and looks'* ]]
  done
}

@test "other keys with a dollar sign or a percent sign are skipped silently" {
  local key
  for key in 2026-12-28 'refund $5 (US$)' 'Outer$Inner' 'host$' a%2Fb; do
    dex-lock run --once "$key" report -- true
    run -0 dex-lock run --once "$key" report -- echo ran
    [ -z "$output" ]
  done
}

@test "migrate --all moves old keys with their lock, and reconfigure keeps them" {
  local order
  one_store
  for order in {1..290}; do dex-lock run --once "order-$order" mail -- true; done
  mkdir after
  echo "dir:$PLACE/store-after" >after/lock_servers
  run -0 dex-lock migrate --from conf --to after --all
  [[ $output != *+done* ]]
  export DEXLOCK_CONF=$PLACE/after
  dex-lock reconfigure --yes "dir:$PLACE/store-last"
  run -9 dex-lock run --once order-1 --done-exit-code 9 mail -- true
  run -0 dex-lock once mail --reset
  [[ $output == *'forgot more than 282 finished jobs'* ]]
  run -1 dex-lock once mail order-1
}
