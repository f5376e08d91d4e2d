# dex-lock reconfigure --from-minority: two of three lock servers are lost for good.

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

# goes_on TOKEN: with the new list and what is left, the lock job is to be had, with a higher token than this
goes_on() {
  local before=$1 group after
  run -1 operator dex-lock reconfigure --yes
  group=$(sed -n 's/.*--from-minority \([0-9a-z]*\).*/\1/p' <<<"$output")
  run -78 operator dex-lock reconfigure --yes --from-minority another
  [[ $output == *"pass this ID to --from-minority"* ]]
  run -0 operator dex-lock reconfigure --dry-run --from-minority "$group"
  [[ $output == *job* ]]
  run -0 operator dex-lock reconfigure --yes --from-minority "$group" --longest-timeout 5
  [[ $output == *"keep the lost servers off"* && $output != *"when convenient"* ]]
  run -0 operator dex-lock status
  [[ $output == *"3 of 3 lock servers reachable: a majority"* ]]
  # Once the lease of the first one is over.
  after=$(operator dex-lock run job -- sh -c 'echo "$DEXLOCK_TOKEN"')
  ((after > before))
}

# half_done NAME...: the group of a, b and c was about to get these members
half_done() {
  local name
  for name; do delaying "slow$name" "$name" load; done
  listed new "${@/#/slow}"
  beside change env DEXLOCK_CONF="$PLACE/new" dex-lock reconfigure --yes
  for name; do eventually test -e "slow$name.sock.delayed"; done
  kill -KILL "${PID[change]}"
  for name; do kill -KILL "${PID[slow$name]}"; done
}

@test "the group goes on with the server that is left" {
  up a b c d e
  listed conf a b c
  before=$(get-lock --owner first --print-token job 5)
  lost b
  lost c
  listed new a d e
  goes_on "$before"
}

@test "a recovery forgets the value, the finished job, the freeze and the release that only the lost servers had" {
  up a b c d e
  listed conf a b c
  before=$(get-lock --owner first --print-token job 5)
  eventually eval 'dex-lock show job | grep -q "/a.sock: held"'
  lost a
  release-lock --owner first job
  dex-lock run --once today job -- dex-lock value job --set newest
  dex-lock freeze job
  lost b
  lost c
  up a
  listed new a d e
  group=$(operator dex-lock reconfigure --yes 2>&1 | sed -n 's/.*--from-minority \([0-9a-z]*\).*/\1/p')
  operator dex-lock reconfigure --yes --from-minority "$group" --longest-timeout 1
  operator dex-lock list | grep -E "^job +(held|lapsed) +$before "
  operator dex-lock break job --token "$before"
  [ -z "$(operator dex-lock value job)" ]
  (($(operator dex-lock run --once today job -- printenv DEXLOCK_TOKEN) > before + 1))
}

@test "a change that was half done when a majority was lost is given up" {
  up a b c d e f
  listed conf a b c
  before=$(get-lock --owner first --print-token job 5)
  half_done a b d
  lost b
  lost c
  lost d
  listed new a e f
  goes_on "$before"
}

@test "a change is given up whose new members are lost" {
  up a b c d e
  listed conf a b c
  before=$(get-lock --owner first --print-token job 5)
  half_done a d e
  lost d
  lost e
  listed new a b c
  goes_on "$before"
}

@test "restored --above lets a recreated group pass a guard that has seen higher tokens" {
  up a b c
  listed conf a b c
  eventually init-lock
  run -64 dex-lock restored --yes --above 1800000000000000000
  for token in 7 2250700302057477; do
    dex-lock guard --name job --token "$token" data -- true
    run -121 dex-lock run job -- dex-lock guard data -- true
    run -78 dex-lock restored --yes
    [[ $output == *"cannot be restored from a backup"* ]]
    dex-lock restored --yes --above "$token"
    dex-lock run job -- dex-lock guard data -- true
  done
}
