# packaging/install-packages and the start of ./quickstart, with stand-ins for the package managers of other systems.

bats_require_minimum_version 1.5.0

setup() {
  TOP=$BATS_TEST_DIRNAME/../..
  BIN=$BATS_TEST_TMPDIR/bin
  export STAND_IN=$BATS_TEST_TMPDIR DPKG_ROOT=$BATS_TEST_TMPDIR/root
  mkdir -p "$BIN" "$DPKG_ROOT/usr/sbin"
  local tool
  for tool in dirname awk grep tr tee chmod rm env cp; do
    ln -s "$(command -v "$tool")" "$BIN/$tool"
  done
  : >"$STAND_IN/calls"
  stand_in id 'echo 0'
}

stand_in() {
  printf '#!/bin/sh\n%s\n' "$2" >"$BIN/$1"
  chmod +x "$BIN/$1"
}

# A system with apt that has everything for building except Boost. Its lists offer the given packages after an update.
apt_offers() {
  awk '$1 == "build" && $2 !~ /boost/ { print $2 }' "$TOP/packaging/debian-packages.txt" >"$STAND_IN/installed"
  printf '%s\n' "$@" >"$STAND_IN/archive"
  : >"$STAND_IN/lists"
  stand_in dpkg-query 'grep -qxF "$3" "$STAND_IN/installed" && printf installed'
  stand_in apt-cache 'for name; do ! grep -qxF "$name" "$STAND_IN/lists" || printf "%s:\n  Candidate: 1.0\n" "$name"; done'
  stand_in apt-get 'echo "apt-get $*" >>"$STAND_IN/calls"; cp "$STAND_IN/archive" "$STAND_IN/lists"'
}

isolated() {
  env PATH="$BIN" "$@"
}

@test "Debian 12 gets Boost 1.81, not its older default" {
  apt_offers libboost-dev libboost1.81-dev
  run -0 isolated "$TOP/packaging/install-packages"
  [[ $(tail -n 1 "$STAND_IN/calls") == *" install "*"recommends libboost1.81-dev" ]]
  [ ! -e "$DPKG_ROOT/usr/sbin/policy-rc.d" ]
}

@test "a later release gets its default Boost, and the next run does nothing" {
  apt_offers libboost-dev
  run -0 isolated "$TOP/packaging/install-packages"
  [[ $(tail -n 1 "$STAND_IN/calls") == *" install "*"recommends libboost-dev" ]]
  echo libboost-dev >>"$STAND_IN/installed"
  : >"$STAND_IN/calls"
  run -0 isolated "$TOP/packaging/install-packages"
  [ -z "$output" ]
  [ ! -s "$STAND_IN/calls" ]
}

@test "a package that is not offered is named, and the others are installed" {
  apt_offers libboost-dev chromium
  run -0 isolated "$TOP/packaging/install-packages" browser
  [[ $output == *"does not offer chromium-driver;"* ]]
  [[ $(tail -n 1 "$STAND_IN/calls") == *"recommends libboost-dev chromium" ]]
}

@test "a user without root is given the command" {
  apt_offers libboost-dev
  stand_in id 'echo 1000'
  run -77 isolated "$TOP/packaging/install-packages"
  [[ $output == *"as root: apt-get install libboost-dev" ]]
  [ ! -s "$STAND_IN/calls" ]
}

@test "the kind quick has no server, and the kind test includes it" {
  apt_offers libgmock-dev openssh-server postgresql npm
  run -0 isolated "$TOP/packaging/install-packages" quick
  [[ $(tail -n 1 "$STAND_IN/calls") == *"recommends libgmock-dev" ]]
  run -0 isolated "$TOP/packaging/install-packages" test
  [[ $(tail -n 1 "$STAND_IN/calls") == *"recommends libgmock-dev openssh-server npm postgresql" ]]
}

@test "plain ./test needs neither root nor the network for a package that the system does not offer" {
  apt_offers
  echo dpkg >"$STAND_IN/lists"
  stand_in id 'echo 1000'
  run -0 isolated "$TOP/packaging/install-packages" quick
  [[ $output == *"does not offer"*clang-format-14* ]]
  [ ! -s "$STAND_IN/calls" ]
}

@test "a package's scripts cannot start or stop a service, or create a cluster" {
  local call
  for call in 'invoke-rc.d --skip-systemd-native demo start' 'service demo reload' 'deb-systemd-invoke stop demo' \
    'systemctl --root=/ enable demo' 'systemctl preset-all' 'systemctl try-restart demo' 'pg_createcluster 15 main' \
    'systemctl is-active demo'; do
    stand_in "${call%% *}" 'echo "$*" >>"$STAND_IN/calls"'
    env PATH="$TOP/packaging/service-guards:$BIN" /bin/sh -c "$call"
  done
  [ "$(<"$STAND_IN/calls")" = 'is-active demo' ]
}

# The real apt and dpkg work on an empty system in $DPKG_ROOT.
private_apt() {
  dpkg --compare-versions "$(env -u DPKG_ROOT dpkg-query -W -f '${Version}' dpkg)" ge 1.21.10 ||
    skip "this needs dpkg 1.21.10 or later"
  mkdir -p "$DPKG_ROOT"/{etc/apt/{apt.conf,preferences}.d,var/{lib/dpkg,log/apt,cache/apt/archives/partial}}
  : >"$DPKG_ROOT/var/lib/dpkg/status"
  export APT_CONFIG=$STAND_IN/apt.conf DPKG_FORCE=script-chrootless,not-root PATH=$PATH:/usr/sbin
  echo "Dir \"$DPKG_ROOT\"; DPkg::Options { \"--root=$DPKG_ROOT\"; \"--log=/dev/null\"; };" >"$APT_CONFIG"
  INSTALL=$TOP/packaging/install-without-services
  cd "$STAND_IN" || return
}

# Builds NAME.deb, which enables its service in the way that debhelper's scripts do.
service_package() { # NAME VERSION [FIRST_COMMAND]
  umask 022
  mkdir -p "$1"/{DEBIAN,lib/systemd/system,etc/init.d}
  printf '%s\n' "Package: $1" "Version: $2" 'Architecture: all' 'Maintainer: none' 'Description: none' >"$1/DEBIAN/control"
  printf '%s\n' '[Install]' WantedBy=multi-user.target >"$1/lib/systemd/system/$1.service"
  printf '%s\n' '### BEGIN INIT INFO' '# Default-Start: 2' '# Default-Stop: 0' '### END INIT INFO' >"$1/etc/init.d/$1"
  echo "/etc/init.d/$1" >"$1/DEBIAN/conffiles"
  printf '%s\n' '#!/bin/sh -e' "${3-}" "update-rc.d $1 defaults" \
    "! deb-systemd-helper --quiet was-enabled $1.service || deb-systemd-helper enable $1.service" >"$1/DEBIAN/postinst"
  chmod 755 "$1/DEBIAN/postinst"
  dpkg-deb --build "$1"
}

enabling_links() {
  find "$DPKG_ROOT" -type l \( -name 'S*' -o -name '*.service' \) -printf '%f\n' | LC_ALL=C sort | xargs
}

@test "a new service stays disabled even after an upgrade, and an existing one stays enabled" {
  private_apt
  service_package old 1
  service_package new 1
  apt-get install -y ./old.deb
  "$INSTALL" ./new.deb
  [ -e "$DPKG_ROOT/etc/init.d/new" ]
  [ "$(enabling_links)" = 'S01old old.service' ]
  service_package new 2
  apt-get install -y ./new.deb
  [ "$(enabling_links)" = 'S01old old.service' ]
}

@test "an existing service is not upgraded, and a removed one does not come back enabled" {
  private_apt
  service_package old 1
  apt-get install -y ./old.deb
  service_package old 2
  run -69 "$INSTALL" ./old.deb
  [[ $output == *"--only-upgrade old" ]]
  apt-get remove -y old
  "$INSTALL" ./old.deb
  [ -z "$(enabling_links)" ]
}

@test "finishing a failed or interrupted installation with dpkg enables nothing" {
  private_apt
  local fault
  for fault in 'exit 1' 'kill -TERM 0'; do
    service_package first 1 'eval "$FAULT"'
    service_package second 1
    FAULT=$fault run ! setsid --wait "$INSTALL" ./first.deb ./second.deb
    [[ $output == *"Setting up first"* ]]
    dpkg --root="$DPKG_ROOT" --log=/dev/null --configure --pending
    [ -z "$(enabling_links)" ]
    apt-get purge -y first second
  done
}

@test "a missing linter, or findings of another version, fail only in strict mode" {
  ln -s "$(python3 -c 'import sys; print(sys.executable)')" "$BIN/python3"
  local rule
  for rule in format python shell types javascript; do
    DEXLOCK_STRICT='' run -77 isolated "$TOP/tests/lint/$rule"
    DEXLOCK_STRICT=1 run -1 isolated "$TOP/tests/lint/$rule"
  done
  DEXLOCK_STRICT='' run -0 isolated "$TOP/tests/lib/node-tools/install"
  [[ $output == *"npm is not installed"* ]]
  DEXLOCK_STRICT=1 run -1 isolated "$TOP/tests/lib/node-tools/install"
  stand_in mypy 'echo mypy 9.9.0; exit 1'
  DEXLOCK_STRICT='' run -77 isolated "$TOP/tests/lint/types"
  DEXLOCK_STRICT=1 run -1 isolated "$TOP/tests/lint/types"
  stand_in mypy 'echo mypy 1.0.1; exit 1'
  DEXLOCK_STRICT='' run -1 isolated "$TOP/tests/lint/types"
}

@test "with another package manager, quickstart prints its command and goes on to CMake" {
  stand_in cmake 'echo "cmake was run" >&2; exit 42'
  stand_in dpkg-query 'exit 1' # Fedora and Arch can have dpkg without apt.
  local manager
  for manager in dnf pacman apk; do
    stand_in "$manager" 'echo "$0" >>"$STAND_IN/calls"'
    run -42 isolated "$TOP/quickstart"
    [[ $output == *"  $manager "*boost*"cmake was run" ]]
    rm "$BIN/$manager"
  done
  [ ! -s "$STAND_IN/calls" ]
}

@test "with no known package manager and no CMake, quickstart says what is missing" {
  run -69 isolated "$TOP/quickstart"
  [[ $output == *"no known package manager"*"cmake is missing"* ]]
}

# A machine with this many megabytes available. Its /proc and /sys have only the files that provide_file writes.
machine_with() {
  unset DEXLOCK_JOBS
  stand_in cat "exec $(command -v cat) \"\$STAND_IN\$1\""
  stand_in cmake '[ "$1" = --build ] || exit 0; echo "cmake $*"; exit 42'
  provide_file /proc/meminfo "MemTotal: 99999999 kB" "MemAvailable: $(($1 * 1024)) kB" "SwapFree: 99999999 kB"
}

provide_file() { # PATH LINE...
  mkdir -p "$STAND_IN${1%/*}"
  printf '%s\n' "${@:2}" >"$STAND_IN$1"
}

builds_with() { # COMPILERS
  run -42 isolated "$TOP/quickstart"
  [[ $output == *"--parallel $1" ]]
}

@test "quickstart runs one compiler if two do not fit, unless DEXLOCK_JOBS is set" {
  machine_with 16000
  builds_with 2
  [[ $output != *memory* ]]
  machine_with 2000
  builds_with 1
  [[ $output == *"Only 2000 MB of memory"* && $output != *swap* ]]
  machine_with 500
  builds_with 1
  [[ $output == *"add swap space"* ]]
  DEXLOCK_JOBS=3 builds_with 3
  rm "$STAND_IN/proc/meminfo"
  builds_with 2
}

@test "quickstart respects the lowest limit of its control group and the groups above it" {
  machine_with 16000
  provide_file /proc/self/cgroup 0::/user.slice/session
  provide_file /sys/fs/cgroup/user.slice/session/memory.max max
  builds_with 2
  provide_file /sys/fs/cgroup/user.slice/memory.max $((2000 << 20))
  provide_file /sys/fs/cgroup/memory.max $((8000 << 20))
  builds_with 1
  [[ $output == *"Only 2000 MB"* ]]
}

@test "quickstart finds a container's limit in both versions of control groups" {
  machine_with 16000
  provide_file /proc/self/cgroup 0::/
  provide_file /sys/fs/cgroup/memory.max $((2000 << 20))
  builds_with 1
  provide_file /proc/self/cgroup 5:cpu,cpuacct:/docker/1 4:memory:/docker/1
  provide_file /sys/fs/cgroup/memory/memory.limit_in_bytes 9223372036854771712 # The kernel shows this for no limit.
  builds_with 2
  provide_file /sys/fs/cgroup/memory/memory.limit_in_bytes $((2000 << 20))
  builds_with 1
}
