#!/usr/bin/env bats
# Servers on which nothing is installed: one is lost, and another takes its place while a lock is held.
bats_require_minimum_version 1.5.0

setup() {
  load ../../lib/ssh_locks.bash
  sshd_setup 4
  PATH=$DEXLOCK_BIN:$PATH
  export PATH DEXLOCK_CONF=$BATS_TEST_TMPDIR/conf DEXLOCK_STATE=$BATS_TEST_TMPDIR/here
  export DEXLOCK_OWNER=me
  write_conf "$DEXLOCK_CONF" s1 s2 s3
}

teardown() {
  sshd_teardown
}

@test "a lost server of plain files is replaced; its locks stay held" {
  init-lock
  [ "$(get-lock --print-token held 600)" = 1 ]
  sshd_stop 3
  write_conf "$DEXLOCK_CONF" s1 s2 s4
  dex-lock reconfigure --yes
  # Also over connections that were left from before.
  run -0 --separate-stderr dex-lock show-lock held
  echo "$output$stderr"
  [[ $output != *'no vote'* ]]
  run -1 on_host other get-lock held
  [ "$(get-lock --print-token held 600)" = 1 ]
  release-lock held
  [ "$(on_host other get-lock --print-token held)" = 1099511627778 ]
  sshd_stop 1
  on_host other within 60 release-lock held
}
