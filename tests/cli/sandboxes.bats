# The mounts with which systemd hides or protects a home directory. tests/machines has the real settings.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
  unshare --pid --fork --mount-proc true 2>/dev/null || skip "no namespaces can be made here"
  chmod 755 "$PLACE"
  mkdir -p homes etc tmp shm shared program/bin
  chmod 1777 tmp shm shared
  install -d -o 54321 homes/app
  cp "$DEXLOCK_BIN/dex-lock" program/bin/
}

teardown() {
  place_teardown
}

# as_app MOUNT WORDS...: runs dex-lock as another user, after the command MOUNT. It sees $PLACE as /mnt, and $PLACE/etc as /etc.
as_app() {
  unshare --pid --fork --mount-proc sh -ec 'mount --bind . /mnt; cd /mnt; mount --bind etc /etc; mount --bind tmp /var/tmp
    mount --bind shm /dev/shm; "$@"; exit' machine unshare --mount sh -ec 'eval "$1"; shift; exec "$@"' service "$1" \
    setpriv --reuid 54321 --regid 54321 --clear-groups env -i HOME=/mnt/homes/app INVOCATION_ID=1 PATH=/usr/bin:/bin \
    DEXLOCK_LOCAL="${DEXLOCK_LOCAL-}" program/bin/dex-lock "${@:2}"
}

READ_ONLY='mount --bind -o ro homes homes'
INACCESSIBLE='mount -t tmpfs -o mode=000 none homes'
EMPTY='mount -t tmpfs -o ro,mode=755 none homes'

@test "a service that cannot see or write its home uses the servers in /etc/dex-lock" {
  mkdir etc/dex-lock
  echo "dir:/mnt/shared/store" >etc/dex-lock/lock_servers
  local token=0 mount
  for mount in true "$READ_ONLY" true "$INACCESSIBLE; mount -o remount,bind,ro /var/tmp" "$INACCESSIBLE" "$EMPTY"; do
    run -0 as_app "$mount" run job -- printenv DEXLOCK_TOKEN
    [ "$output" = $((++token)) ]
  done
}

@test "without servers, such a service names a setting, and never takes a separate lock silently" {
  local mount
  for mount in "$INACCESSIBLE" "$EMPTY"; do
    run -125 as_app "$mount" run job -- true
    [[ $output == *"cannot see /mnt/homes/app/.config/dex-lock (ProtectHome=)"*"ProtectHome=read-only"* ]]
  done
  local_locks
  as_app true run job -- true
  run -125 as_app "$READ_ONLY" run job -- true
  [[ $output == *"add ReadWritePaths=/mnt/homes/app/.local/state/dex-lock to the unit"* ]]
  run -0 as_app true run job -- printenv DEXLOCK_TOKEN
  [ "$output" = 2 ]
  for mount in "$INACCESSIBLE" "$EMPTY"; do
    run -125 as_app "$mount" run job -- true
    [[ $output == *"cannot store local locks"*"set DEXLOCK_STATE"* ]]
  done
  [ -z "$(find tmp shm -name store)" ]
}

@test "a local store that is already in /var/tmp still opens" {
  local mount
  local_locks
  as_app true run job -- true
  mv homes/app/.local/state/dex-lock/* tmp/dex-lock-54321/
  for mount in "$EMPTY" true; do
    as_app "$mount" run job -- true
  done
  run -0 as_app true run job -- printenv DEXLOCK_TOKEN
  [ "$output" = 4 ]
}
