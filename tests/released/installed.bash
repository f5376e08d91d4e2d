# install_libraries   installs the programs and the three libraries in $INSTALLED, and makes the tests use them
#
# Call it from setup_file. A Node.js program finds its package if you copy it to $INSTALLED.
# shellcheck shell=bash

install_libraries() {
  local bindings=$BATS_TEST_DIRNAME/../../bindings
  export INSTALLED=$BATS_FILE_TMPDIR/installed
  cmake --install "${DEXLOCK_BIN%/bin}" --prefix "$INSTALLED" >/dev/null
  PYTHONDONTWRITEBYTECODE=1 python3 -m pip install --quiet --no-index --no-cache-dir --target "$INSTALLED/python" "$bindings/python"
  npm install --silent --offline --install-links --no-audit --cache "$BATS_FILE_TMPDIR/npm" --prefix "$INSTALLED" "$bindings/node"
  PKG_CONFIG_PATH=$(dirname "$(find "$INSTALLED" -name dexlock.pc)")
  export PKG_CONFIG_PATH PYTHONPATH=$INSTALLED/python DEXLOCK_PROGRAM=$INSTALLED/bin/dex-lock
}
