# Which dex-lock program the Python package, the Node.js package and their launcher run, and on which lock servers.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

TOP=$BATS_TEST_DIRNAME/../..
CLIENTS=(with_python with_node with_launcher)

# Lays out both packages as they are installed from a release file.
setup_file() {
  export PACKAGES=$BATS_FILE_TMPDIR PROGRAM=$BATS_FILE_TMPDIR/dex-lock PYTHON NODE
  PYTHON=$(python3 -c 'import sys; print(sys.executable)')
  NODE=$(command -v node)
  cp "$DEXLOCK_BIN/dex-lock" "$PROGRAM"
  cp -r "$TOP/bindings/python/dexlock" "$TOP/bindings/node" "$PACKAGES"
  local package
  for package in dexlock node; do
    mkdir -p "$PACKAGES/$package/bundled/Linux-$(uname -m)"
    ln "$PROGRAM" "$PACKAGES/$package/bundled/Linux-$(uname -m)"
  done
}

setup() {
  place_setup
  mkdir -p venv/bin "$HOME/.config/dex-lock"
  cp "$TOP/packaging/launcher" venv/bin/dex-lock
  ln -s "$PACKAGES/dexlock" venv/dexlock
  ln -s "$PYTHON" venv/bin/python
  echo "dir:$PLACE/store-user" >"$HOME/.config/dex-lock/lock_servers"
  SEARCHED=$PLACE/venv/bin # The launcher is first on PATH, as in an activated environment or in `npm run`.
}

teardown() {
  place_teardown
}

with_python() {
  within 120 env PATH="$SEARCHED" PYTHONPATH="$PACKAGES" "$PLACE/venv/bin/python" -S -c "${BEFORE_PYTHON-}
import dexlock
with dexlock.Lock('x'): pass"
}

with_node() {
  within 120 env PATH="$SEARCHED" "$NODE" -e "${BEFORE_NODE-}
    require('$PACKAGES/node').withLock('x', () => {})"
}

with_launcher() {
  within 120 env PATH="$SEARCHED" "$PLACE/venv/bin/dex-lock" run x /bin/true
}

# Installs the program under the prefix NAME, with a configuration of its own. That must not hide the user's.
install_with_configuration() { # NAME
  rm -f "$HOME/.config/dex-lock/lock_servers"
  mkdir -p "$1/bin" "$1/conf"
  ln "$PROGRAM" "$1/bin/dex-lock"
  echo "dir:$PLACE/store-$1" >"$1/conf/lock_servers"
}

script() { # PATH TEXT
  mkdir -p "${1%/*}"
  printf '#!/bin/sh\n%s\n' "$2" >"$1"
  chmod +x "$1"
}

# Each client takes its lock in this store and in no other.
use_store() { # NAME CLIENT...
  local client
  for client in "${@:2}"; do
    echo "$client"
    "$client"
    [ "$(echo store-*)" = "store-$1" ]
    rm -rf "store-$1" "$DEXLOCK_STATE"
  done
}

refuse() { # PATTERN CLIENT...
  local client
  for client in "${@:2}"; do
    run ! "$client"
    echo "$client: $output"
    [[ $output =~ $1 ]]
    [ "$(echo store-*)" = "store-*" ]
    [ ! -e "$DEXLOCK_STATE/store" ]
  done
}

@test "an installed program keeps its servers, although the package's command is ahead of it on PATH" {
  install_with_configuration opt
  SEARCHED+=:$PLACE/opt/bin
  use_store opt "${CLIENTS[@]}"
}

@test "DEXLOCK_PROGRAM comes first, and nothing replaces it if it is wrong" {
  install_with_configuration opt
  install_with_configuration named
  SEARCHED+=:$PLACE/opt/bin
  DEXLOCK_PROGRAM=$PLACE/named/bin/dex-lock use_store named "${CLIENTS[@]}"
  echo "dir:$PLACE/store-user" >"$HOME/.config/dex-lock/lock_servers"
  DEXLOCK_PROGRAM=$PLACE/venv/bin/dex-lock use_store user with_node
  DEXLOCK_PROGRAM=$PLACE/missing refuse "$PLACE/missing" "${CLIENTS[@]}"
  DEXLOCK_PROGRAM=$PLACE/missing refuse DEXLOCK_PROGRAM "${CLIENTS[@]}"
  script silent/dex-lock 'exit 1'
  DEXLOCK_PROGRAM=$PLACE/silent/dex-lock refuse "check DEXLOCK_PROGRAM and PATH" with_python with_node
}

@test "the bundled program replaces one without an agent only if both would use the same servers" {
  mkdir -p old/bin old/conf
  cp /bin/false old/bin/dex-lock
  ln -s "$PLACE/old/bin/dex-lock" bin/dex-lock
  SEARCHED+=:$PLACE/bin
  use_store user with_python with_node
  echo /srv/locks >old/conf/remote_path
  DEXLOCK_SERVERS=dir:$PLACE/store-variable refuse "set DEXLOCK_CONF to $PLACE/old/conf," with_python with_node
  echo "dir:$PLACE/store-old" >old/conf/lock_servers
  DEXLOCK_CONF=$PLACE/old/conf use_store old with_python with_node
}

@test "a wrapper script is used, and is not passed over when it fails or starts another protocol" {
  SEARCHED+=:$PLACE/bin
  script bin/dex-lock "DEXLOCK_SERVERS=dir:$PLACE/store-wrapped exec $PLACE/venv/bin/dex-lock \"\$@\""
  use_store wrapped "${CLIENTS[@]}"
  script bin/dex-lock "exec $PLACE/removed"
  refuse "is a script|removed: not found" "${CLIENTS[@]}"
  script bin/dex-lock "echo '{\"event\":\"hello\",\"protocol\":2}'"
  refuse "is a script" with_python with_node
}

# bats test_tags=long
@test "a version manager's shims neither loop nor hide the bundled program" {
  script empty/shims/dex-lock "exit 127"
  script shims/dex-lock "$PLACE/venv/bin/dex-lock \"\$@\""
  SEARCHED=$PLACE/empty/shims:$PLACE/shims
  use_store user "${CLIENTS[@]}"
}

@test "the configuration of a program that pip has overwritten is not ignored, and its links still work" {
  mkdir venv/conf
  echo "dir:$PLACE/store-venv" >venv/conf/lock_servers
  refuse "set DEXLOCK_CONF to $PLACE/venv/conf," "${CLIENTS[@]}"
  run -125 with_launcher
  ln -s dex-lock venv/bin/get-lock
  run -78 env PATH="$SEARCHED" get-lock x 60
  DEXLOCK_CONF=$PLACE/venv/conf PATH=$SEARCHED get-lock x 60
  [ -d store-venv ]
}

@test "under cron's PATH, the configuration of the program in /usr/local is not ignored" {
  unshare --mount true || skip "needs root"
  [[ $PYTHON:$NODE != */usr/local/* ]] || skip "Python or Node.js is installed in /usr/local"
  install_with_configuration local
  within() { unshare --mount sh -ec 'mount --bind local /usr/local; exec timeout "$@"' sh "$@"; }
  refuse "set DEXLOCK_CONF to /usr/local/conf," "${CLIENTS[@]}"
}

# bats test_tags=long
@test "without HOME, the bundled program gets the home directory that the system's name service reports" {
  script venv/bin/getent "echo user:x:1:1::$HOME:/bin/sh"
  BEFORE_PYTHON="import pwd, types; pwd.getpwuid = lambda uid: types.SimpleNamespace(pw_dir='$HOME')"
  BEFORE_NODE="require('node:os').userInfo = () => ({homedir: '$HOME'});"
  unset HOME
  use_store user "${CLIENTS[@]}"
}

@test "Python finds a program next to its interpreter if the package has none" {
  rm venv/bin/dex-lock
  install_with_configuration venv
  SEARCHED=$PLACE/bin
  PYTHONDONTWRITEBYTECODE=1 PACKAGES=$TOP/bindings/python use_store venv with_python
}

@test "the packages refuse a system without a clock that counts sleep" {
  BEFORE_PYTHON="import asyncio, sys; sys.platform = 'freebsd14'"
  BEFORE_NODE="Object.defineProperty(process, 'platform', {value: 'freebsd'});"
  refuse "cannot hold locks on freebsd.*dex-lock run" with_python with_node
}

# The stand-ins give the clocks of macOS the time of the agent's clock on Linux.
# bats test_tags=long
@test "on macOS, the packages read the clock that counts sleep, and Node.js checks that it is the agent's" {
  BEFORE_PYTHON="import asyncio, sys, time
sys.platform, time.CLOCK_MONOTONIC_RAW = 'darwin', time.CLOCK_BOOTTIME
del time.CLOCK_BOOTTIME"
  local slept
  slept=$("$PYTHON" -S -c 'from time import *; print(clock_gettime_ns(CLOCK_BOOTTIME) - monotonic_ns())')
  on_macos() {
    BEFORE_NODE="Object.defineProperty(process, 'platform', {value: 'darwin'});
      const real = process.hrtime.bigint;
      process.hrtime.bigint = () => real() + BigInt($1);"
  }
  on_macos "$slept"
  use_store user with_python with_node
  on_macos $((slept - 600 * 10 ** 9))
  run -1 with_node
  [[ $output == *"differs from the clock of dex-lock agent"* ]]
}

@test "the launcher passes on variables whose names a shell cannot use" {
  local odd=("my.var=it's \$(a) \${b} \"c\" \\ #" $'INPUT_A-B=two\nlines\xff\n' -dash= 'BASH_FUNC_f%%=() { echo function; }')
  shown_by() { env -i -- HOME="$HOME" DEXLOCK_STATE="$DEXLOCK_STATE" PATH="$SEARCHED" "${odd[@]}" "$@"; }
  variables() { shown_by "$1" run x /usr/bin/env -0 | grep -azvE '^(DEXLOCK_[A-Z_]*|PWD|SHLVL|_|BASH_FUNC_f%%)=' | sort -z; }
  cmp <(variables "$PROGRAM") <(variables venv/bin/dex-lock)
  variables venv/bin/dex-lock | grep -azq '^my.var='
  install_with_configuration a=b
  SEARCHED+=:$PLACE/a=b/bin
  [ "$(shown_by venv/bin/dex-lock run x /bin/bash -c f)" = function ]
  [ -d store-a=b ]
}
