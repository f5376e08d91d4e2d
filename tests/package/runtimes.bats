# The tests of the Python and Node.js packages, on the oldest and the newest supported versions from conda-forge, and a C++
# program with an older Boost.
# bats file_tags=long
bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/guest.bash
load ../lib/missing.bash

setup() {
  TOP=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
}

teardown() {
  place_teardown
}

# Puts the program of this conda-forge package on PATH.
use() { # PACKAGE=VERSION
  command -v micromamba >/dev/null || skip_missing "micromamba is not installed" "see HACKING.md"
  local prefix=${DEXLOCK_RUNTIMES:-$TOP/build/runtimes}/${1/=/-}
  [ -d "$prefix/bin" ] || micromamba create --quiet --yes --prefix "$prefix" --channel conda-forge "$1"
  PATH=$prefix/bin:$PATH
}

python_tests_pass() {
  use "python=$1"
  cd "$TOP/bindings/python/tests" || return
  PYTHONPATH=.. PYTHONDONTWRITEBYTECODE=1 python3 -m unittest discover
}

node_tests_pass() {
  use "nodejs=$1"
  cd "$TOP/bindings/node" || return
  node --test test/*.test.js
}

@test "Python 3.9" {
  python_tests_pass 3.9
}

@test "Python 3.14" {
  python_tests_pass 3.14
}

@test "Node.js 18.18" {
  node_tests_pass 18.18
}

@test "Node.js 25" {
  node_tests_pass 25
}

# The package is only unpacked, because it conflicts with the Boost that the build uses.
@test "a C++ program with Boost 1.74" {
  apt-cache show libboost1.74-dev | grep -q ^Filename || skip "apt does not offer libboost1.74-dev"
  (cd "$BATS_TEST_TMPDIR" && apt-get download libboost1.74-dev)
  place_setup
  dpkg-deb --extract "$BATS_TEST_TMPDIR"/libboost1.74-dev_*.deb boost
  cmake --install "${DEXLOCK_BIN%/bin}" --prefix "$PLACE/installed" >/dev/null
  locks_with_own_asio "$PLACE/installed" -isystem boost/usr/include
  grep -q 'Boost 1_74$' own_asio.out
}
