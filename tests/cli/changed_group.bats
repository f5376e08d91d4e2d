# A configuration directory that leads to another group than before is refused, and so is a new group on SSH addresses
# that differ between users.
# shellcheck disable=SC2016

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
  OLD=dir:$PLACE/old NEW=dir:$PLACE/new
  export DEXLOCK_KEEPER_IDLE=0 LOCAL_SERVERS=$PLACE DEXLOCK_SSH=$BATS_TEST_DIRNAME/../lib/local-server
  mkdir s1 s2 s3
}

teardown() {
  place_teardown
}

token() {
  within "$PATIENCE" dex-lock run --try job -- printenv DEXLOCK_TOKEN
}

is_refused() { # STATUS COMMAND...
  run "-$1" "${@:2}"
  [[ $output == *"$PLACE/conf now leads to other locks than before"* ]]
}

# Uses the old list, and then writes the new one.
edit_list() {
  configured "$OLD"
  [ "$(token)" = 1 ]
  configured "$NEW"
}

@test "an edited list is refused at every start, and forms no group" {
  edit_list
  is_refused 125 token
  [[ $output == *"before: $OLD (group "*"now: $NEW"*"dex-lock reconfigure --from '$OLD'"*"dex-lock init-lock --new-group" ]]
  is_refused 125 token
  is_refused 78 get-lock job
  is_refused 78 init-lock
  is_refused 78 dex-lock reserve job --as me
  is_refused 78 dex-lock value job
  is_refused 78 dex-lock list
  is_refused 78 dex-lock prune --yes
  is_refused 1 dex-lock doctor --clock-time 0
  DEXLOCK_CONF=$PLACE/./conf/ run -125 token
  # Only servers without a group can join.
  dex-lock reconfigure --from "$OLD" --yes
  (($(token) > 1))
}

@test "a list that leads to an existing group is refused until the change is undone" {
  edit_list
  on_host other token
  is_refused 125 token
  is_refused 125 token
  configured "$OLD"
  run -0 token
  [ "$output" = 2 ]
}

@test "init-lock --new-group switches on purpose, in both directions" {
  edit_list
  init-lock --new-group
  [ "$(token)" = 1 ]
  configured "$OLD"
  is_refused 125 token
  run -0 init-lock --new-group
  [ -z "$output" ]
  [ "$(token)" = 2 ]
}

@test "the file group switches for good, and DEXLOCK_GROUP for one command" {
  edit_list
  on_host other token
  local id
  id=$(on_host other dex-lock doctor --clock-time 0 | sed -n 's/^ok  *identity: .* //p')
  [ "$(DEXLOCK_GROUP=$id token)" = 2 ]
  is_refused 125 token
  echo "$id" >conf/group
  [ "$(token)" = 3 ]
  rm conf/group
  [ "$(token)" = 4 ]
}

@test "another name for a server, an explicit list and another directory are accepted silently" {
  edit_list
  ln -s old new
  run -0 token
  [ "$output" = 2 ]
  DEXLOCK_SERVERS=dir:$PLACE/explicit run -0 token
  [ "$output" = 1 ]
  mkdir second
  echo "dir:$PLACE/third" >second/lock_servers
  DEXLOCK_CONF=$PLACE/second run -0 token
  [ "$output" = 1 ]
}

@test "saved groups alone, as older versions leave them, cause no refusal" {
  edit_list
  rm "$DEXLOCK_STATE"/state/groups/*.setting
  run -0 token
  [ "$output" = 1 ]
}

@test "a holder renews and releases in its group after the edit" {
  configured "$OLD"
  get-lock --owner me job 600
  configured "$NEW"
  [ "$(get-lock --print-token --owner me job 600)" = 1 ]
  is_refused 78 get-lock --owner me another 600
  DEXLOCK_SERVERS=$OLD run -124 token
  release-lock --owner me job
  [ "$(DEXLOCK_SERVERS=$OLD token)" = 2 ]
  is_refused 78 get-lock --owner me job 600
}

@test "a reservation ends in its group after the edit" {
  configured "$OLD"
  dex-lock reserve job --as me
  dex-lock reserve another --as me
  dex-lock reserve third --as library
  configured "$NEW"
  dex-lock unreserve job --as me
  PYTHONPATH=$BATS_TEST_DIRNAME/../../bindings/python python3 -Bc 'import dexlock; assert dexlock.unreserve("third", key="library")'
  dex-lock unreserve --all --as me
  configured "$OLD"
  dex-lock run --try --also another --also third job -- true
}

@test "a gateway whose list was edited serves only its holders" {
  export GATEWAYS=$PLACE/gateways DEXLOCK_SSH=$BATS_TEST_DIRNAME/../lib/direct-gateway
  local bin=$BATS_TEST_DIRNAME/../../bindings/sh/bin
  configured "$OLD"
  mkdir -p gateways/s1
  cp -R conf gateways/s1
  echo s1 >conf/gateways
  "$bin/get-lock" --owner me job 600 0 20
  echo "$NEW" >gateways/s1/conf/lock_servers
  "$bin/get-lock" --owner me job 600 0 20
  run -78 "$bin/get-lock" --owner me another 600 0 20
  [[ $output == *"now leads to other locks than before"* ]]
  "$bin/release-lock" --owner me job
  [ "$(token)" = 2 ]
}

@test "a holder follows its server to a new address" {
  configured "$OLD"
  get-lock --owner me job 600
  mv old new
  configured "$NEW"
  [ "$(get-lock --print-token --owner me job 600)" = 1 ]
}

@test "clients switch lists after migrate --all, even after two moves and without the old servers" {
  edit_list
  configured "$OLD"
  mkdir first second
  echo "dir:$PLACE/between" >first/lock_servers
  echo "$NEW" >second/lock_servers
  on_host operator dex-lock migrate --all --to first
  on_host operator dex-lock migrate --all --from first --to second
  DEXLOCK_SERVERS=$NEW on_host operator dex-lock prune --idle 1s --yes
  rm -r old between
  configured "$NEW"
  run -0 token
  [ "$output" = 2 ]
  configured "dir:$PLACE/elsewhere"
  is_refused 125 token
}

@test "after migrate --give-up, clients refuse the new list again" {
  edit_list
  cp -R conf target
  configured "$OLD"
  on_host operator dex-lock migrate --all --to target
  run -0 on_host operator dex-lock migrate --give-up
  [[ $output != *warning* ]]
  configured "$NEW"
  is_refused 125 dex-lock run fresh -- true
  DEXLOCK_SERVERS=$OLD on_host operator dex-lock migrate --all --to target
  dex-lock run fresh -- true
}

@test "migrate --give-up works without the new configuration, and prints the command that is left" {
  edit_list
  cp -R conf target
  configured "$OLD"
  dex-lock migrate --all --to target
  mv target away
  run -0 dex-lock migrate --give-up
  [[ $output == *"clients still accept the new lock servers"* ]]
  mv away target
  sh -c "$(sed -n 's/.*lost, run: //p' <<<"$output")"
  configured "$NEW"
  is_refused 125 dex-lock run fresh -- true
}

@test "migrate works with a directory that is refused, and repairs it" {
  edit_list
  mkdir before
  echo "$OLD" >before/lock_servers
  dex-lock migrate --all --from before --to conf
  [ "$(token)" = 2 ]
}

@test "a group that refuses new names is refused, and not waited for" {
  configured "$OLD"
  on_host operator token
  mkdir target
  echo "dir:$PLACE/third" >target/lock_servers
  on_host operator dex-lock migrate --all --to target
  configured "$NEW"
  token
  configured "$OLD"
  is_refused 125 within "$PATIENCE" dex-lock run job -- true
}

@test "a changed remote_path is refused, also with a list in DEXLOCK_SERVERS, and a holder continues" {
  configured s1 s2 s3
  echo '-l locks' >conf/sshopt
  get-lock --owner me held 600 0 20
  DEXLOCK_SERVERS='s1 s2 s3' token
  echo other >conf/remote_path
  is_refused 125 token
  [[ $output == *"before: s1 s2 s3 with remote_path .dex-lock"*"now: s1 s2 s3 with remote_path other"* ]]
  DEXLOCK_SERVERS='s1 s2 s3' is_refused 125 token
  get-lock --owner me held 600 0 20
  [ -z "$(find s1 s2 s3 -name 'other*')" ]
}

@test "a Client with a directory is refused, and its error has the command that switches it" {
  edit_list
  unset DEXLOCK_CONF
  local program='import dexlock, sys
with dexlock.Client(config_dir="conf").lock("job"): pass'
  export PYTHONPATH=$BATS_TEST_DIRNAME/../../bindings/python
  is_refused 1 python3 -Bc "$program"
  sh -c "${output##*and run: }"
  python3 -Bc "$program"
}

@test "no group forms on SSH servers without a user name" {
  configured s1 locks@s2 ssh://s3/~/locks
  mkdir locks@s2
  run -125 token
  [[ $output == *"cannot form a new group, because s1 has no user name"* ]]
  [[ $output == *"$PLACE/conf/lock_servers, as in: locks@s1 locks@s2 ssh://locks@s3/~/locks"* ]]
  run -78 init-lock --new-group
  [ -z "$(find s1 locks@s2 s3 -name incarnation)" ]
}

@test "a user in sshopt or an absolute path lets a group form, which then opens without them" {
  local options
  configured s1
  for options in '-i -l' '-o UserKnownHostsFile=x' '-o User=%u' '-F /dev/null'; do
    echo "$options" >conf/sshopt
    run -125 token
    [[ $output == *"has no user name"* ]]
  done
  for options in '-l locks' -Cllocks '-o User=locks' -ouser=locks '-o "User locks"'; do
    rm -rf s1/.dex-lock
    echo "$options" >conf/sshopt
    on_new_host token
  done
  rm conf/sshopt
  [ "$(on_new_host token)" = 2 ]
  run -1 dex-lock doctor --clock-time 0
  [[ $output == *"identity: other users may hold the same locks, because s1 has no user name"*"as in: locks@s1"* ]]
  echo "$PLACE/absolute" >conf/remote_path
  [ "$(on_new_host token)" = 1 ]
}

@test "reconfigure adds no SSH server without a user name, but keeps those that are members" {
  configured s1 s2
  echo '-l locks' >conf/sshopt
  token
  rm conf/sshopt
  configured s1 s2 s3
  run -78 dex-lock reconfigure --yes
  [[ $output == *"cannot add a server, because s3 has no user name"* ]]
  mkdir locks@s3
  configured s1 s2 locks@s3
  dex-lock reconfigure --yes
}
