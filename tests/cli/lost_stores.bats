# Lock servers that have lost their stores: two of three, so that there can be no majority again.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
  configured "dir:$PLACE/a dir:$PLACE/b dir:$PLACE/c"
  init-lock job
  rm -r b c
}

teardown() {
  place_teardown
}

is_explained() {
  [[ $stderr == *"2 of 3 lock servers have lost their stores (dir:$PLACE/b, dir:$PLACE/c)"* ]]
  [[ $stderr == *"remove the store directory on every lock server, then run init-lock --new-group"* ]]
}

@test "two of three stores are lost: each command says which, and what to do" {
  run -124 --separate-stderr within 60 dex-lock run --try job -- true
  is_explained
  [ "${#stderr_lines[@]}" = 1 ]
  run -1 --separate-stderr within 60 get-lock job
  is_explained
  [ "${#stderr_lines[@]}" = 1 ]
  run -1 --separate-stderr within 60 init-lock job
  is_explained
  run -1 --separate-stderr within 60 init-lock --new-group job
  is_explained
  run -1 --separate-stderr within 60 dex-lock break job
  is_explained
  run -1 dex-lock status
  [[ $output == *"problem: "*"have lost their stores"*"too few servers can vote"* ]]
  beside waiter dex-lock run job -- true
  eventually grep -q 'waiting: .*have lost their stores' "$PLACE/waiter.err"
}

@test "the group is made anew as they say, on another host too" {
  run -1 on_host other get-lock job # and remembers the group
  rm -rf a b c
  init-lock --new-group job
  dex-lock run --try job -- true
  run -78 --separate-stderr on_host other get-lock job
  [[ $stderr == *"init-lock --new-group"* ]]
  run -0 --separate-stderr on_host other init-lock --new-group job
  [ -z "$stderr" ]
  on_host other get-lock job
}

@test "init-lock --new-group says so if the stores are still those of the old group" {
  rm -rf a b c
  init-lock --new-group job
  run -0 --separate-stderr init-lock --new-group job
  [[ $stderr == *"no new group was formed"*"remove the store directory on every lock server"* ]]
}

@test "a new group that came to nothing leaves the host with the old one: blank stores are refused" {
  rm -r a
  touch a b c # no directory can be made there
  run ! init-lock --new-group job
  rm a b c # as when disks are not mounted
  run -125 --separate-stderr dex-lock run --try job -- true
  [[ $stderr == *"all of their stores are now empty"*"init-lock --new-group"* ]]
}
