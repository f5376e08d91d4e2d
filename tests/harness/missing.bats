# A missing server, plugin or tool skips a test, and fails it with DEXLOCK_STRICT=1.
bats_require_minimum_version 1.5.0

TESTS=$BATS_TEST_DIRNAME/..

# A copy of any dynamic program stands for a build without plugins.
setup() {
  cd "$BATS_TEST_TMPDIR" || return
  install -D /bin/true bin/dex-lock
}

# The inner test sees neither the variables of this one nor the tools from conda-forge.
bare() { # [NAME=VALUE...] COMMAND...
  env -i PATH=/usr/bin:/bin TEST_ISOLATED=1 DEXLOCK_BIN="$PWD/bin" DEXLOCK_TOOLS="$PWD/none" "$@"
}

run_case() { # COMMAND [NAME=VALUE...]
  printf '%s\n' "load '$TESTS/lib/missing.bash'" "@test \"example\" { $1; touch '$PWD/continued'; }" >cases.bats
  bare "${@:2}" "$TESTS/harness/run-test" cases.bats
}

@test "a missing tool ends the case, and the message says how to install it" {
  run -77 run_case 'skip_missing "x is not installed"'
  [[ $output == *"# skip x is not installed; run tests/harness/install"* ]]
  run -1 run_case 'skip_missing "x is not installed" "buy it" || true' DEXLOCK_STRICT=1
  [[ $output == *"not ok 1"*"x is not installed; buy it"* ]]
  [ ! -e continued ]
}

@test "a missing privilege is still only a skip" {
  run -77 run_case 'skip "needs root"' DEXLOCK_STRICT=1
}

@test "a sanitized test ignores other failures, but not a missing tool" {
  run -0 run_case false DEXLOCK_STRICT=1 DEXLOCK_SANITIZED=address
  run -1 run_case 'skip_missing "x is not installed"' DEXLOCK_STRICT=1 DEXLOCK_SANITIZED=address
}

@test "every plugin is required, except for etcd in the sanitized and the static build" {
  run -77 run_case 'needs_plugin etcd'
  run -1 run_case 'needs_plugin etcd' DEXLOCK_STRICT=1
  run -77 run_case 'needs_plugin etcd' DEXLOCK_STRICT=1 DEXLOCK_SANITIZED=address
  run -1 run_case 'needs_plugin postgresql' DEXLOCK_STRICT=1 DEXLOCK_SANITIZED=address
  echo '#!/bin/sh' >bin/dex-lock # For ldd, a script is not dynamic.
  run -77 run_case 'needs_plugin etcd' DEXLOCK_STRICT=1
  run -0 run_case 'needs_plugin postgresql' DEXLOCK_STRICT=1
}

@test "the scenarios of a missing store fail too" {
  run -77 bare "$TESTS/stores/run" s3
  run -1 bare DEXLOCK_STRICT=1 "$TESTS/stores/run" s3
  [[ $output == *"; run tests/harness/install" ]]
  run -77 bare DEXLOCK_STRICT=1 DEXLOCK_SANITIZED=address "$TESTS/stores/run" etcd
}

@test "no test uses a plain skip for something that is not installed" {
  run -1 grep -rnE --include='*.bats' --include='*.bash' --include='*.[ch]pp' --exclude=missing.bats \
    '(\<skip |GTEST_SKIP).*(not installed|not built)|\<available\>.*\|\| skip ' "$TESTS"
}
