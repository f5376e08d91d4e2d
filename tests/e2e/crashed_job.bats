# A crashed job is reported on each kind of lock server. kubernetes_commands.bats covers Kubernetes.
bats_require_minimum_version 1.5.0
load ../cli/place.bash
load ../cli/json.bash
load sshd.bash
load postgresql.bash
load job_table.bash
load crashed_job.bash

teardown() {
  table_teardown
}

@test "a local store" {
  table_setup local
  check_crashed_job
}

@test "native servers" {
  table_setup native
  check_crashed_job
}

@test "SSH servers" {
  table_setup ssh
  check_crashed_job
}

@test "etcd" {
  table_setup etcd
  check_crashed_job
}

@test "PostgreSQL" {
  table_setup postgresql
  check_crashed_job
}
