# released_programs   sets DEXLOCK_RELEASED_BIN to a directory with the programs of 0.2.0, unless it is set already
#
# The programs are built once from the git history, in build/released. Without the history, the variable stays unset.
# shellcheck shell=bash

released_programs() {
  local top=${BASH_SOURCE[0]%/*}/../..
  local tree=$top/build/released
  [ -z "${DEXLOCK_RELEASED_BIN-}" ] || return 0
  git -C "$top" cat-file -e 'e91007d^{commit}' 2>/dev/null || return 0
  mkdir -p "$tree"
  {
    flock 9 # Several test files may need the programs at the same time.
    if [ ! -x "$tree/build/bin/dex-lock" ]; then
      git -C "$top" archive e91007d | tar -x -C "$tree"
      cmake -S "$tree" -B "$tree/build" -G Ninja -DCMAKE_BUILD_TYPE=None -DCMAKE_UNITY_BUILD=ON -DDEXLOCK_TESTS=OFF
      cmake --build "$tree/build" --target dex-lock --parallel 2
    fi
  } 9>"$tree.lock"
  export DEXLOCK_RELEASED_BIN=$tree/build/bin
}
