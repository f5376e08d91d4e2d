# ./quickstart, and the small program that it builds.

bats_require_minimum_version 1.5.0

setup() {
  [ -n "${DEXLOCK_LONG-}" ] || skip "builds once more; DEXLOCK_LONG=1 runs it"
  TOP=$BATS_TEST_DIRNAME/../..
}

@test "the show comes out right, and what its program lacks says how to build it" {
  run -0 "$TOP/quickstart"
  [[ $output == *"All checks passed."* ]]
  for command in serve dashboard failover; do
    run -64 "$TOP/build/quickstart/bin/dex-lock" "$command"
    [[ $output == *"does not include \"$command\"; for a full build, run: cmake "* ]]
  done
}
