# The tests of cas_commands.bash on Kubernetes.
bats_require_minimum_version 1.5.0
load ../failover/cluster.bash
load ../cli/json.bash
load cas_commands.bash
load crashed_job.bash
load kept_state.bash
load round_trip.bash
load shell_client.bash
load kubernetes.bash

setup_file() { kubernetes_setup_file; }
teardown_file() { kubernetes_teardown_file; }

setup() {
  kubernetes_setup
  commands_setup "kubernetes://$namespace"
}

teardown() {
  [ -z "${PLACE-}" ] || cluster_teardown
}

delete_root() { kube delete lease dex-lock; }
empty_store() { kube delete leases --all; }
damage_only_lock() { kube annotate leases -l dex-lock/kind=lock --overwrite dex-lock/state=nonsense; }

@test "tokens increase, and holders exclude each other" { check_tokens; }
@test "shared locks and permits" { check_shared_locks_and_permits; }
@test "waiters are served in arrival order" { check_arrival_order; }
@test "job options" { check_job_options; }
@test "values" { check_values; }
@test "freeze" { check_freeze; }
@test "get-lock and release-lock" { check_one_shot_commands; }
@test "status, list, show, history and doctor" { check_inspection; }
@test "the shell client changes its gateway" { check_shell_client; }
@test "a crashed job is reported" { check_crashed_job; }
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
@test "a holder stops when the store is emptied" { check_emptied_store 'docs/kubernetes.md'; }
@test "list names a damaged lock and shows the others" { check_damaged_lock; }
@test "locks without their root are refused" { check_lost_root 'docs/kubernetes.md'; }
