# Commands that move all locks work with more data than a connection can queue.

bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash
load ../../lib/json.bash
load ../../lib/sshd.bash
load ../../lib/members.bash

setup() {
  cluster_setup
  export DEXLOCK_KEEPER_IDLE=0
}

teardown() {
  sshd_teardown
  cluster_teardown
}

# moves_all COUNT BYTES NAME...: this many locks with values of this length move from one native server to the servers
moves_all() {
  local count=$1 bytes=$2
  shift 2
  seeded "$count" "$bytes"
  listed new "$@"
  PATIENCE=1000 run -0 --separate-stderr operator dex-lock reconfigure --yes --json --from "$(address seed)"
  [ "$(json 'd["locks"], d["troubles"]' <<<"$output")" = "($count, [])" ]
}

# keeps_all COUNT NAME...: a second change reads all of them back
keeps_all() {
  local count=$1
  shift
  listed new "$@"
  PATIENCE=1000 run -0 --separate-stderr operator dex-lock reconfigure --yes --json
  [ "$(json 'd["locks"], d["troubles"], d["frozen"]' <<<"$output")" = "($count, [], [])" ]
  echo "# $count locks: $(json 'd["pause_ms"]' <<<"$output") ms without locks" >&3
  operator dex-lock run "job-$((count - 1))" -- true
}

lists_all() {
  [ "$(PATIENCE=1000 operator dex-lock list | grep -c '^job-')" = "$1" ]
}

@test "SSH servers take more than 1 MB of records" {
  touch ssh
  sshd_setup 2
  moves_all 800 2000 s1
  keeps_all 800 s2
  [[ $(operator dex-lock value job-799) == 799xxx* ]]
}

@test "native servers take more than 8 MB of records" {
  up a b
  moves_all 5000 2000 a
  keeps_all 5000 b
  [[ $(operator dex-lock value job-4999) == 4999xxx* ]]
}

@test "migrate --all logs in a few times, not once for each lock" {
  touch ssh
  sshd_setup 1
  server_profile 1 <<<"echo >>'$PLACE/logins'"
  seeded 30 10
  listed new s1
  dex-lock migrate --all --to new
  (($(wc -l <logins) < 8))
  [ "$(operator dex-lock value job-29)" = 29xxxxxxxx ]
  [ "$(operator dex-lock list --json | json '[l["name"] for l in d["locks"] if l.get("closed")]')" = "[]" ]
}

# bats test_tags=long,plain
@test "migrate --all moves 10,000 locks with 20 MB of values" {
  up a b c
  seeded 10000 2000
  listed new a b c
  PATIENCE=1000 within 1000 dex-lock migrate --all --to new >moved
  [[ $(operator dex-lock value job-9999) == 9999xxx* ]]
  lists_all 10000
}

# bats test_tags=long,plain
@test "100,000 locks move on SSH servers" {
  touch ssh
  sshd_setup 4
  moves_all 100000 0 s1 s2 s3
  keeps_all 100000 s1 s2 s4
  [[ $stderr == *"copying: "*" of 100000 locks"* ]]
  lists_all 100000
}

# bats test_tags=long,plain
@test "1,000,000 locks move on native servers" {
  up a b c d
  moves_all 1000000 0 a b c
  keeps_all 1000000 a b d
  lists_all 1000000
}
