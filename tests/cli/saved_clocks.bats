# A saved clock reading counts only on the clock that it was taken from. Time namespaces stand for other boots here.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
  unshare --mount --time --fork true 2>/dev/null || skip "no time namespaces can be made here"
  three_sockets
}

teardown() {
  place_teardown
}

# ahead SECONDS COMMAND...: runs the command in a new time namespace. The kernel often gives that namespace the number of
# the previous one, and the edit makes the saved files look as if it had.
ahead() {
  # shellcheck disable=SC2016
  unshare --time --fork --boottime "$1" --monotonic "$1" sh -ec '
    for file in "$DEXLOCK_STATE"/state/seen/* "$DEXLOCK_STATE"/state/owners/*/*; do
      [ -f "$file" ] || continue
      touch -r "$file" date
      sed -i "1s/time:[^ ]*/$(readlink /proc/self/ns/time)/" "$file"
      touch -r date "$file"
    done
    exec "$@"' sh "${@:2}"
}

WITHOUT_BOOT_ID=(unshare --mount sh -ec 'mount --bind /dev/null /proc/sys/kernel/random/boot_id; exec "$@"' sh)

hold_elsewhere() {
  DEXLOCK_STATE=$PLACE/elsewhere eventually get-lock --owner holder job "$1" 0
}

@test "remaining gives the same time in every time namespace" {
  for offsets in '0 100000' '100000 0' '100000 200000' '100000 100000'; do
    run -0 unshare --time --fork --boottime "${offsets% *}" dex-lock run --timeout 1000 job -- \
      unshare --time --fork --boottime "${offsets#* }" dex-lock remaining
    ((${output%.*} > 500 && ${output%.*} < 1000))
  done
  run -0 dex-lock run --timeout 1000 job -- unshare --time --fork --boottime 100000 dex-lock remaining --need 500
}

@test "a later time namespace does not take a held lock" {
  hold_elsewhere 3600
  run -1 ahead 100 get-lock --owner rival job 3600
  run -1 ahead 100000 get-lock --owner rival job 3600
}

@test "without a boot ID, a machine with more uptime does not take a held lock" {
  hold_elsewhere 3600
  run -124 ahead 100 "${WITHOUT_BOOT_ID[@]}" dex-lock run --try job -- true
  run -124 ahead 100000 "${WITHOUT_BOOT_ID[@]}" dex-lock run --try job -- true
}

@test "without a boot ID, single tries still take over from a dead holder" {
  hold_elsewhere 2
  eventually "${WITHOUT_BOOT_ID[@]}" dex-lock run --try job -- true
}

@test "a call in another time namespace does not mistake a running script for one that has exited" {
  write_script holder <<'END'
get-lock job 3600 0 60 || exit
unshare --time --fork --boottime 100 get-lock --owner rival job 3600 0 60 && exit 9
get-lock job 3600 0 60 || exit
END
  holder
}
