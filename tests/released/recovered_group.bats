# A group that version 0.7.0 has recovered from its only survivor, s1. The sample also has the store of the lost server s2.
#
# The job "backup" has failed. Its schedule was then changed, and its alerts were snoozed. A Client with the state
# directory "client" has held the lock "report" three times.
# bats file_tags=plain
bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/json.bash

setup() {
  place_setup
  tar -xzf "$BATS_TEST_DIRNAME/files-2-recovered.tar.gz" --no-same-owner
  SAMPLE=$PLACE/files-2-recovered
  mkdir s1
  mv "$SAMPLE/s1" s1/.dex-lock
  configured s1
  export LOCAL_SERVERS=$PLACE DEXLOCK_SSH=$BATS_TEST_DIRNAME/../lib/local-server DEXLOCK_KEEPER_IDLE=0
}

teardown() {
  place_teardown
}

last_exit_status() {
  dex-lock show --json --patience 60 backup | json 'd["lock"]["last_run"]["exit_status"]'
}

token_of_client() {
  PYTHONPATH=$BATS_TEST_DIRNAME/../../bindings/python python3 -B - "$SAMPLE/client" <<'END'
import sys, dexlock
with dexlock.Client("s1", state_dir=sys.argv[1]) as client, client.lock("report") as lease:
    print(lease.token)
END
}

@test "a job of 0.7.0 keeps its snooze, and the due time that its earlier schedule has left open" {
  TZ=UTC run -0 "$BATS_TEST_DIRNAME/../lib/fake-time" '2027-01-03 12:00' dex-lock check --json --patience 60 backup
  [ "$(json 'd["snooze"]["who"], d["snooze"]["until_ms"]' <<<"$output")" = "('root@web1', 1799119440666)" ]
  [ "$(json 'd["schedule"]["expression"], d["schedule"]["due_ms"]' <<<"$output")" = "('7 2 * * *', 1798938420000)" ]
}

@test "a digest of 0.7.0 distinguishes the job's command from a cleanup" {
  write_script make-backup <<<'exit 0'
  dex-lock run backup -- true
  [ "$(last_exit_status)" = 3 ]
  PATH=$PLACE:$PATH dex-lock run backup -- make-backup
  [ "$(last_exit_status)" = 0 ]
}

@test "a server that 0.7.0 has stored as lost is reported when it returns" {
  mkdir s2
  mv "$SAMPLE/s2" s2/.dex-lock
  eventually eval 'dex-lock status 2>&1 | grep "s2: this former member.* returned"'
}

@test "a Client continues with its state of 0.7.0" {
  [ "$(token_of_client)" = 2250700302057476 ]
}

@test "a Client with its state of 0.7.0 refuses another group" {
  rm -r s1/.dex-lock
  mkdir accounts
  ln -s ../s1 accounts/locks@s1
  DEXLOCK_SERVERS=locks@s1 LOCAL_SERVERS=$PLACE/accounts dex-lock run other -- true
  run -1 token_of_client
  [[ $output == *d3836ba2* ]]
}
