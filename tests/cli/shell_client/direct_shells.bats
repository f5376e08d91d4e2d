# The direct mode under each shell, which runs both the client and the server's side. See local-server for the server.
bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash
load ../../lib/missing.bash
load shells.bash

EVERY_CHARACTER=$(printf %s {a..z} {A..Z} {0..9} ._:@/+-)

setup() {
  place_setup
  CLIENT=$BATS_TEST_DIRNAME/../../../bindings/sh/bin
  WRAPPER=()
  mkdir s1
  configured s1
  echo none >conf/gateways
  echo -l locks >conf/sshopt
  cat >bin/server <<END
#!/bin/bash
exec "$BATS_TEST_DIRNAME/../../lib/local-server" "\${@//\/bin\/sh/\$TESTED_SHELL}"
END
  chmod +x bin/server
  export LOCAL_SERVERS=$PLACE DEXLOCK_SSH=$PLACE/bin/server TESTED_SHELL=sh
}

teardown() {
  cluster_teardown
}

needs_shells() {
  local shell
  for shell; do command -v "${shell%% *}" >/dev/null || skip_missing "$shell is not installed"; done
}

call() { # HOST OWNER COMMAND ARGUMENT...
  # shellcheck disable=SC2086  # A shell may have arguments.
  DEXLOCK_OWNER=$2 on_host "$1" within "$PATIENCE" "${WRAPPER[@]}" $TESTED_SHELL "$CLIENT/$3" "${@:4}" 3>&- 4>&-
}

get() { # HOST OWNER NAME
  call "$1" "$2" get-lock --print-token -- "$3" 600 0 20
}

repeat() { # COUNT CHARACTER
  printf "%$1s" '' | tr ' ' "$2"
}

# Each name's token counts the shells. It would differ if two names shared a lock, or if a shell chose another lock.
check_names() { # NAME...
  local name token=0
  needs_shells "${SHELLS[@]}"
  for TESTED_SHELL in "${SHELLS[@]}"; do
    token=$((token + 1))
    for name; do
      echo "$TESTED_SHELL: $name"
      for _ in acquire renew; do
        run -0 get a a "$name"
        [ "$output" = "$token" ]
      done
      run -0 call a a release-lock -- "$name" 600
      [ -z "$output" ]
    done
  done
}

@test "a name with every valid character is the same lock under every shell" {
  check_names "$EVERY_CHARACTER"
}

# bats test_tags=long
@test "names that resemble each other, paths, options or numbers are separate locks" {
  check_names db.backup Db.backup db/backup . .. / ../x - -- -n + : @ _ 0 08
}

# A character other than a-z, 0-9, _ and - takes three of the 200 bytes that a name has on the servers.
# bats test_tags=long
@test "the longest names work, and longer or invalid ones are refused" {
  local name
  check_names "$(repeat 200 a)" "$(repeat 66 /)aa"
  for TESTED_SHELL in "${SHELLS[@]}"; do
    for name in "$(repeat 201 a)" "$(repeat 67 A)" '' 'a b' a,b a%2e '*' é; do
      echo "$TESTED_SHELL: $name"
      run -64 get a a "$name"
      [[ $output == *'lock name'* ]]
    done
  done
}

hold_briefly() { # NAME
  now_ms >"$1.began"
  call "$1.a" dead get-lock "$1" 20 5 4
}

# If the waiter gets the lock, NAME.waited has the milliseconds since the first grant.
try_takeover() { # HOST
  local name=${TESTED_SHELL%% *}
  [ ! -e "$name.waited" ] || return 0
  get "$name.$1" waiter "$name" && echo $(($(now_ms) - $(<"$name.began"))) >"$name.waited"
}

have_all_taken_over() { # HOST
  local missing=0
  for TESTED_SHELL in "${SHELLS[@]}"; do try_takeover "$1" || missing=1; done
  return "$missing"
}

# Each shell has its own lock and hosts. The leases overlap, but only one call runs at a time.
check_takeovers() { # HOST
  needs_shells "${SHELLS[@]}"
  for TESTED_SHELL in "${SHELLS[@]}"; do
    eventually hold_briefly "${TESTED_SHELL%% *}"
    try_takeover "$1" || try_takeover "$1" || true
  done
  eventually have_all_taken_over "$1"
  grep . ./*.waited
  for TESTED_SHELL in "${SHELLS[@]}"; do
    name=${TESTED_SHELL%% *}
    [ "$(<"$name.waited")" -ge 25000 ]
    run -1 call "$name.a" dead get-lock "$name" 20 5 4
    [[ $output == *'lost: '* ]]
  done
}

hide_uptime() {
  unshare --mount true || skip "the test needs a mount namespace"
  WRAPPER=(unshare --mount sh -c 'mount --bind /dev/null /proc/uptime && exec "$@"' sh)
}

# bats test_tags=long
@test "another host takes over after both timeouts" {
  check_takeovers b
}

# bats test_tags=long
@test "without /proc/uptime, another host takes over after both timeouts" {
  hide_uptime
  check_takeovers b
}

# bats test_tags=long
@test "without /proc/uptime, the dead holder's host takes over after both timeouts" {
  hide_uptime
  check_takeovers a
}

has_no_login() { # SERVER
  ! grep -qszFx "HOME=$PLACE/$1" /proc/[0-9]*/environ
}

# bats test_tags=long
@test "a login that hangs outlives its call, but is ended later" {
  needs_shells "${SHELLS[@]}"
  mkdir s2 s3
  configured s1 s2 s3
  call a a init-lock
  touch s3/hang
  for TESTED_SHELL in "${SHELLS[@]}"; do get "${TESTED_SHELL%% *}" a "${TESTED_SHELL%% *}"; done
  not has_no_login s3
  eventually has_no_login s3
}
