# Other users of a server cannot read a plain store, unless an administrator has prepared its place for them.
bats_require_minimum_version 1.5.0
load ../../lib/place.bash
load ../../lib/missing.bash

setup() {
  place_setup
  TOP=$BATS_TEST_DIRNAME/../../..
  write_script server <<END
[ "\$1" != -V ] || exit 0
for command do :; done
exec \$STAND_IN "$TOP/tests/lib/local-server" s1 "umask 002; \$(printf %s "\$command" | sed "s|/bin/sh|\$SERVER_SHELL|")"
END
  export LOCAL_SERVERS=$PLACE DEXLOCK_SSH=$PLACE/bin/server DEXLOCK_KEEPER_IDLE=0 DEXLOCK_OWNER=me SERVER_SHELL=/bin/sh STAND_IN=''
  mkdir -m 755 s1
  configured locks@s1
  echo none >conf/gateways
}

teardown() {
  place_teardown
}

# create CLIENT REMOTE_PATH
create() {
  local program=init-lock
  [ "$1" = full ] || program=$TOP/bin/init-lock
  echo "$2" >conf/remote_path
  on_new_host "$program" x 600 3>&- 4>&-
}

has_mode() { # MODE DIRECTORY
  [ "$(stat -c %a "$2")" = "$1" ]
}

@test "a new directory is private, and its new parents do not look prepared for a group" {
  mkdir -m 1777 s1/tmp
  for client in full direct; do
    for path in "$client" "$PLACE/s1/$client-absolute/" "$client-parent/"{first,second} "tmp/$client"; do
      create "$client" "$path"
      has_mode 700 "s1/${path#"$PLACE"/s1/}"
    done
  done
}

@test "a prepared directory keeps its mode, and a parent that a group can write keeps the umask" {
  mkdir -m 2770 s1/team
  ln -s team s1/link
  for client in full direct; do
    mkdir -m 750 "s1/$client"
    create "$client" "$client"
    has_mode 750 "s1/$client"
    create "$client" "link/$client/locks"
    has_mode 2775 "s1/team/$client/locks"
  done
}

@test "the store of an installation is private, even behind a link" {
  mkdir -p s1/release/bin
  touch s1/release/bin/get-lock
  ln -s release s1/current
  create direct current
  has_mode 700 s1/release.locks/dex-lock-store
}

@test "every shell creates a private directory" {
  for SERVER_SHELL in dash "bash --posix" "busybox sh" mksh ksh93 yash posh "zsh --emulate sh"; do
    command -v "${SERVER_SHELL%% *}" >/dev/null || skip_missing "$SERVER_SHELL is not installed"
    create direct "${SERVER_SHELL%% *}/locks"
    has_mode 700 "s1/${SERVER_SHELL%% *}/locks"
    has_mode 755 "s1/${SERVER_SHELL%% *}"
  done
}

@test "the stand-ins for other systems create a private directory" {
  unshare --mount true || skip "a stand-in needs root and mount namespaces"
  for system in cygwin hp-ux; do
    STAND_IN="$TOP/tests/platforms/stand-ins/stand-in $system" TMPDIR=$PLACE create full "$system"
    has_mode 700 "s1/$system"
  done
}

@test "lock-server-init does not call a store healthy if it cannot enter it" {
  [ "$EUID" -eq 0 ] || skip "the test needs root"
  create direct locks
  chown 65530 s1/locks
  run -77 setpriv --bounding-set -dac_override,-dac_read_search "$TOP/bin/lock-server-init" s1/locks
  [[ $output == *'cannot check s1/locks'* ]]
}
