# The whole table of job_table.bash on S3.
# bats file_tags=long,plain
bats_require_minimum_version 1.5.0
load ../cli/place.bash
load sshd.bash
load s3.bash
load job_table.bash

setup_file() { s3_setup_file; }
teardown_file() { s3_teardown_file; }

setup() {
  table_setup s3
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
