# A scheduled job on each kind of lock server. ../cli/schedule.bats has the details.
# bats file_tags=plain
bats_require_minimum_version 1.5.0
load ../cli/place.bash
load ../cli/json.bash
load sshd.bash
load postgresql.bash
load kubernetes.bash
load s3.bash
load job_table.bash
load schedule.bash

teardown() {
  [ -z "${KIND-}" ] || table_teardown
  [ -z "${HAS_CLUSTER-}" ] || kubernetes_teardown_file
  s3_teardown_file
}

@test "native servers" {
  table_setup native
  check_scheduled_job
}

@test "SSH servers" {
  table_setup ssh
  check_scheduled_job
}

@test "etcd" {
  table_setup etcd
  check_scheduled_job
}

@test "PostgreSQL" {
  table_setup postgresql
  check_scheduled_job
}

# These two servers reject a client whose clock is far off, so the job uses the real time.
check_job_of_today() {
  dex-lock once other --schedule @yearly
  run -1 dex-lock run --schedule @yearly backup -- false
  run -2 dex-lock check --all --grace 0
  dex-lock run --schedule @yearly backup -- true
  dex-lock run --schedule @yearly backup -- false
  dex-lock prune --yes --idle 0
  dex-lock check --all --grace 0
}

# bats test_tags=long
@test "Kubernetes" {
  HAS_CLUSTER=1
  kubernetes_setup_file
  table_setup kubernetes
  check_job_of_today
}

@test "S3" {
  s3_setup_file
  table_setup s3
  check_job_of_today
}
