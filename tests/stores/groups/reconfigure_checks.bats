# dex-lock reconfigure finds the right group, and refuses a change that cannot work before it seals anything.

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

# in_use_by_default NAME...: these servers are in this user's own configuration, and the lock job is held on them
in_use_by_default() {
  unset DEXLOCK_CONF
  listed home/.config/dex-lock "$@"
  get-lock --owner me job 600
}

@test "all-new servers get the locks of the servers in use, not those of an earlier local demo" {
  up a b c d e f
  env -u DEXLOCK_CONF DEXLOCK_LOCAL=1 dex-lock run demo -- true
  in_use_by_default a b c
  listed new d e f
  run -0 operator dex-lock reconfigure --yes
  [[ $output == *"the servers that this host uses: $(addresses a b c)"* ]]
  run -1 on_host other operator get-lock job 600
}

@test "a host that has used two groups has to name the one to move" {
  up a b c d e
  in_use_by_default a b c
  listed staging d
  DEXLOCK_CONF=$PLACE/staging dex-lock run other -- true
  listed new e
  run -78 operator dex-lock reconfigure --yes
  [[ $output == *"cannot determine which locks to move"*--from* ]]
  operator dex-lock reconfigure --yes --from "$(addresses a b c)"
  run -1 on_host other operator get-lock job 600
}

@test "a new list that was used too early is reported as a second group, and the way out works" {
  up a b c d e f
  listed conf a b c
  get-lock --owner me job 600
  listed new d e f
  operator dex-lock run cron -- true
  # The groups could be meant to be separate, as they are after migrate has moved one lock.
  run -0 operator dex-lock reconfigure --yes
  [[ $output == *"also used a separate group on $(addresses a b c)"*"nothing to do"* && $output != *empty* ]]
  run -78 on_host fresh operator dex-lock reconfigure --yes --from "$(addresses a b c)"
  [[ $output == *"two separate groups"*"$(addresses a b c)"*"$(addresses d e f)"* && $output != *empty* ]]
  run -0 operator dex-lock reconfigure --yes --from "$(addresses d e f)"
  [[ $output == *"nothing to do"* ]]
  for name in d e f; do
    lost "$name"
    rm -r "store-$name"
  done
  up d e f
  run -0 operator dex-lock reconfigure --yes --from "$(addresses a b c)"
  [[ $output != *"earlier change"* && $output != *"earlier reconfigure"* && $output != *"earlier membership change"* ]]
  [ "$(epoch new)" = 2 ]
  run -1 operator get-lock --owner other job 600
}

@test "a member is recognized at a new address, also by a host that never saw it move" {
  up a b c d
  listed conf a b c
  get-lock --owner me job 600
  lost b
  lost c
  mv store-c store-moved
  up moved
  listed new a d moved
  operator dex-lock reconfigure --yes
  for name in a d moved; do
    lost "$name"
    mv "store-$name" "store-new$name"
  done
  up newa newd newmoved
  listed new newa newd newmoved
  on_host fresh operator dex-lock reconfigure --yes
  [ "$(epoch new)" = 3 ]
  run -1 operator get-lock --owner other job 600
}

@test "a host with no saved state grows a group without --from" {
  up a b c d e
  listed conf a b c
  get-lock --owner me job 600
  listed new a b c d e
  on_host fresh operator dex-lock reconfigure --yes
  run -1 operator get-lock --owner other job 600
}

@test "a store that is listed twice is refused" {
  up a b c d
  listed conf a b c
  get-lock --owner me job 600
  ln -s d.sock alias.sock
  listed new a d alias
  run -78 operator dex-lock reconfigure --yes
  [[ $output == *"are the same store"* ]]
  [ "$(epoch conf)" = 1 ]
}

@test "SSH servers do not get a lock that has more holders than they can store" {
  touch ssh
  sshd_setup 1
  up a
  listed conf a
  for reader in {1..17}; do get-lock --owner "r$reader" --shared data 600; done
  listed new s1
  run -78 operator dex-lock reconfigure --yes --from "$(address a)"
  [[ $output == *"data has 17 holders"*"at most 16"* ]]
  release-lock --owner r17 data
  operator dex-lock reconfigure --yes --from "$(address a)"
  operator get-lock --owner r16 --shared data 600
}

@test "a server whose disk is too small for the locks is refused" {
  mkdir d2
  mount -t tmpfs -o size=1500k tmpfs d2 || skip "only root can mount a small disk"
  seeded 200 2000
  listed new d2
  run ! operator dex-lock reconfigure --yes --from "$(address seed)"
  [[ $output == *"nothing was changed"*"need 2 MB of disk space"* ]]
  [ "$(epoch conf)" = 1 ]
}

@test "damaged locks are restored from a majority, or frozen without affecting the others" {
  touch ssh
  sshd_setup 4
  listed conf s1 s2 s3
  for name in first second; do dex-lock run "$name" -- true; done
  get-lock --owner me job 600
  # This change gives every server a copy of every lock.
  listed new s1 s2 s3 s4
  operator dex-lock reconfigure --yes
  rm "$(server_home 2)"/locks/*.e2/first/c.*
  listed new s1 s2 s3
  run -0 operator dex-lock reconfigure --yes
  [[ $output == *"restored from the others: 1"* && $output != *frozen* ]]
  rm "$(server_home 2)"/locks/*.e3/second/c.*
  lost s3
  listed new s1 s2 s4
  run -0 operator dex-lock reconfigure --yes
  [[ $output == *"will be frozen: second"*"dex-lock unfreeze second"* ]]
  operator dex-lock prune --yes
  ls "$(server_home 1)"/locks/sealed.*.e3/second/c.*
  run -1 operator get-lock --owner other job 600
  operator dex-lock run --wait 60 first -- true
  run -124 operator dex-lock run --try second -- true
  [[ $output == *damaged* ]]
  operator dex-lock unfreeze second
  operator dex-lock run --wait 60 second -- true
}

@test "a damaged lock whose long name cannot be read is found before sealing" {
  touch ssh
  sshd_setup 2
  listed conf s1
  get-lock --owner me "long$(printf '%0160d' 0)" 600 0 20
  rm "$(server_home 1)"/locks/*.e1/long*/c.*
  listed new s2
  run -1 operator dex-lock reconfigure --yes --from s1
  [[ $output == *"its name cannot be read"*"nothing was changed"* ]]
  dex-lock run other -- true
}

@test "--from-minority says what it cannot know, and waits for the timeout that the operator gives" {
  up a b c d e
  listed conf a b c
  group=$(get-lock --owner me job 5 && dex-lock status --json | json 'd["group"]')
  lost b
  lost c
  listed new a d e
  run -0 operator dex-lock reconfigure --dry-run --from-minority "$group"
  [[ $output == *"cannot be listed"*"second holder"*--longest-timeout* ]]
  run -0 operator dex-lock reconfigure --dry-run --json --from-minority "$group" --longest-timeout 1h
  [ "$(json '3600000 < d["wait_ms"] < 3700000' <<<"$output")" = true ]
  run -64 operator dex-lock reconfigure --longest-timeout 1h
}
