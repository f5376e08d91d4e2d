# What a move carries, and how locks return to servers that they have left.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
  for group in a b c; do
    mkdir "$group"
    echo "dir:$PLACE/store-$group" >"$group/lock_servers"
  done
}

teardown() {
  place_teardown
}

on() { # GROUP ARGUMENT...
  DEXLOCK_CONF=$PLACE/$1 on_host "$1" dex-lock "${@:2}"
}

token() { # GROUP LOCK
  on "$1" run --try "$2" -- printenv DEXLOCK_TOKEN
}

store() { # GROUP VALUE
  on "$1" run --try --once "$2" job -- dex-lock value job --set "$2"
}

@test "the real value replaces that of a rehearsal, and migrate reports what it found" {
  store a real
  store b trial-1
  store b trial-2
  run -0 on a migrate --to b job
  [[ $output == *'the value "trial-2"; the value from the old servers replaces it'*'finished jobs of their own (2)'* ]]
  [ "$(on b value job)" = real ]
  [ "$(token b job)" = 3 ]
  run -0 on b migrate --to a job
  [[ $output != *"already had"* ]]
}

@test "only the servers that have a lock return its value and its finished jobs" {
  store a row-1000
  on a get-lock --owner me job 600
  run -1 on a migrate --to b job
  run -78 on b value job
  [[ $output == *"still moving"* ]]
  [ "$(on a value job)" = row-1000 ]
  on a release-lock --owner me job
  on a migrate --to b job
  run -78 on a value job
  [[ $output == *"has moved"*store-b* ]]
  run -78 on a once job row-1000
  run -78 on a once job row-1000 --reset
  run -0 on a show job
  [[ $output != *"value of token"* ]]
  run ! env DEXLOCK_CONF="$PLACE/a" PYTHONPATH="$BATS_TEST_DIRNAME/../../bindings/python" \
    python3 -B -c 'import dexlock; dexlock.read_value("job")'
  [[ $output == *"has moved"* ]]
}

@test "a lock returns only the way it came" {
  store a first
  on a migrate --to b job
  on b migrate --to c job
  store c second
  run -1 on c migrate --to a job
  [[ $output == *"move it back the way it came"* ]]
  run -124 token a job
  on c migrate --to b job
  on b migrate --to a job
  [ "$(on a value job)" = second ]
  [ "$(token a job)" = 3 ]
}

@test "all locks return, including new and pruned ones" {
  store a first
  token a idle
  on a migrate --all --to b
  token b idle
  on b prune --idle 0 --yes
  token b newer
  for _ in 1 2; do on b migrate --all --to a; done
  [ "$(token a idle)" -gt 2 ]
  [ "$(token a newer)" -gt 3 ]
  token a unused
  run -125 token b unused
}

@test "only the group that has all the locks can reopen the servers" {
  store a first
  token a idle
  on a migrate --all --to b
  run -78 on a migrate --all --to c
  on b migrate --to c job
  run -78 on c migrate --all --to a
  on b migrate --all --to c
  run -78 on b migrate --all --to a
  run -125 token a unused
  on c migrate --all --to b
  on b migrate --all --to a
  [ "$(on a value job)" = first ]
  [ "$(token a idle)" -gt 1 ]
  token a unused
}

@test "servers are not reopened while a lock that they do not know has a holder" {
  token a job
  on a migrate --all --to b
  token b free
  on b get-lock --owner me held 600
  run -1 on b migrate --all --to a
  [[ $output == *"held: on the old lock servers it is held"*--wait* ]]
  run -125 token a held
  on b release-lock --owner me held
  for name in job free held unused; do token b "$name"; done
  on b migrate --all --to a
  [ "$(token a held)" = 3 ]
}

@test "a move in the opposite direction has to be finished first" {
  on a get-lock --owner me job 600
  run -1 on a migrate --all --to b
  run -1 on b migrate --all --to a
  [[ $output == *"finish that move first"* ]]
  token b unused
  on a release-lock --owner me job
  on a migrate --all --to b
  on b migrate --all --to a
}

@test "--all closes nothing if a lock is frozen or reserved on the new servers" {
  token a job
  on b freeze job
  run -1 on a migrate --all --to b
  on b unfreeze job
  on b reserve job --as other
  run -1 on a migrate --all --to b
  token a unused
}

@test "--all leaves out locks that have gone to a third group" {
  token a stays
  token a continues
  on a migrate --to b stays continues
  on b migrate --to c continues
  run -0 on a migrate --all --to c
  [[ $output == *"stays is left out"* ]]
  run -124 token c stays
  [[ $output == *store-b* ]]
  run -1 on c unfreeze --force stays
  [ "$(token c continues)" = 2 ]
  on b migrate --to c stays
  [ "$(token c stays)" = 2 ]
}

@test "a move back by name warns that the servers still refuse new names" {
  token a job
  on a migrate --all --to b
  run -0 on b migrate --to a job
  [[ $output == *"still refuse new lock names"* ]]
}

@test "a move back changes nothing while one of the original servers has lost its store" {
  echo "dir:$PLACE/a1 dir:$PLACE/a2 dir:$PLACE/a3" >a/lock_servers
  token a job
  on a migrate --all --to b
  rm -r a3
  run -1 on b migrate --all --to a
  [[ $output == *"a3: its store is not a member"* ]]
  token b unused
}

@test "a crashed holder is still fenced after the tokens were raised" {
  on a get-lock --owner me job 600
  on a break job --token 1
  for store in a2 a3; do
    from=$(cat a/lock_servers)
    echo "dir:$PLACE/$store" >a/lock_servers
    on a reconfigure --yes --from "$from"
  done
  on a migrate --to b job
  on b run --fence-previous 'touch fenced' job -- true
  [ -e fenced ]
}
