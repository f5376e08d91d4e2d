# The whole table of job_table.bash on Kubernetes.
# bats file_tags=long,plain
bats_require_minimum_version 1.5.0
load ../cli/place.bash
load sshd.bash
load kubernetes.bash
load job_table.bash

setup_file() { kubernetes_setup_file; }
teardown_file() { kubernetes_teardown_file; }

setup() {
  table_setup kubernetes
  mapfile -t ROWS < <(all_rows)
}

teardown() {
  table_teardown
}

@test "every pair of options and a freeze" {
  check freeze "${ROWS[@]}"
}

@test "every pair of options and a reservation for another key" {
  check reservation "${ROWS[@]}"
}

@test "every pair of options and an outage" {
  check outage "${ROWS[@]}"
}

@test "every pair of options and a live holder" {
  check live "${ROWS[@]}"
}

@test "every pair of options and a dead holder" {
  check dead "${ROWS[@]}"
}

@test "every pair of options and a nested run" {
  check nesting "${ROWS[@]}"
}
