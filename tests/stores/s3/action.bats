# The GitHub Action on an empty bucket, from runners that have no saved state.

bats_require_minimum_version 1.5.0
load ../../lib/s3.bash
load ../../lib/missing.bash

setup_file() {
  s3_setup_file
}

teardown_file() {
  s3_teardown_file
}

step() {
  PLACE=$BATS_TEST_TMPDIR TOP=$BATS_TEST_DIRNAME/../../.. "$BATS_TEST_DIRNAME/../../lib/github-step" "$@"
}

@test "the action reserves a lock in a new bucket, and releases it after the job has changed its credentials" {
  command -v node >/dev/null || skip_missing "Node.js is not installed"
  s3_setup
  step early main mode=end
  step one main
  run -1 step two main wait=0
  [[ $output == *'reserved as github-1-'* ]]
  step one run dex-lock run --try staging -- true
  AWS_SECRET_ACCESS_KEY=other step one post
  dex-lock run --try staging -- true
}
