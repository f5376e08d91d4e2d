# Containers that share one directory as their lock server.

bats_require_minimum_version 1.5.0
load place.bash

setup() {
  place_setup
  unshare --pid --fork --mount-proc true 2>/dev/null || skip "containers need root"
  one_store
}

teardown() {
  place_teardown
}

# Its command is process 1 there, as in most containers.
in_container() {
  local name=$1
  shift
  DEXLOCK_STATE=$PLACE/container-$name unshare --pid --fork --kill-child --mount-proc "$@"
}

@test "processes with the same pid use one store" {
  in_container a dex-lock run first true
  beside a env DEXLOCK_STATE="$PLACE/container-a" unshare --pid --fork --kill-child --mount-proc \
    dex-lock run nightly sh -c 'echo "$DEXLOCK_TOKEN" >"$PLACE/token"; exec sleep 1000'
  eventually test -s "$PLACE/token"
  run -0 in_container b dex-lock run --wait 60 other sh -c 'echo "token $DEXLOCK_TOKEN"'
  [ "$output" = "token 1" ]
  run -124 in_container b dex-lock run --try nightly true
  run -0 in_container b dex-lock list
  [[ $output == *nightly*held* ]]
  run -0 in_container b lock-server-init "$PLACE/store"
}

@test "a container with a read-only root can use lock servers, but not local locks" {
  read_only() {
    env -u DEXLOCK_STATE -u DEXLOCK_CONF -u DEXLOCK_SERVERS unshare --mount sh -c '
      mount -t tmpfs -o ro none /var/lib && mount -t tmpfs -o ro none /var/tmp &&
        mount -t tmpfs none /dev/shm && exec env "$@"' sh "$@"
  }
  run -0 read_only DEXLOCK_SERVERS="dir:$PLACE/store" dex-lock run job -- printenv DEXLOCK_TOKEN
  [ "$output" = 1 ]
  run -125 read_only DEXLOCK_LOCAL=1 dex-lock run job -- true
  [[ $output == *"cannot store local locks"*DEXLOCK_STATE* ]]
}
