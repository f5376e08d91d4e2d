# A service whose local locks are in a private /var/tmp. The mounts are those that systemd makes.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/missing.bash

WARNING="warning: the locks are stored in /var/tmp, of which this service has a private copy"

# `machine` is a container with its own /var/lib, /var/tmp and /dev/shm, which last for the whole test.
# `unit SETTINGS` runs a command in a sandbox inside it.
setup() {
  place_setup
  needs_linux "mount namespaces"
  unshare --pid --fork --mount-proc true 2>/dev/null || skip "needs root"
  [[ $PLACE:$DEXLOCK_BIN != *:/var/* && $PLACE != /var/* ]] || skip "the test hides /var"
  unset DEXLOCK_STATE INVOCATION_ID
  mkdir lib tmp shm
  write_script machine <<'END'
exec unshare --pid --fork --kill-child --mount-proc sh -ec '
  mount --bind "$PLACE/lib" /var/lib
  mount --bind "$PLACE/tmp" /var/tmp
  mount --bind "$PLACE/shm" /dev/shm
  "$@"; exit' sh "$@"
END
  write_script unit <<'END'
exec unshare --mount sh -ec '
  for setting in $0; do
    case $setting in
      strict) mount -o remount,bind,ro /var/lib ;;
      private) mount --bind "$(mktemp -d /var/tmp/systemd-private-XXXXXX)" /var/tmp ;;
      /*) mount -t tmpfs tmpfs "$setting" ;;
    esac
  done
  exec env INVOCATION_ID=1 "$@"' "$@"
END
}

teardown() {
  place_teardown
}

@test "every command warns about a private /var/tmp, and doctor fails" {
  for settings in 'strict private' 'strict /var/tmp'; do
    run -0 machine unit "$settings" dex-lock run --quiet job -- true
    [[ $output == *"$WARNING"*StateDirectory=dex-lock*DEXLOCK_LOCAL=1 ]]
  done
  run -0 machine unit 'strict private' sh -c 'get-lock --owner a job && release-lock --owner a job'
  [ "$(grep -c "$WARNING" <<<"$output")" = 2 ]
  run -1 machine unit 'strict private' dex-lock doctor --clock-time 0
  [[ $output == *"fail  configuration: the locks are stored in /var/tmp"*StateDirectory=* ]]
}

@test "the Python and Node.js packages warn too" {
  local bindings=$BATS_TEST_DIRNAME/../../bindings
  export DEXLOCK_PROGRAM=$DEXLOCK_BIN/dex-lock
  run -0 machine unit 'strict private' env PYTHONPATH="$bindings/python" python3 -B -c '
import dexlock
with dexlock.Lock("job"):
    pass'
  [[ $output == *"$WARNING"* ]]
  command -v node >/dev/null || skip_missing "Node.js is not installed"
  run -0 machine unit 'strict private' node -e 'require(process.argv[1]).withLock("job", async () => {})' "$bindings/node"
  [[ $output == *"$WARNING"* ]]
}

@test "other private directories cause a warning as well" {
  run -0 machine unit /var/lib dex-lock run job -- true
  [[ $output == *"the locks are stored in /var/lib, of which"* ]]
  run -0 machine unit private env DEXLOCK_STATE=/var/tmp/state dex-lock run job -- true
  [[ $output == *"$WARNING"*"set DEXLOCK_STATE"* ]]
  run -0 machine unit private env DEXLOCK_SERVERS=dir:/var/tmp/locks dex-lock run job -- true
  [[ $output == *"$WARNING"*"move dir:/var/tmp/locks"* ]]
}

@test "a service warns if the user's other jobs keep their locks in the /var/tmp that it cannot see" {
  machine unit strict dex-lock run job -- true
  machine dex-lock run job -- true
  run -0 machine unit private dex-lock run job -- true
  [[ $output == *"warning: this user's other jobs store their locks in /var/tmp"*"set DEXLOCK_STATE"* ]]
  rm -r tmp/dex-lock-0
  machine dex-lock run job -- true
  run -0 machine unit private dex-lock run job -- true
  [ -z "$output" ]
}

@test "two hardened units with separate locks warn, although no job has run outside them" {
  run -0 machine unit strict dex-lock run job -- true
  [ -z "$output" ]
  run -0 machine unit private dex-lock run job -- true
  [[ $output == *"warning: this user's other jobs store their locks in /var/tmp"* ]]
  rm shm/* # This is what a reboot does.
  run -0 machine unit strict dex-lock run job -- true
  [[ $output == *"this user also has locks in /var/lib/dex-lock/"*"set DEXLOCK_STATE"* ]]
}

@test "DEXLOCK_LOCAL, shared locks and a container cause no warning" {
  run -0 machine unit 'strict private' env DEXLOCK_LOCAL=1 sh -c 'dex-lock run job -- true && dex-lock doctor --clock-time 0'
  [[ $output != *private* ]]
  run -0 machine unit 'strict private' env DEXLOCK_SERVERS="dir:$PLACE/store" dex-lock run job -- true
  [[ $output != *private* ]]
  run -0 machine unit private dex-lock run job -- true
  [ -z "$output" ]
  run -0 machine sh -ec 'exec unshare --pid --fork --mount-proc sh -ec "
    mount -t tmpfs -o ro tmpfs /var/lib; mount -t tmpfs tmpfs /var/tmp; dex-lock run job -- true"'
  [ -z "$output" ]
}
