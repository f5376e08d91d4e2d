# dex-lock prune on each type of store. A host with a new name has no saved state, so only the servers can keep its
# tokens increasing.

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

group_of() {
  listed conf "$@"
  export DEXLOCK_CONF=$PLACE/conf
  init-lock
}

# token_of NAME: acquires the lock on a new host, and prints the token
token_of() {
  on_host "$RANDOM$RANDOM" dex-lock run "$1" -- printenv DEXLOCK_TOKEN
}

names() {
  dex-lock list --patience 120 | awk 'NR > 1 { print $1 }' | xargs
}

removes_only_unused_locks() {
  dex-lock run old -- true
  dex-lock run old -- true
  dex-lock run valued -- dex-lock value valued --set 7
  dex-lock run --once monday finished -- true
  dex-lock freeze frozen
  get-lock --owner me held 600

  run -0 dex-lock prune --yes
  [[ $output == *"1 held or awaited, 3 with a value"*"1 used in the last 7 d"*"counts as held"*"removed 0 locks" ]]
  run -0 dex-lock prune --idle 0 --dry-run
  [[ $output == "to remove: 1 lock (old)"* ]]
  run -64 dex-lock prune --idle 0 </dev/null
  [[ $output == *"pass --yes"* ]]
  [ "$(names)" = 'finished frozen held old valued' ]

  run -0 dex-lock prune --idle 0 --yes
  [[ $output == *"removed 1 lock" ]]
  [ "$(names)" = 'finished frozen held valued' ]
  [ "$(token_of old)" -eq 3 ]
  dex-lock run old -- true # This host remembers token 2.
  [ "$(dex-lock value valued)" = 7 ]
  run -1 get-lock --owner other held
  get-lock --owner me held 600
  release-lock --owner me held
}

keeps_tokens_through_reconfigure() {
  listed new "$@"
  operator dex-lock reconfigure --yes
  [ -z "$(find "$BATS_TEST_TMPDIR" -name 'sealed*' -o -name records.old -o -name dropped)" ]
  [ "$(token_of fresh)" -eq 1099511627777 ] # This host has the old list.
  run -0 operator dex-lock prune --idle 0 --yes
  [[ $output == *"removed 3 locks" ]]
  [ "$(token_of fresh)" -gt 1099511627777 ]
}

@test "native servers remove unused locks, and need every member" {
  up a b c
  group_of a b c
  removes_only_unused_locks
  lost c
  run -1 dex-lock prune --idle 0 --yes
  [[ $output == *"needs every lock server"*c.sock* ]]
  dex-lock run missed -- true
  up c
  run -0 dex-lock prune --idle 0 --yes
  [[ $output == *"removed 3 locks" ]]
  lost a
  [ "$(token_of old)" -eq 5 ]
}

@test "directories remove unused locks, and reconfigure leaves no copies" {
  group_of d1 d2 d3
  removes_only_unused_locks
  keeps_tokens_through_reconfigure d1 d2 d4
}

@test "the plan names the outcomes that it removes, and patterns leave other jobs alone" {
  group_of d1
  for name in files/{a..e} files/deep/f monthly ab; do dex-lock run "$name" -- true; done
  run -1 dex-lock run failing -- false
  dex-lock run --once today kept -- true
  run -0 dex-lock prune --dry-run
  [[ $output != *outcomes* ]]
  run -0 dex-lock prune --idle 0 --dry-run
  [[ $output == *"dex-lock check"*"failing (last success: never)"*"files/* (6 locks)"*"monthly (last success: 2"* ]]
  [[ $output != *"kept ("* ]]
  run -64 dex-lock prune --idle 30 days 'files/*' --yes
  [[ $output == *"needs quotes"* ]]
  run -64 dex-lock prune '' --idle 0 --yes
  for pattern in '[]' '{}' '[ab]' files; do
    run -0 dex-lock prune "$pattern" --idle 0 --yes
    [[ $output == *"no lock matches \"$pattern\""*"removed 0 locks" ]]
  done
  run -0 dex-lock prune 'files/*' --idle 0 '[a-c][a-c]' files/a kept --yes
  [[ $output == *"2 with other names"*"removed 7 locks" && $output != *monthly* && $output != *"no lock matches"* ]]
  [ "$(names)" = 'failing kept monthly' ]
  dex-lock check monthly --succeeded-within 31d
  [ "$(token_of files/a)" -eq 2 ]
  [ "$(token_of monthly)" -eq 2 ]
}

@test "the local store removes unused locks, and is not created by prune" {
  local_locks
  run -0 dex-lock prune --idle 90d --yes
  [ ! -e "$DEXLOCK_STATE/store" ]
  dex-lock run old -- true
  dex-lock prune --idle 0 --yes
  [ -z "$(names)" ]
  [ "$(dex-lock run other -- printenv DEXLOCK_TOKEN)" -eq 2 ]
}

# bats test_tags=long
@test "SSH servers remove unused locks, and reconfigure leaves no copies" {
  sshd_setup 4
  touch ssh
  group_of s1 s2 s3
  removes_only_unused_locks
  keeps_tokens_through_reconfigure s1 s2 s4
  dex-lock prune --idle 0 --yes
  [ -z "$(find "$SSHD_DIR"/[124] -name '*fresh' -o -name '*old')" ]
  lock-server-init "$(server_home 1)/locks"
}

@test "the old copies survive --from-minority, and prune deletes them only on request" {
  group_of d1 d2 d3
  group=$(dex-lock status --json | json 'd["group"]')
  lost d2
  lost d3
  listed new d1
  operator dex-lock reconfigure --yes --from-minority "$group" --longest-timeout 1s
  [ -d d1/sealed ]
  run -0 operator dex-lock prune --yes
  [[ $output == *"to keep:   the old copies"*"on 1 server"*--old-copies* ]]
  run -64 operator dex-lock prune --old-copies </dev/null
  [[ $output == *"to remove: the old copies"*"pass --yes"* ]]
  [ -d d1/sealed ]
  operator dex-lock prune --old-copies --yes
  [ ! -e d1/sealed ]
}

migrates_above_the_floor() {
  dex-lock run old -- true
  dex-lock run kept -- dex-lock value kept --set 7
  dex-lock prune --idle 0 --yes
  listed new d5
  operator init-lock
  dex-lock migrate --all --to new
  [ "$(DEXLOCK_CONF=$PLACE/new token_of old)" -gt 1 ]
  run ! on_host late dex-lock run --try old -- true
  [[ $output == *migrating* ]]
}

@test "migrate --all keeps the tokens of pruned locks increasing" {
  group_of d1
  migrates_above_the_floor
}

# bats test_tags=long
@test "migrate --all skips the directories that a killed prune has left" {
  sshd_setup 1
  touch ssh
  group_of s1
  dex-lock run first -- true
  dex-lock prune --idle 0 --yes
  # A killed prune leaves such directories.
  local epoch=("$(server_home 1)"/locks/*.e1)
  mkdir "${epoch[0]}"/{renamed,emptied}
  touch "${epoch[0]}"/{m.renamed,renamed/x.0.0-w.0}
  lock-server-init "$(server_home 1)/locks"
  dex-lock run old -- true
  listed new d5
  operator init-lock
  dex-lock migrate --all --to new
  [ "$(DEXLOCK_CONF=$PLACE/new token_of first)" -gt 1 ]
}

# bats test_tags=long
@test "migrate --all from a pruned SSH server keeps tokens increasing" {
  sshd_setup 1
  touch ssh
  group_of s1
  migrates_above_the_floor
}

waiters_on_each_server() {
  [ "$(dex-lock show --json job | json '[len(s["lock"]["waiters"]) for s in d["servers"]]')" = "$1" ]
}

@test "a waiter that only a minority still lists does not keep a lock" {
  group_of d1 d2 d3
  get-lock --owner me job 600
  on_host other beside waiter dex-lock run --timeout 600 job -- true
  eventually waiters_on_each_server '[1, 1, 1]'
  freeze_store "$PLACE/d1"
  kill -TERM "${PID[waiter]}"
  status_of waiter
  thaw_store
  release-lock --owner me job
  waiters_on_each_server '[1, 0, 0]'

  run -0 dex-lock prune --idle 0 --yes
  [[ $output == *"removed 1 lock" ]]
  [ -z "$(names)" ]
  [ "$(token_of job)" -gt 1 ]
}

@test "a server returns the disk space of pruned locks, and keeps its holder" {
  seeded 3000
  export DEXLOCK_CONF=$PLACE/conf
  get-lock --owner me held 600
  run -0 dex-lock prune --idle 0 --yes
  [[ $output == *"removed 3000 locks" ]]
  lost seed
  lock-server-init store-seed
  [ "$(tr -d '\0' <store-seed/records/data.mdb | wc -c)" -lt 20000 ] # The rest is reserved space.
  up seed
  [ "$(names)" = held ]
  run -1 get-lock --owner other held
  [ "$(token_of job-7)" -eq 2 ]
}

contend_while_pruning() {
  local who
  for who in 1 2 3; do
    beside "user$who" sh -c 'for n in $(seq 25); do
      DEXLOCK_STATE=$PWD/host-$0-$n dex-lock run job -- sh -c "echo start \$DEXLOCK_TOKEN; echo stop \$DEXLOCK_TOKEN" \
        >>journal || exit; sleep 0.$0; done' "$who"
    beside "prune$who" sh -c 'until [ -e enough ]; do timeout -s KILL $0 dex-lock prune --idle 0 --yes; done' \
      "$((who * who * who * 3))e-1"
  done
  [ "$(status_of user1)$(status_of user2)$(status_of user3)" = 000 ]
  touch enough
  for who in 1 2 3; do status_of "prune$who"; done
  judge journal
  dex-lock prune --idle 0 --yes
  [ -z "$(names)" ]
}

# bats test_tags=long
@test "tokens increase on directories while prunes overlap and are killed" {
  group_of d1 d2 d3
  contend_while_pruning
}

# bats test_tags=long
@test "tokens increase on SSH servers while prunes overlap and are killed" {
  sshd_setup 3
  touch ssh
  group_of s1 s2 s3
  contend_while_pruning
}

# Version 0.2.0 ignores the token floor. It reads the format when it opens a store. After that, it compares the
# incarnation of a directory before each change, and creates the locks of an SSH server in tmp.
@test "a pruned store locks out programs that ignore the floor" {
  local incarnation store
  sshd_setup 1
  touch ssh
  up a
  for server in d1 s1 a; do
    DEXLOCK_STATE=$PLACE/host-$server
    group_of "$server"
    dex-lock run old -- true
    [ "$server" != d1 ] || incarnation=$(<d1/incarnation)
    dex-lock prune --idle 0 --yes
  done
  [ "$(<d1/format)" = 'dex-lock lmdb 4' ]
  [ "$(<d1/incarnation)" = "$incarnation+" ]
  store=$(server_home 1)/locks
  [ "$(<"$store/format")" = 'dex-lock files 3' ]
  [ -L "$store/tmp" ]
  [ ! -e "$store/tmp" ]

  # Its migrate closes a server with this request, and would repeat tokens on the new servers.
  run -0 python3 -c '
import re, socket
server = socket.socket(socket.AF_UNIX)
server.connect("a.sock")
replies = server.makefile("r")
where = re.search(r" active=(\S+)", replies.readline())[1]
server.sendall(f"1 close {where} elsewhere\n".encode())
print(replies.readline())'
  [[ $output == *pruned*upgrade*dex-lock* ]]
}
