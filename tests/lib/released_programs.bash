# released_programs   sets DEXLOCK_RELEASED_BIN to a directory with the programs of 0.2.0, unless it is set already
# programs_of_0_7     does the same for 0.7.0 and DEXLOCK_0_7_BIN
#
# The programs are built once from the git history, in build. Without the history, the variable stays unset.
# shellcheck shell=bash

released_programs() {
  build_release DEXLOCK_RELEASED_BIN e91007d released
}

programs_of_0_7() {
  build_release DEXLOCK_0_7_BIN 40f2cdf6 released-0.7
}

build_release() { # VARIABLE COMMIT DIRECTORY
  local top=${BASH_SOURCE[0]%/*}/../..
  local tree=$top/build/$3
  [ -z "${!1-}" ] || return 0
  git -C "$top" cat-file -e "$2^{commit}" 2>/dev/null || return 0
  mkdir -p "$tree"
  {
    flock 9 # Several test files may need the programs at the same time.
    if [ ! -x "$tree/build/bin/dex-lock" ]; then
      git -C "$top" archive "$2" | tar -x -C "$tree"
      cmake -S "$tree" -B "$tree/build" -G Ninja -DCMAKE_BUILD_TYPE=None -DCMAKE_UNITY_BUILD=ON -DDEXLOCK_TESTS=OFF
      cmake --build "$tree/build" --target dex-lock --parallel 2
    fi
  } 9>"$tree.lock"
  export "$1=$tree/build/bin"
}
