# In the direct mode, a failed claim can leave a higher token than the holder's on one server.
bats_require_minimum_version 1.5.0
load ../../lib/place.bash

setup() {
  place_setup
  CLIENT=$BATS_TEST_DIRNAME/../../../bindings/sh/bin
  export LOCAL_SERVERS=$PLACE DEXLOCK_SSH=$BATS_TEST_DIRNAME/../../lib/local-server
  mkdir s1 s2 s3
  configured s1 s2 s3
  echo none >conf/gateways
  echo -l locks >conf/sshopt
  on a init-lock
  eventually renews_on s1 s2 s3
}

teardown() {
  place_teardown
}

# on HOST COMMAND ARGUMENT...
on() {
  DEXLOCK_OWNER=$1 on_host "$1" "$CLIENT/$2" "${@:3}" 3>&- 4>&-
}

renews() {
  [ "$(on a get-lock --print-token x 600 0 20)" = 1 ]
}

# has_token SERVER TOKEN
has_token() {
  local pointer
  pointer=$(echo "$1"/.dex-lock/*.e1/x/p.*) && pointer=${pointer##*/p.} && pointer=${pointer#*.}
  grep -qs "^lock $2:" "$1"/.dex-lock/*.e1/x/c."${pointer%.*}"
}

renews_on() {
  local server
  renews || return
  for server; do has_token "$server" 1 || return; done
}

# put SERVER VALUE writes as a contender would. Real races rarely have this result.
put() {
  local lock content=1000-abcdefabcdefabcdefabcdef
  lock=$(echo "$1"/.dex-lock/*.e1/x)
  echo "lock $2 end" >"$lock/c.$content"
  mv "$lock"/p.* "$lock/p.1000.$content.0"
}

has_seen() { # TOKEN
  renews && grep -rqs --include 'view.*' " $1:" host-a
}

@test "the holder rejoins a server after a failed claim, keeps its token, and survives the loss of another server" {
  eventually put s3 2:-:0:-:-
  eventually renews_on s3
  touch s1/down
  renews
  run -1 on b get-lock x 600 0 20
  on a release-lock x
  [ "$(on b get-lock --print-token x 600 0 20)" -gt 1 ]
}

@test "the holder rejoins a server once the claim of a dead contender has expired" {
  eventually put s3 2:abcdefabcdefabcde1000000:1:b:-
  eventually renews_on s3
}

@test "the holder leaves a claim that could still be granted" {
  eventually put s3 2:abcdefabcdefabcde1000000:600:b:-
  eventually has_seen 2
  for _ in 1 2 3; do renews; done
  has_token s3 2
}

@test "the holder does not rejoin after another client has held and released the lock" {
  eventually put s2 2:-:0:b:-
  eventually put s3 2:-:0:b:-
  # Without s2, this looks exactly like a failed claim on s3.
  touch s2/down
  : >s3/logins
  beside a env DEXLOCK_STATE="$PLACE/host-a" "$CLIENT/get-lock" --owner a x 600 0 20
  eventually awk 'END { exit NR < 4 }' s3/logins
  rm s2/down
  [ "$(status_of a)" = 1 ]
  grep -q 'another client has taken the lock over' a.err
  has_token s2 2
  has_token s3 2
}
