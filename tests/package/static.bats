# dex-lock as one file that needs no library.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/missing.bash

setup_file() {
  [ -n "${DEXLOCK_LONG-}" ] || return 0
  BUILT=${DEXLOCK_STATIC_BUILD-}
  if [ -z "$BUILT" ] && command -v micromamba zig >/dev/null; then
    BUILT=$("$BATS_TEST_DIRNAME/../../packaging/cross-build" "$(uname -m)-linux-musl") || {
      grep -A 3 'error' <<<"$BUILT"
      return 1
    }
    BUILT=${BUILT##*$'\n'}
    [ -x "$BUILT" ]
  fi
  export BUILT=${BUILT%/bin/dex-lock}
}

setup() {
  place_setup
  [ -n "${DEXLOCK_LONG-}" ] || skip "builds everything once more; DEXLOCK_LONG=1 runs it"
  [ -n "$BUILT" ] || skip_missing "packaging/cross-build needs micromamba or zig" "put one of them on PATH"
}

teardown() {
  place_teardown
}

@test "the binary asks for no library and runs a command under a lock, alone in a root directory" {
  run -1 ldd "$BUILT/bin/dex-lock"
  [[ $output == *"not a dynamic executable"* ]]
  # shellcheck disable=SC2016  # for the command
  run -0 "$BUILT/bin/dex-lock" run nightly -- sh -c 'echo "token $DEXLOCK_TOKEN"'
  [ "$output" = "token 1" ]
  [ "$(id -u)" -eq 0 ] || skip "the rest needs root"
  mkdir "$PLACE/root" "$PLACE/root/dev" "$PLACE/root/proc" "$PLACE/root/state"
  cp "$BUILT/bin/dex-lock" "$PLACE/root"
  run -0 unshare --mount sh -ec 'mount --bind /dev "$0/dev"; mount --bind /proc "$0/proc"
    exec env -i PATH="$PATH" DEXLOCK_STATE=/state DEXLOCK_LOCAL=1 \
      chroot "$0" /dex-lock run nightly /dex-lock --version' "$PLACE/root"
  [[ $output == "dex-lock "* ]]
}

@test "it finds hosts by /etc/hosts and users by /etc/passwd" {
  echo 'tcp://localhost:1' >"$PLACE/lock_servers"
  export DEXLOCK_CONF=$PLACE
  run -1 "$BUILT/bin/dex-lock" init-lock --verbose
  [[ $output == *[Rr]"efused"* ]]
}

@test "it runs for a user who is not in /etc/passwd" {
  [ "$(id -u)" -eq 0 ] || skip "needs root"
  mkdir -m 777 shared
  cp "$BUILT/bin/dex-lock" shared
  # That user cannot reach the test's directory, so it is mounted over /mnt.
  run -0 unshare --mount sh -ec 'mount --bind shared /mnt; cd /mnt; export DEXLOCK_LOCAL=1
    HOME=/mnt DEXLOCK_STATE=/mnt/state exec setpriv --reuid 61234 --regid 61234 --clear-groups ./dex-lock run x -- true'
}

# The first program that opens a store creates LMDB's mutexes, and keeps them in use while it runs.
share_store() {
  local first=$1 second=$2 victim survivor round=0
  beside holder "$first" run held -- sh -c 'touch holding; exec sleep 600'
  eventually test -e holding
  run -124 within 60 "$second" run --try held -- true
  for victim in "$first" "$second"; do
    for survivor in "$first" "$second"; do
      round=$((round + 1))
      run -137 within 60 strace -f -o /dev/null -P "$DEXLOCK_STATE/store/records/data.mdb" \
        -e inject=fdatasync:signal=KILL "$victim" run "killed$round" -- true
      [ "$(writer_mutex)" = 40000000 ]
      run -0 within 60 "$survivor" run "next$round" -- true
      [ "$(writer_mutex)" = 00000000 ]
    done
  done
  runs holder
}

# Prints the state of the mutex. 40000000 means that its owner has died.
writer_mutex() {
  local offset=64
  [ "$(uname -m)" != aarch64 ] || offset=128
  od -A n -t x4 -j "$offset" -N 4 "$DEXLOCK_STATE/store/records/lock.mdb" | tr -d ' '
}

@test "it shares a store that a glibc program opened first, even if a writer is killed" {
  share_store "$DEXLOCK_BIN/dex-lock" "$BUILT/bin/dex-lock"
}

@test "a glibc program shares a store that it opened first, even if a writer is killed" {
  share_store "$BUILT/bin/dex-lock" "$DEXLOCK_BIN/dex-lock"
}

has_waiter() {
  [[ $(writer_mutex) == 8* ]] || grep -q nanosleep waiter.calls
}

# dex-lock's own write lock normally keeps writers apart. LMDB's mutex must do so if that file is replaced.
@test "both kinds of program wait for each other's mutex" {
  local pair holder waiter owner round=0 static=$BUILT/bin/dex-lock glibc=$DEXLOCK_BIN/dex-lock
  "$static" run first -- true
  for pair in "$static:$glibc" "$glibc:$static" "$static:$static"; do
    holder=${pair%:*} waiter=${pair#*:} round=$((round + 1))
    : >holder.calls
    : >waiter.calls
    beside holder strace -f -o holder.calls -P "$DEXLOCK_STATE/store/records/data.mdb" \
      -e inject=fdatasync:signal=STOP:when=1 "$holder" get-lock --owner a "a$round"
    eventually grep -q 'stopped by SIGSTOP' holder.calls
    owner=$(writer_mutex)
    cp "$DEXLOCK_STATE/store/turn" turn
    mv turn "$DEXLOCK_STATE/store/turn"
    beside waiter strace -f -o waiter.calls -e trace=nanosleep "$waiter" get-lock --owner b "b$round"
    eventually has_waiter
    [[ $(writer_mutex) == ?"${owner#?}" ]]
    kill -CONT -- "-${PID[holder]}"
    [ "$(status_of waiter)" -eq 0 ]
    kill -KILL -- "-${PID[holder]}" || true # Its next thread may have been stopped as well.
    status_of holder
  done
}
