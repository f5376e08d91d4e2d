# Clients follow their group to new members and addresses, and never end up in a second group.
#
# The clients' list is in $PLACE/conf, and the operator's is in $PLACE/new.

bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash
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

# changed_to NAME...: the operator makes these servers the members.
changed_to() {
  listed new "$@"
  on_host operator operator dex-lock reconfigure --yes --from "$(<"conf/lock_servers")"
  eventually is_complete
}

is_complete() {
  [[ $(on_host operator operator dex-lock reconfigure --yes) == *"nothing to do"* ]]
}

# aliases NAME...: the socket of each server is also reachable as that of xNAME.
aliases() {
  local name
  for name; do ln -s "$name.sock" "x$name.sock"; done
}

emptied() {
  lost "$1"
  rm -r "store-$1"
  up "$1"
}

balanced() {
  beside balancer "$BATS_TEST_DIRNAME/balancer" port "$@"
  eventually test -e port
  configured "tcp://127.0.0.1:$(<port)"
}

@test "a single try with the old list and no saved state gets a free lock after growing and shrinking" {
  local host
  up a b c d e
  listed conf a b c
  init-lock
  changed_to a b c d e
  for host in 1 2 3; do
    on_host "run$host" dex-lock run --try job -- true
    on_host "get$host" get-lock --owner me "get$host" 3600 0 60
  done
  listed conf a b c d e
  changed_to a d e
  lost b
  lost c
  on_host five dex-lock run --try job -- true
  # Only one server of the first list is left.
  listed conf a b c
  on_host three dex-lock run --try job -- true
  on_host three-get get-lock --owner me other 3600 0 60
}

@test "doctor measures every member of a group that has outgrown the list" {
  up a b c d e
  listed conf a
  init-lock
  changed_to a b c d e
  run on_host old dex-lock doctor --clock-time 0.2
  ((status < 128))
  [ "$(grep -c 'clock.*[a-e]\.sock\|[a-e]\.sock.*clock' <<<"$output")" -eq 5 ]
}

@test "a host with its own names for the servers keeps them when a server is down" {
  up a b c d
  listed conf a b c
  init-lock
  changed_to a b d
  aliases a b d
  listed conf xa xb xd
  lost d
  run -0 on_host own dex-lock run job -- true
  [ -z "$output" ]
  [ -z "$(find . -name '*.instead')" ]
}

@test "a host that has saved unusable addresses returns to its configured ones" {
  local name saved
  up a b c d
  listed conf a b c
  init-lock
  changed_to a b d
  for name in a b d; do
    lost "$name"
    mv "store-$name" "store-x$name"
    up "x$name"
  done
  listed conf xa xb xd
  on_host own init-lock
  # Version 0.2.0 saved the recorded addresses as soon as one server was down.
  saved=$(find . -path '*own*/groups/*' -type f ! -name '*.*').instead
  xargs -n1 <new/lock_servers >"$saved"
  on_host own dex-lock run job -- true
  is_forgotten() { on_host own init-lock && [ ! -e "$saved" ]; }
  eventually is_forgotten
}

@test "a running client finds a new member although its own name for the old one is unknown to the group" {
  up a b c d
  listed conf a b c
  init-lock
  aliases a b c
  listed own xa xb xc
  DEXLOCK_CONF=$PLACE/own beside holder dex-lock run --timeout 60 job -- \
    sh -c 'touch held; until [ -e enough ]; do sleep 0.1; done'
  eventually test -e held
  DEXLOCK_CONF=$PLACE/own beside waiter dex-lock run job -- true
  lost c
  changed_to a b d
  lost a
  touch enough
  [ "$(status_of holder)$(status_of waiter)" = 00 ]
  run -0 cat state/state/groups/*.instead
  [[ $output == *"$(address xb)"* && $output == *"$(address d)"* ]]
}

@test "a host never returns to configured servers that are still in an earlier epoch" {
  up a b c d e f
  listed conf a b c
  init-lock
  changed_to a b
  listed conf a b
  lost a
  lost b
  cp -a store-a before-a
  cp -a store-b before-b
  up a b
  changed_to d e f
  dex-lock run job -- true
  lost a
  lost b
  rm -r store-a store-b
  mv before-a store-a
  mv before-b store-b
  up a b
  lost d
  lost e
  lost f
  run ! dex-lock run --try job -- touch ran
  [ ! -e ran ]
}

@test "get-lock carries on over connections that were kept from before a change" {
  touch ssh
  sshd_setup 4
  export DEXLOCK_KEEPER_IDLE=600
  listed conf s1 s2 s3
  patient() { get-lock --owner me "$1" 3600 0 60; }
  patient held
  listed new s1 s2 s3 s4
  DEXLOCK_KEEPER_IDLE=0 operator dex-lock reconfigure --yes
  # With the new list, every kept connection claims that the group has three servers.
  DEXLOCK_CONF=$PLACE/new patient held
  listed new s1 s2 s3
  DEXLOCK_KEEPER_IDLE=0 operator dex-lock reconfigure --yes
  patient free
  patient held
}

@test "no group is formed from one address that reaches several servers" {
  up a b c
  balanced a.sock b.sock c.sock
  run -125 on_host one dex-lock run --try job -- touch ran
  [[ $output == *"reaches more than one lock server"* ]]
  run -78 on_host two init-lock
  [ ! -e ran ]
  listed conf a b c
  init-lock
}

@test "forming a group of one network server warns that it has no redundancy" {
  up a
  balanced a.sock
  run -0 on_host one dex-lock run job -- true
  [[ $output == *"only one lock server"* ]]
  run -0 on_host two dex-lock run job -- true
  [ -z "$output" ]
}

@test "a retired server that was emptied sends a new host to the current group" {
  up a b c d
  listed conf a b c
  get-lock --owner me job 600
  changed_to d
  emptied a
  emptied b
  emptied c
  run -0 operator dex-lock retire "$(address a)" "$(address a)"
  [[ $output == *"retired; it redirects clients to the current group" ]]
  run -1 on_host fresh get-lock --owner other job 3600 0 60
  [[ $output == *"to list: $(address d)"* ]]
}

@test "retire works on a plain SSH server that has no store" {
  touch ssh
  sshd_setup 1
  up a b
  listed conf a
  get-lock --owner me job 600
  changed_to b
  operator dex-lock retire s1
  listed conf s1
  run -1 on_host fresh get-lock --owner other job 3600 0 60
  [[ $output == *"to list: $(address b)"* ]]
}

@test "retire seals a server that missed the change" {
  up a b c d
  listed conf a b c
  get-lock --owner me job 600
  lost c
  changed_to d
  up c
  operator dex-lock retire "$(address c)"
  emptied a
  emptied b
  run -1 on_host fresh get-lock --owner other job 3600 0 60
  [[ $output == *"to list: $(address d)"* ]]
}

@test "retire blocks a server without a membership change, and refuses servers that are in use" {
  up a b c
  listed new a
  operator init-lock
  aliases a
  run -64 operator dex-lock retire "$(address a)"
  run -64 operator dex-lock retire "$(address xa)"
  [[ $output == *"still in the group"* ]]
  listed conf b
  on_host other init-lock
  run -64 operator dex-lock retire "$(address b)"
  [[ $output == *"belongs to another group"* ]]
  operator dex-lock retire "$(address c)"
  listed conf c
  run -125 on_host fresh dex-lock run job -- true
  [[ $output == *"was retired"* ]]
}
