# A file system that fails and is mounted again loses its unsynced writes, although the machine has not rebooted.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

# The disk is mounted in a private namespace, because any namespace that had a copy would keep it mounted.
setup() {
  place_setup
  needs_linux "a way to identify a mount"
  mkdir disk
  truncate -s 64M image
  # The open descriptor keeps the loop device attached between two mounts.
  # shellcheck disable=SC2016
  beside ns unshare --mount sh -c 'mkfs.ext4 -q image && mount -o loop image disk &&
    exec 7<"$(findmnt -no SOURCE disk)" && findmnt -no SOURCE disk && exec sleep infinity'
  eventually mounted_or_ended
  runs ns || skip "only root can mount an image here"
  INSIDE=(nsenter "--mount=/proc/${PID[ns]}/ns/mnt")
}

teardown() {
  place_teardown
}

mounted_or_ended() {
  [ -s ns.out ] || ! runs ns
}

inside() {
  "${INSIDE[@]}" "$@"
}

# EXT4_IOC_SHUTDOWN stops all writes to the image, as an I/O error does.
fail_and_remount() {
  inside python3 -S -c 'import fcntl, os, struct, sys
fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587D, struct.pack("I", 2))' "$PLACE/disk"
  eventually inside umount "$PLACE/disk"
  inside mount "$(<ns.out)" "$PLACE/disk"
}

boot_id() {
  inside dex-lock status --json | python3 -S -c 'import json, sys; print(json.load(sys.stdin)["servers"][0]["boot"])'
}

start_server() {
  beside a "${INSIDE[@]}" "$FIXTURES/native" run "$PLACE/$1" --listen "unix:$PLACE/a.sock"
  eventually listens_or_ended a
  configured "unix:$PLACE/a.sock"
}

kill_server() {
  kill -KILL "${PID[a]}"
  status_of a >/dev/null
}

@test "a native server keeps its boot ID when it is killed, but not after a remount" {
  start_server disk/store
  get-lock --owner me job 600
  before=$(boot_id)
  kill_server
  start_server disk/store
  [ "$(boot_id)" = "$before" ]
  kill_server
  inside sync -f "$PLACE/disk"
  fail_and_remount
  start_server disk/store
  after=$(boot_id)
  [ "$after" != "$before" ]
  get-lock --owner me job 600
  run -1 get-lock --owner you job 600
}

@test "a directory has the same boot ID in another mount namespace, but not after a remount" {
  configured "dir:$PLACE/disk/store"
  inside get-lock --owner me job 600
  before=$(boot_id)
  inside unshare --mount get-lock --owner me job 600
  [ "$(boot_id)" = "$before" ]
  inside sync -f "$PLACE/disk"
  fail_and_remount
  after=$(boot_id)
  [ "$after" != "$before" ]
  inside get-lock --owner me job 600
}

@test "a state file that a remount has restored does not bring back a released lock" {
  start_server store
  export DEXLOCK_STATE=$PLACE/disk/state
  inside get-lock --owner me job
  inside sync -f "$PLACE/disk"
  inside release-lock --owner me job
  on_host other get-lock --owner you job 600
  kill_server
  fail_and_remount
  run ! inside get-lock --owner me job
}
