#!/usr/bin/env bats
# SSH servers whose tools are missing, unsafe, or not those of GNU.
bats_require_minimum_version 1.5.0
load ../../lib/missing.bash

setup() {
  load ../../lib/ssh_locks.bash
  sshd_setup 4
  PATH=$DEXLOCK_BIN:$PATH
  export PATH DEXLOCK_CONF=$BATS_TEST_TMPDIR/conf DEXLOCK_STATE=$BATS_TEST_TMPDIR/here DEXLOCK_OWNER=me
  write_conf "$DEXLOCK_CONF" s1 s2 s3
  cd "$BATS_TEST_TMPDIR" || return
  local server
  for server in 1 2 3 4; do
    mkdir "bin$server"
    type -P env dd mv mkdir rm ln ls printf sed rmdir stat date df | xargs ln -s -t "bin$server"
    echo "PATH='$PWD/bin$server'" | server_profile "$server"
  done
}

teardown() {
  sshd_teardown
}

# copying_mv SERVER...: installs the mv of uutils 0.0.17, which copies after a failed rename.
copying_mv() {
  command -v coreutils >/dev/null || skip_missing "rust-coreutils is not installed"
  [[ $(coreutils mv --version) == *' 0.0.17' ]] || skip "needs the rust-coreutils of Debian 12"
  local server
  for server; do ln -sf "$(type -P coreutils)" "bin$server/mv"; done
}

@test "servers with a copying mv stop voting, and reconfigure moves held locks off all of them" {
  [ "$(get-lock --print-token held 600 0 20)" = 1 ]
  copying_mv 1
  dex-lock run --try other -- true
  run dex-lock status
  [[ $output == *'s1: up, not voting'*'mv on this server is not one atomic rename'* ]]
  write_conf "$DEXLOCK_CONF" s1 s2 s4
  run ! dex-lock reconfigure --yes
  [[ $output == *'nothing was changed'*'s1: mv on this server'* ]]

  write_conf "$DEXLOCK_CONF" s1 s2 s3
  copying_mv 2 3
  run -125 dex-lock run other -- true
  [[ $output == *'mv on this server'*'dex-lock reconfigure'* ]]

  write_conf "$DEXLOCK_CONF" s4
  dex-lock reconfigure --yes
  [ "$(get-lock --print-token held 600 0 20)" = 1 ]
  write_conf "$DEXLOCK_CONF" s1 s2 s3
  run -1 on_host other get-lock held
  on_host other dex-lock run --try other -- true
}

@test "a new server with a missing or unsafe tool is refused, and the error names the tool" {
  rm bin1/dd bin2/ln
  copying_mv 3
  local pair
  for pair in 's1:program dd' 's2:program ln' 's3:mv on this server'; do
    write_conf "$DEXLOCK_CONF" "${pair%:*}"
    run ! init-lock
    [[ $output == *"${pair#*:}"* ]]
  done

  write_conf "$DEXLOCK_CONF" s4
  dex-lock run job -- true
  write_conf "$DEXLOCK_CONF" s3
  run ! dex-lock reconfigure --yes
  [[ $output == *'s3: mv on this server'* ]]
  write_conf "$DEXLOCK_CONF" s4
  dex-lock run job -- true
}
