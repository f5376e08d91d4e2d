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
  machine_with 4000
  builds_with 1
  [[ $output == *"Only 4000 MB of memory"* && $output != *swap* ]]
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
  provide_file /sys/fs/cgroup/user.slice/memory.max $((4000 << 20))
  provide_file /sys/fs/cgroup/memory.max $((8000 << 20))
  builds_with 1
  [[ $output == *"Only 4000 MB"* ]]
}

@test "quickstart finds a container's limit in both versions of control groups" {
  machine_with 16000
  provide_file /proc/self/cgroup 0::/
  provide_file /sys/fs/cgroup/memory.max $((4000 << 20))
  builds_with 1
  provide_file /proc/self/cgroup 5:cpu,cpuacct:/docker/1 4:memory:/docker/1
  provide_file /sys/fs/cgroup/memory/memory.limit_in_bytes 9223372036854771712 # The kernel shows this for no limit.
  builds_with 2
  provide_file /sys/fs/cgroup/memory/memory.limit_in_bytes $((4000 << 20))
  builds_with 1
}
