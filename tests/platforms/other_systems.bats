# Lock servers on stand-ins for Cygwin, HP-UX and ESXi. The conformance suite runs on them too.
bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
  TESTS=$BATS_TEST_DIRNAME/..
  unshare --mount true || skip "a stand-in needs root and mount namespaces"
  export DEXLOCK_CONF=$PLACE/conf LOCAL_SERVERS=$PLACE DEXLOCK_SSH=$BATS_TEST_DIRNAME/../lib/local-server DEXLOCK_KEEPER_IDLE=0
  mkdir conf s1
  echo s1 >conf/lock_servers
  echo -l locks >conf/sshopt
}

teardown() {
  place_teardown
}

# verify SYSTEM [DIRECTORY]
verify() {
  "$TESTS/platforms/stand-ins/stand-in" "$1" bash -c 'sh "$0" --server "${1:-$TMPDIR}"' "$TESTS/verify-port" "${2-}"
}

# Only the server runs on the stand-in.
on_cygwin() {
  DEXLOCK_SSH="$TESTS/platforms/stand-ins/stand-in cygwin $DEXLOCK_SSH" TMPDIR=$PLACE "$@" 3>&- 4>&-
}

@test "Cygwin has one winner with the mutex, and two without it" {
  export STAND_IN_PAUSE_US=30000
  run -0 verify cygwin
  [[ $output == *'sync method: journal'* ]]
  # The writers must overlap, so the pause has to exceed the scheduling delays of a busy machine.
  STAND_IN_PAUSE_US=300000 STAND_IN_BUG=no-mutex run -1 verify cygwin
  [[ $output == *$'received: a winner\n      a winner'* ]]
}

@test "Cygwin's store has its own format, and a network share is refused" {
  on_cygwin dex-lock run x -- true
  [ "$(cat s1/.dex-lock/format)" = 'dex-lock files-mutex 1' ]
  run -125 dex-lock run x -- true
  mkdir share
  run -1 verify cygwin "$PLACE/share"
  [[ $output == *'not on a local NTFS drive'* ]]
}

@test "a store that older clients may use without the mutex stays refused on Cygwin" {
  dex-lock run x -- true
  rm s1/.dex-lock/tools
  run -125 on_cygwin dex-lock run x -- true
  [[ $output == *'this server runs on Windows'* ]]
}

@test "a process that keeps Cygwin's mutex is named as the cause" {
  on_cygwin dex-lock run x -- true
  run -1 on_cygwin flock s1/.dex-lock/.mutex get-lock --owner me x 60 0 3
  [[ $output == *'another process has held the file .mutex'* ]]
}

@test "Cygwin does not confirm a write whose pointer could not be flushed" {
  echo none >conf/gateways
  local get=$TESTS/../bindings/sh/bin/get-lock
  on_cygwin "$get" --owner me x 60 0 20
  on_cygwin "${get%/*}/release-lock" --owner me x
  STAND_IN_BUG=no-flush run -1 on_cygwin "$get" --owner me x 60 0 20
  [[ $output == *'! sync'* ]]
}

@test "HP-UX needs a file system that logs its renames" {
  run -0 verify hp-ux
  [[ $output == *'sync method: journal'* ]]
  STAND_IN_OPTIONS=tmplog run -1 verify hp-ux
}

@test "ESXi works on a datastore, and refuses its RAM disk" {
  verify esxi
  run -1 verify esxi "$PLACE"
  [[ $output == *'is in memory on ESXi'* ]]
}

@test "the shell client looks through a wrapper on Cygwin, which has no ps and no boot ID" {
  echo none >conf/gateways
  printf '#!/bin/sh\nexit 127\n' >bin/ps
  chmod +x bin/ps
  "$TESTS/platforms/stand-ins/stand-in" cygwin sh -c '"$0" x 600 && timeout 60 "$0" x 600; exit $?' "$TESTS/../bindings/sh/bin/get-lock" 3>&- 4>&-
}
