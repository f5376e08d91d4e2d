# The original's instructions: unpack the archive in one directory everywhere, and write that directory into remote_path.
# Each server has its own copy below its home, because they share one machine.
bats_require_minimum_version 1.5.0
load ../../lib/place.bash
load ../../lib/sshd.bash

setup_file() {
  cd "$BATS_FILE_TMPDIR" || return
  "$BATS_TEST_DIRNAME/../../../packaging/release" --shell-only --output .
  mkdir shell full
  tar -xf dex-lock-sh-*.tar -C shell --strip-components 1
  # This has the layout of the archive for Linux.
  cp -R "$DEXLOCK_BIN" full/bin
  find full/bin -type f ! -name dex-lock -delete
}

setup() {
  place_setup
  sshd_setup 3
  export DEXLOCK_KEEPER_IDLE=0 DEXLOCK_OWNER=me
}

teardown() {
  sshd_teardown
  place_teardown
}

# unpack ARCHIVE SERVER...
unpack() {
  local server
  for server in "${@:2}"; do
    mkdir -p "$(server_home "$server")/suite"
    cp -Rl "$BATS_FILE_TMPDIR/$1/." "$(server_home "$server")/suite/dex-lock"
    mkdir -p "$(server_home "$server")/suite/dex-lock/conf"
    SSHD_REMOTE_PATH=suite/dex-lock write_conf "$(server_home "$server")/suite/dex-lock/conf" s1 s2 s3
    [ "$1" = full ] || echo none >"$(server_home "$server")/suite/dex-lock/conf/gateways"
  done
}

# on SERVER COMMAND ARGUMENT... runs a command from that server's installation.
on() {
  HOME=$(server_home "$1") DEXLOCK_STATE=$PLACE/state$1 "$(server_home "$1")/suite/dex-lock/bin/$2" "${@:3}" 3>&- 4>&-
}

follow_instructions() {
  local server
  unpack "$1" 1 2 3
  for server in 1 2 3; do on "$server" lock-server-init; done
  on 1 init-lock
  [ "$(on 1 get-lock --print-token job 600 0 20)" = 1 ]
  run -1 on 2 get-lock job 600 0 20
  # An upgrade replaces every installation while the lock is held.
  for server in 1 2 3; do rm -r "$(server_home "$server")/suite/dex-lock" && unpack "$1" "$server"; done
  run -0 on 3 lock-server-init --verbose
  [[ $output == *suite/dex-lock.locks/dex-lock-store:* ]]
  run -1 on 3 get-lock job 600 0 20
  on 1 release-lock job
  [ "$(on 2 get-lock --print-token job 600 0 20)" -gt 1 ]
  # A server needs no configuration.
  rm -r "$(server_home 3)/suite/dex-lock/conf"
  run -0 on 3 lock-server-init --verbose
  [[ $output == *suite/dex-lock.locks/dex-lock-store:* ]]
}

@test "the instructions work with the full client, and an upgrade keeps the locks" {
  follow_instructions full
}

@test "the instructions work with the shell client, and an upgrade keeps the locks" {
  follow_instructions shell
}

@test "a store that was there first wins, and the archive may be missing on some servers" {
  unpack full 1
  on 1 get-lock job 600 0 20
  on 1 init-lock other
  unpack full 2
  run -1 on 2 get-lock job 600 0 20
  run -0 on 2 dex-lock status
  [[ $output == *'3 of 3 lock servers reachable'* ]]
  [ -d "$(server_home 1)/suite/dex-lock.locks" ]
  [ ! -e "$(server_home 2)/suite/dex-lock.locks" ]
}

@test "a store that a released client creates during an upgrade never gets a group" {
  unpack full 1 2 3
  on 1 init-lock
  local store
  store=$(server_home 2)/suite/dex-lock
  rm -r "$store"
  mkdir -p "$store/tmp"
  echo 'dex-lock files 1' >"$store/format"
  echo abcdefabcdefabcdefabcdef >"$store/incarnation"
  on 1 init-lock
  run -0 on 1 dex-lock status
  [[ $output == *'3 of 3 lock servers reachable'* ]]
  [ "$(cat "$store/format")" = 'dex-lock moved 1' ]
}

@test "a second group in the installation's own directory is refused" {
  unpack full 1 2 3
  on 1 get-lock job 600 0 20
  local server suite
  SSHD_REMOTE_PATH=older write_conf "$PLACE/older" s1 s2 s3
  DEXLOCK_CONF=$PLACE/older DEXLOCK_STATE=$PLACE/older-state init-lock
  for server in 1 2 3; do
    suite=$(server_home "$server")
    cp -a "$suite/older/." "$suite/suite/dex-lock"
  done
  run -78 on 2 get-lock job 600 0 20
  [[ $output == *'there are two stores'* ]]
}

# get_in PATH OWNER
get_in() {
  echo "$1" >conf/remote_path
  DEXLOCK_CONF=$PLACE/conf DEXLOCK_STATE=$PLACE/state-$2 DEXLOCK_OWNER=$2 get-lock "$job" 600 0 20 3>&- 4>&-
}

@test "every spelling of an installation's path leads to one store, also after its link has changed" {
  export LOCAL_SERVERS=$PLACE DEXLOCK_SSH=$BATS_TEST_DIRNAME/../../lib/local-server
  local first path job=job
  mkdir -p s1 conf
  echo s1 >conf/lock_servers
  echo -l locks >conf/sshopt
  for first in current v1; do
    rm -rf s1/* state-*
    mkdir -p s1/v{1,2}/bin && touch s1/v{1,2}/bin/get-lock
    ln -s v1 s1/current
    get_in "$first" holder
    for path in current v1 current/. v1/bin/..; do run -1 get_in "$path" waiter; done
    ln -sfn v2 s1/current
    for path in current v2; do run -1 get_in "$path" waiter; done
    [ "$(find s1 -name incarnation | wc -l)" -eq 1 ]
    get_in v2 holder
  done
}

one_local_server() {
  export LOCAL_SERVERS=$PLACE DEXLOCK_SSH=$BATS_TEST_DIRNAME/../../lib/local-server
  job=job
  mkdir -p s1 conf
  echo s1 >conf/lock_servers
  echo -l locks >conf/sshopt
}

install_in() {
  mkdir -p "s1/$1/bin" && touch "s1/$1/bin/get-lock"
}

# is_refused_for NEW OLD also checks that the refusal creates nothing, and that its remedy keeps the lock.
is_refused_for() {
  local before
  before=$(find s1 -maxdepth 2 | sort)
  run -78 get_in "$1" upgraded
  [[ $output == *"already has locks ($PLACE/s1/$2)"*'keep the earlier path in remote_path'* ]]
  [ "$(find s1 -maxdepth 2 | sort)" = "$before" ]
  run -1 get_in "$2" waiter
}

# check_next_release OLD NEW
check_next_release() {
  local is_unpacked
  for is_unpacked in false true; do
    rm -rf s1/* state-*
    if "$is_unpacked"; then install_in "$1"; fi
    get_in "$1" holder
    is_refused_for "$PLACE/s1/$2" "$1"
    install_in "$2"
    if "$is_unpacked"; then rm -r "s1/$1"; fi
    is_refused_for "$2/" "$1"
  done
  mkdir -p "s1/$2.locks/dex-lock-store"
  get_in "$2" separate
  # Both stores exist now, so neither is refused.
  run -1 get_in "$1" first
  run -1 get_in "$2" second
}

@test "the full client refuses a new store for the next release, but never an existing one" {
  one_local_server
  check_next_release dex-lock-0.{6,7}.0-linux-x86_64
}

@test "the shell client refuses a new store for the next release, but never an existing one" {
  one_local_server
  echo none >conf/gateways
  PATH=$BATS_FILE_TMPDIR/shell/bin:$PATH check_next_release dex-lock-sh-0.{6,7}.0
}

@test "the next release is also refused under another name, behind a link and with a subdirectory" {
  one_local_server
  mkdir s1/suite
  tar -xzf "$BATS_TEST_DIRNAME/../../released/files-1-installation.tar.gz" -C s1/suite --strip-components 1
  get_in suite/dex-lock holder
  install_in suite/new
  ln -s suite/new s1/current
  is_refused_for suite/new suite/dex-lock
  is_refused_for current suite/dex-lock
  get_in suite/plain unrelated
  # This store is in the release's own directory, where 0.6.0 creates it on a server without the archive.
  mv s1/suite/plain s1/suite/dex-lock-sh-0.6.0
  run -1 get_in suite/dex-lock-sh-0.6.0 existing
  get_in dex-lock-sh-0.6.0/locks inner
  rm -r state-waiter state-upgraded # They have used the other path.
  is_refused_for "$PLACE/s1/dex-lock-sh-0.7.0/locks" dex-lock-sh-0.6.0/locks
}

@test "a directory with the original's locks is refused" {
  unpack full 1 2 3
  for server in 1 2 3; do mkdir "$(server_home "$server")/suite/dex-lock/state"; done
  run -78 on 1 init-lock
  [[ $output == *'contains the original dex-lock'* ]]
}

@test "an unwritable installation works, and an unwritable parent is refused with the remedy" {
  [ "$EUID" -eq 0 ] && unshare --mount true || skip "the test needs root and a mount namespace"
  unpack full 1
  local suite
  suite=$(server_home 1)/suite
  mkdir s1
  empty_home
  echo s1 >"$suite/dex-lock/conf/lock_servers"
  echo "$suite/dex-lock/" >"$suite/dex-lock/conf/remote_path"
  export LOCAL_SERVERS=$PLACE DEXLOCK_SSH=$BATS_TEST_DIRNAME/../../lib/local-server
  local read_only=(unshare --mount sh -c 'mount --bind -o ro "$0" "$0" && exec "$@"')
  run -78 "${read_only[@]}" "$suite" "$suite/dex-lock/bin/init-lock"
  [[ $output == *"its locks belong in $suite/dex-lock.locks, which this account cannot create"* ]]
  "${read_only[@]}" "$suite/dex-lock" "$suite/dex-lock/bin/get-lock" job 600 0 20
}
