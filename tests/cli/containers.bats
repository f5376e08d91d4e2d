# Containers that share one directory as their lock server.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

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
  run -0 read_only DEXLOCK_SERVERS="dir:$PLACE/store" sh -c 'mount -o remount,ro /dev/shm && dex-lock run job -- ls -d /tmp/dex-lock-0'
  run -125 read_only DEXLOCK_LOCAL=1 dex-lock run job -- true
  [[ $output == *"cannot store local locks"*DEXLOCK_STATE* ]]
}

@test "--min-hold keeps its container alive, and stores the outcome" {
  beside a env DEXLOCK_STATE="$PLACE/container-a" unshare --pid --fork --kill-child --mount-proc \
    sh -c 'exec dex-lock run --min-hold 1000 nightly -- true 2>"$PLACE/said"'
  eventually grep -qs 'waiting .* for --min-hold' "$PLACE/said"
  run -124 in_container b dex-lock run --try nightly true
  kill -TERM "$(pgrep -P "${PID[a]}")"
  [ "$(status_of a)" -eq 0 ]
  dex-lock check nightly --succeeded-within 1h
}

@test "--min-hold also waits under an init or a shell that has nothing else to do" {
  local began
  began=$(now_ms)
  cp "$(command -v timeout)" "$PLACE/small-init"
  run -5 in_container a "$PLACE/small-init" 600 sh -c 'dex-lock run --min-hold 2 nightly -- sh -c "exit 5" 2>&1'
  [ "$(now_ms)" -ge $((began + 2000)) ]
  run -0 dex-lock show nightly
  [[ $output == *"status 5"* ]]
}

@test "--min-hold does not delay a container that is being stopped" {
  run -143 in_container a dex-lock run --min-hold 1000 nightly -- sh -c 'kill 1; exec sleep 1000'
  dex-lock run --try nightly true
}

@test "--min-hold lets the script of a container continue, with a warning" {
  run -124 in_container a sh -c 'dex-lock run --min-hold 1000 nightly true; dex-lock run --try nightly true'
  [[ $output == *"warning: --min-hold ends early"* ]]
}
