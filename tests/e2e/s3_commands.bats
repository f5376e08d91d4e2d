# The tests of cas_commands.bash on S3.
# shellcheck disable=SC2154  # s3_setup sets s3_entry.
bats_require_minimum_version 1.5.0
load ../failover/cluster.bash
load ../cli/json.bash
load cas_commands.bash
load crashed_job.bash
load kept_state.bash
load round_trip.bash
load shell_client.bash
load s3.bash

setup_file() { s3_setup_file; }
teardown_file() { s3_teardown_file; }

setup() {
  s3_setup
  commands_setup "$s3_entry"
}

teardown() {
  [ -z "${PLACE-}" ] || cluster_teardown
}

change_objects() { # METHOD PREFIX [BODY]
  PYTHONPATH=$BATS_TEST_DIRNAME/../servers python3 -B - "$S3_DIR" "$bucket" "$1" "locks/$2" "${3-}" <<'END'
import pathlib, sys, s3_admin
directory, bucket, method, prefix, body = sys.argv[1:]
admin = s3_admin.Admin(pathlib.Path(directory))
for key in reversed(admin.keys(bucket)):
    if key.startswith(prefix):
        admin.request(method, f"{bucket}/{key}", body.encode())
END
}
delete_root() { change_objects DELETE root; }
empty_store() { change_objects DELETE ''; }
damage_only_lock() { change_objects PUT lock/ nonsense; }

@test "tokens increase, and holders exclude each other" { check_tokens; }
# bats test_tags=long
@test "shared locks and permits" { check_shared_locks_and_permits; }
# bats test_tags=long
@test "waiters are served in arrival order" { check_arrival_order; }
# bats test_tags=long
@test "job options" { check_job_options; }
# bats test_tags=long
@test "values" { check_values; }
# bats test_tags=long
@test "freeze" { check_freeze; }
@test "get-lock and release-lock" { check_one_shot_commands; }
@test "status, list, show, history and doctor" { check_inspection; }
# bats test_tags=long
@test "the shell client changes its gateway" { check_shell_client; }
# bats test_tags=long
@test "a crashed job is reported" { check_crashed_job; }
# bats test_tags=long
@test "break" { check_break; }
@test "prune keeps tokens increasing" { check_prune; }
@test "migrate moves locks in both directions" { check_migrate; }
# bats test_tags=long
@test "there and back from reconfigured native servers" { check_round_trip by-name; }
@test "history shows outcomes, and prune and migrate keep reservations" { check_kept_state; }
# bats test_tags=long
@test "the agent renews its locks" { check_agent; }
# bats test_tags=long
@test "failover moves a package" { check_failover; }
# bats test_tags=long
@test "back-to-work moves a package" { check_back_to_work; }
# bats test_tags=long
@test "clients need no saved state" { check_clients_without_state; }
# bats test_tags=long
@test "reconfigure and mixed server lists are refused" { check_refusals; }
@test "a holder stops when the store is emptied" { check_emptied_store 'docs/s3.md'; }
@test "list names a damaged lock and shows the others" { check_damaged_lock; }

@test "locks without their root are refused until restored has run, even on a new host" {
  check_lost_root docs/s3.md
  in_new_pod dex-lock restored --yes
  run -0 in_new_pod dex-lock run --verbose job -- true
  [[ $output == *"before the restore"* && $output != *failover* ]]
  [ "$(next_token job)" -gt 1000 ]
}

@test "database refuses a bucket without asking for confirmation" {
  run -78 dex-lock database --lossless-failover yes </dev/null
  [[ $output == *"only for a PostgreSQL database"* && $output != *"two holders"* ]]
}
