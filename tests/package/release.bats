# Installs each kind of release file outside the checkout, with no compiler and no dex-lock on PATH, and takes a lock.
#
# The files contain the program of this build, unless DEXLOCK_RELEASE names a real release, as check-release does.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load copy.bash

TOP=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)

setup_file() {
  export FILES=${DEXLOCK_RELEASE:-$BATS_FILE_TMPDIR/dist} TOOLS=$BATS_FILE_TMPDIR/tools
  [ -n "${DEXLOCK_RELEASE-}" ] || "$TOP/packaging/release" --for-test --output "$FILES" "$DEXLOCK_BIN/dex-lock"
  mkdir "$TOOLS"
  local tool
  for tool in sh env tar gzip git basename sed uname node npm npx; do
    ln -s "$(command -v "$tool")" "$TOOLS"
  done
  ln -s "$(python3 -c 'import sys; print(sys.executable)')" "$TOOLS/python3"
}

setup() {
  place_setup
  MACHINE=$(uname -m)
  CPU=${MACHINE/x86_64/x64} CPU=${CPU/aarch64/arm64}
  export npm_config_offline=true npm_config_audit=false npm_config_fund=false npm_config_update_notifier=false
}

teardown() {
  place_teardown
}

bare() {
  within 170 env PATH="$TOOLS" "$@"
}

pip_install() {
  bare python3 -m venv --without-pip venv
  bare python3 -m pip --python venv/bin/python install --quiet --no-index --no-compile "$@"
}

npm_install() {
  echo '{}' >package.json
  bare npm install --silent "$@"
}

token_of_command() {
  bare "$@" run x sh -c 'echo "$DEXLOCK_TOKEN"'
}

token_of_python() {
  bare "$@" venv/bin/python -c 'import dexlock
with dexlock.Lock("x") as lock: print(lock.token)'
}

token_of_node() {
  bare "$@" node --input-type=module -e 'import {withLock} from "dexlock"; await withLock("x", (l) => console.log(l.token))'
}

# A wrapper that stayed would own the lock instead of the script, and the script's next call would be refused.
script_owns_its_lock() { # COMMAND
  bare sh -ec '"$0" get-lock y 60; "$0" get-lock y 60; "$0" release-lock y; :' "$1"
}

has_notices() { # FILE
  grep -q 'contains the software that is named below' "$1"
  local name
  for name in ${DEXLOCK_RELEASE:+musl openssl lmdb libcxx}; do
    grep -qi "^======== $name" "$1"
  done
}

@test "SHA256SUMS covers every file" {
  cd "$FILES"
  sha256sum --check --strict --quiet SHA256SUMS
  diff <(printf '%s\n' * | grep -vx SHA256SUMS | sort) <(cut -d ' ' -f 3 SHA256SUMS | sort)
}

@test "the archive unpacks into a prefix, with the links and the manual" {
  mkdir prefix
  bare tar -xzf "$FILES"/dex-lock-*-linux-"$MACHINE".tar.gz -C prefix --strip-components=1
  [ "$(token_of_command prefix/bin/dex-lock)" = 1 ]
  bare sh -ec 'prefix/bin/get-lock y 60; prefix/bin/show-lock y; prefix/bin/release-lock y; :'
  [ -s prefix/share/man/man1/dex-lock-run.1 ]
  has_notices prefix/share/doc/dex-lock/THIRD-PARTY-NOTICES
  "$TOP/tests/lint/links" prefix/share/doc/dex-lock
  [ -x prefix/share/doc/dex-lock/examples/container/lock-server ]
}

@test "pip install of the wheel is enough for the module and the command" {
  pip_install "$FILES"/dexlock-*_"$MACHINE".whl
  [ "$(token_of_python)" = 1 ]
  [ "$(token_of_command venv/bin/dex-lock)" = 2 ]
  script_owns_its_lock venv/bin/dex-lock
  has_notices venv/lib/*/site-packages/dexlock-*.dist-info/THIRD-PARTY-NOTICES
}

@test "npm install of the package is enough for the module and the command" {
  npm_install --ignore-scripts "$FILES"/dexlock-*-linux-"$CPU".tgz
  [ "$(token_of_node)" = 1 ]
  [ "$(token_of_command npx --no-install dex-lock)" = 2 ]
  script_owns_its_lock node_modules/.bin/dex-lock
  has_notices node_modules/dexlock/bundled/*/THIRD-PARTY-NOTICES
}

@test "the contents of the Debian packages take a lock" {
  dpkg-deb --extract "$FILES"/dex-lock-static_*_"$(dpkg --print-architecture)".deb root
  dpkg-deb --extract "$FILES"/python3-dexlock_*.deb root
  [ "$(token_of_command root/usr/bin/dex-lock)" = 1 ]
  bare python3 -m venv --without-pip venv
  [ "$(token_of_python PATH="$PLACE/root/usr/bin" PYTHONPATH=root/usr/lib/python3/dist-packages)" = 2 ]
  has_notices root/usr/share/doc/dex-lock-static/THIRD-PARTY-NOTICES
  "$TOP/tests/lint/links" root/usr/share/doc/dex-lock
  [ -s root/usr/share/doc/python3-dexlock/README.md ]
}

@test "a program that does not belong in a release is refused" {
  run -1 "$TOP/packaging/release" --output dist "$TOP/README.md"
  [[ $output == *"is not a Linux program"* ]]
  run -1 "$TOP/packaging/release" --output dist /bin/true
  [[ $output == *"needs shared libraries"* ]]
  run -1 "$TOP/packaging/release" --output dist --for-test /bin/true
  [[ $output == *"is not dex-lock "* ]]
  [ ! -e dist ]
}

# bats test_tags=long
@test "dpkg installs, upgrades and removes the Debian packages" {
  COPIES=$PLACE/copies
  mkdir "$COPIES"
  mount -t tmpfs tmpfs "$COPIES" && can_copy || skip "no overlay can be mounted here; needs root"
  mkdir -p "$COPIES/changed/srv"
  cp "$FILES"/dex-lock-static_*_"$(dpkg --print-architecture)".deb "$FILES"/python3-dexlock_*.deb "$COPIES/changed/srv"
  on_copy rm -rf /etc/dex-lock /var/lib/dex-lock # The copy must not inherit this machine's use of dex-lock.
  on_copy sh -ec 'dpkg --install --no-triggers /srv/*.deb; dpkg --install --no-triggers /srv/*.deb; mkdir /srv/bin
    ln -s /usr/bin/dex-lock /srv/bin'
  run -0 on_copy env -i PATH=/srv/bin DEXLOCK_LOCAL=1 dex-lock run x /usr/bin/printenv DEXLOCK_TOKEN
  local token=$output
  run -0 on_copy env -i PATH=/srv/bin DEXLOCK_LOCAL=1 /usr/bin/python3 -c 'import dexlock
with dexlock.Lock("x") as lock: print(lock.token)'
  [ "$output" -gt "$token" ]
  on_copy dpkg --purge --no-triggers dex-lock-static python3-dexlock
  run -0 find "$COPIES/changed/usr" -path "$COPIES/changed/usr/*dex*lock*"
  [ -z "$output" ]
}

# bats test_tags=long
@test "both packages install from a Git URL, and say how to get the program" {
  git -C "$TOP" rev-parse HEAD || skip "the sources are not a Git clone"
  pip_install "git+file://$TOP#subdirectory=bindings/python"
  npm_install "git+file://$TOP"
  run -1 token_of_python
  [[ $output == *"pip install"*"./quickstart"*DEXLOCK_PROGRAM* ]]
  run -1 token_of_node
  [[ $output == *"npm install"*"./quickstart"*DEXLOCK_PROGRAM* ]]
  [ "$(token_of_python DEXLOCK_PROGRAM="$DEXLOCK_BIN/dex-lock")" = 1 ]
  [ "$(token_of_node DEXLOCK_PROGRAM="$DEXLOCK_BIN/dex-lock")" = 2 ]
}

# bats test_tags=long
@test "the npm package for all architectures works, and the bundled program refuses etcd" {
  [ -n "${DEXLOCK_RELEASE-}" ] || skip "needs a real release; tests/package/check-release builds one"
  compgen -G "$FILES/dexlock-*.[0-9].tgz" || skip "the release has only one architecture"
  npm_install "$FILES"/dexlock-*.[0-9].tgz
  [ "$(token_of_node)" = 1 ]
  [ "$(token_of_command node_modules/.bin/dex-lock)" = 2 ]
  run -1 token_of_node DEXLOCK_SERVERS=etcd://127.0.0.1:9
  [[ $output == *"cannot connect to etcd"* ]]
}

# bats test_tags=long
@test "every file for arm64 contains the same program, which takes a lock under QEMU" {
  [ -n "${DEXLOCK_RELEASE-}" ] || skip "needs a real release; tests/package/check-release builds one"
  compgen -G "$FILES/dex-lock-*-linux-aarch64.tar.gz" || skip "the release has no program for arm64"
  tar -xzf "$FILES"/dex-lock-*-linux-aarch64.tar.gz --strip-components=1
  tar -xzf "$FILES"/dexlock-*-linux-arm64.tgz
  dpkg-deb --extract "$FILES"/dex-lock-static_*_arm64.deb root
  local platform copy
  for platform in manylinux2014 musllinux_1_1; do
    bare python3 -m pip install --quiet --no-index --no-compile --only-binary :all: --find-links "$FILES" \
      --platform "${platform}_aarch64" --target "$platform" dexlock
  done
  for copy in {package,{manylinux2014,musllinux_1_1}/dexlock}/bundled/Linux-aarch64/dex-lock root/usr/bin/dex-lock; do
    cmp bin/dex-lock "$copy"
  done
  run env DEXLOCK_PROGRAM="$PLACE/bin/dex-lock" "$TOP/tests/platforms/with-qemu" env PATH="$TOOLS" \
    PYTHONPATH=musllinux_1_1 python3 -c 'import dexlock
with dexlock.Lock("x") as lock: print("token", lock.token)'
  [ "$status" != 77 ] || skip "$output"
  [ "${lines[-1]}" = "token 1" ]
}
