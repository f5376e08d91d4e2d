# The tests of cas_commands.bash on PostgreSQL.
bats_require_minimum_version 1.5.0
load ../failover/cluster.bash
load ../cli/json.bash
load cas_commands.bash
load kept_state.bash
load round_trip.bash
load shell_client.bash
load postgresql.bash

setup_file() { postgresql_setup_file; }
teardown_file() { postgresql_teardown_file; }

setup() {
  postgresql_setup
  commands_setup "$URL"
}

teardown() {
  [ -z "${PLACE-}" ] || cluster_teardown
}

delete_root() { postgresql sql "$SERVER" -c "DELETE FROM dex_lock WHERE key = 'root'"; }
empty_store() { postgresql sql "$SERVER" -c 'DELETE FROM dex_lock'; }
damage_only_lock() { postgresql sql "$SERVER" -c "UPDATE dex_lock SET value = 'nonsense' WHERE key LIKE 'lock/%'"; }

@test "tokens increase, and holders exclude each other" { check_tokens; }
@test "shared locks and permits" { check_shared_locks_and_permits; }
@test "waiters are served in arrival order" { check_arrival_order; }
@test "job options" { check_job_options; }
@test "values" { check_values; }
@test "freeze" { check_freeze; }
@test "get-lock and release-lock" { check_one_shot_commands; }
@test "status, list, show, history and doctor" { check_inspection; }
@test "the shell client changes its gateway" { check_shell_client; }
@test "longer times above max_timeout are refused, and the hold continues" {
  direct_gateways
  for name in env client; do
    token=$("$name" get-lock --owner script --print-token "$name" 200)
    run -1 "$name" get-lock --owner script "$name" 100 150
    [[ $output == *'cannot raise TIMEOUT and TIMEOUT2'*'but max_timeout is 300s'* ]]
    [ "$("$name" get-lock --owner script --print-token "$name" 200 100)" = "$token" ]
    has_times "$name" 200 100
  done
}
@test "break" { check_break; }
@test "prune keeps tokens increasing" { check_prune; }
@test "migrate moves locks in both directions" { check_migrate; }
@test "there and back from reconfigured native servers" { check_round_trip by-name; }
@test "history shows outcomes, and prune and migrate keep reservations" { check_kept_state; }
@test "the agent renews its locks" { check_agent; }
@test "failover moves a package" { check_failover; }
@test "back-to-work moves a package" { check_back_to_work; }
@test "clients need no saved state" { check_clients_without_state; }
@test "reconfigure and mixed server lists are refused" { check_refusals; }
@test "a holder stops when the store is emptied" { check_emptied_store 'dex-lock restored'; }
@test "list names a damaged lock and shows the others" { check_damaged_lock; }
@test "locks without their root are refused" {
  check_lost_root 'dex-lock restored'
  run -78 in_new_pod dex-lock database --yes --lossless-failover yes
  [[ $output == *"its root key was lost"* ]]
}
