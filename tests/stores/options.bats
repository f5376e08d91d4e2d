# The options of `run` against events; see job_table.bash. Each scenario names the rows that it checks by default.
# With `run --option-pairs`, it checks every option instead, and on the main kinds of store also every pair.
bats_require_minimum_version 1.5.0
load store.bash
load job_table.bash

@test "every option of run is in the table or is left out on purpose" {
  run -0 all_cases
  for name in try "${!OPTION[@]}"; do grep -qx "$name" <<<"$output"; done
}

# bats test_tags=directory
@test "options of run and a freeze" {
  check freeze order+fifo once+max0 as+latest schedule+try
}

@test "options of run and a reservation for another key" {
  check reservation as+replace latest+quiet any+try permits+wait
}

@test "options of run and an outage" {
  check outage replace once+try quiet+try grace
}

# bats test_tags=s3
@test "options of run and a live holder" {
  check live once+max0 replace+wanted grace+max0
}

# bats test_tags=native
@test "options of run and a dead holder" {
  check dead max0+replaceable also+wait once+try also+try order+wait as+quiet once+max0
}

@test "options of run and a nested run" {
  check nesting replace as+latest permits
}

@test "options of run and a dead holder and a membership change" {
  needs groups
  check membership once+max0 shared+wait any+try as+try
}
