# The tests of the Python and Node.js packages, on the oldest and the newest supported versions from conda-forge.
# bats file_tags=long
bats_require_minimum_version 1.5.0

setup() {
  command -v micromamba >/dev/null || skip "micromamba is not installed"
  TOP=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
}

# Puts the program of this conda-forge package on PATH.
use() { # PACKAGE=VERSION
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
