# Owners of the full client. script_owners.bats has the behavior that the shell client shares.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
}

teardown() {
  place_teardown
}

@test "--owner counts more than DEXLOCK_OWNER" {
  DEXLOCK_OWNER=a run -0 get-lock --owner b x
  DEXLOCK_OWNER=a run -1 get-lock x
  run -0 get-lock --owner b x
}

@test "two hosts with the same name are two owners" {
  one_store
  export DEXLOCK_OWNER=job
  run -0 on_host a get-lock --print-token x
  [ "$output" -eq 1 ]
  run -1 on_host b get-lock x
  run -0 on_host b release-lock x
  run -0 on_host a get-lock --print-token x
  [ "$output" -eq 1 ]
  run -0 on_host a release-lock x
  run -0 on_host b get-lock --print-token x
  [ "$output" -eq 2 ]
  run -1 on_host a get-lock x
}

@test "calls of one owner at the same moment agree and never make two holders" {
  write_script many <<'END'
for i in 1 2 3 4 5 6 7 8; do
  get-lock --print-token x >token.$i &
done
wait
release-lock x &
release-lock x &
get-lock --print-token x >late.1 &
get-lock --print-token x >late.2 &
wait
release-lock x
END
  within 120 many
  [ "$(cat token.* | sort -u)" = 1 ]
  [ "$(cat token.* | wc -l)" -eq 8 ]
  run -0 get-lock --print-token x
  for late in late.*; do
    [ -z "$(<"$late")" ] || [ "$(<"$late")" -lt "$output" ]
  done
}
