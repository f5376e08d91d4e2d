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

finish() { # LOCK KEY...
  PYTHONPATH=$BATS_TEST_DIRNAME/../../bindings/python python3 -B -c 'import dexlock, sys
for key in sys.argv[2:]:
    with dexlock.Lock(sys.argv[1], once=key):
        pass' "$@"
}

@test "a key that looks unexpanded runs once, and then fails instead of being skipped" {
  local key
  for key in '$(date +%F)' 'v${VERSION}' '$BUILD_ID' '`date`' %F 'prices-$US.csv'; do
    run -0 dex-lock run --once "$key" report -- echo ran
    [ "$output" = ran ]
    run -64 dex-lock run --quiet -E 0 --once "$key" report -- echo ran
    [[ $output == 'dex-lock: the job did not run'*'is done, and looks'* ]]
    [ "$(sh -c "${output##*prints: }")" = "$(printf %s "$key" | sha256sum | cut -c1-32)" ]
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
  one_store
  finish mail order-{1..290}
  mkdir after last
  echo "dir:$PLACE/store-last" >last/lock_servers
  echo "dir:$PLACE/store-after" >after/lock_servers
  run -0 dex-lock migrate --from conf --to after --all
  [[ $output != *+done* ]]
  export DEXLOCK_CONF=$PLACE/last
  dex-lock reconfigure --yes --from "dir:$PLACE/store-after"
  run -9 dex-lock run --once order-1 --done-exit-code 9 mail -- true
  run -0 dex-lock once mail --reset
  [[ $output == *'forgot more than 282 finished jobs'* ]]
  run -1 dex-lock once mail order-1
}

@test "old due times of a schedule stay done without records, and dates of other locks can be backfilled" {
  local lock
  one_store
  dex-lock once sync --schedule 'CRON_TZ=UTC 7 * * * *'
  for lock in sync import; do finish "$lock" 2026-12-{10..22}T{00..23}:07:00Z; done
  run -0 dex-lock prune sync --done-keys --idle 0 --dry-run
  [[ $output == 'to remove: 0 done keys'*'24 of other locks'* ]]
  for lock in sync import; do
    run -9 dex-lock run --once 2026-12-10T00:07:00Z --done-exit-code 9 "$lock" -- true
  done
  dex-lock once sync 2026-12-09T00:07:00Z
  run -64 dex-lock once sync 2026-12-10T00:07:00Z --reset
  [[ $output == *'all due times up to 2026-12-10T23:07:00Z count as done'* ]]
  [ "$(dex-lock run --once 2026-12-09T00:07:00Z import -- echo ran)" = ran ]
}
