# Options of `dex-lock run` against events, for each kind of lock server. See job_table.bash.
bats_require_minimum_version 1.5.0
load ../cli/place.bash
load sshd.bash
load postgresql.bash
load job_table.bash

teardown() {
  table_teardown
}

@test "every option of run is in the table or is left out on purpose" {
  table_setup local
  local name
  run -0 all_cases
  for name in try "${!OPTION[@]}"; do grep -qx "$name" <<<"$output"; done
}

@test "native servers: a slice of the table" {
  table_setup native
  check freeze order+fifo once+max0 as+latest
  check reservation as+replace latest+quiet any+try
  check outage replace once+try quiet+try
  check live once+max0 replace+wanted
  check nesting replace as+latest
  check membership once+max0 shared+wait any+try as+try
}

@test "a local store: a slice of the table" {
  table_setup local
  check dead max0+replaceable also+wait
}

@test "SSH servers: a slice of the table" {
  table_setup ssh
  check dead once+try also+try order+wait as+quiet
}

@test "etcd: a slice of the table" {
  table_setup etcd
  check dead once+max0
}

@test "PostgreSQL: a slice of the table" {
  table_setup postgresql
  check outage replace once+try
  check dead once+max0 also+wait
}
