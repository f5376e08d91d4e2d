# Moving locks to other servers.
bats_require_minimum_version 1.5.0
load store.bash
load ../lib/kept_state.bash

@test "migrate moves a lock in both directions" {
  local token last
  mkdir before after
  echo "dir:$PLACE/store-before" >before/lock_servers
  echo "dir:$PLACE/store-after" >after/lock_servers
  DEXLOCK_CONF=$PLACE/before on_new_host dex-lock run job -- dex-lock value job --set 7
  last=$(DEXLOCK_CONF=$PLACE/before next_token job)
  on_new_host within "$PATIENCE" dex-lock migrate --from before --to conf job
  DEXLOCK_CONF=$PLACE/before run -124 next_token --try job
  [[ $output == *"moved to group"* ]]
  token=$(next_token --try job)
  [ "$token" -gt "$last" ]
  [ "$(dex-lock value job)" = 7 ]
  if lacks groups; then
    run -78 on_new_host dex-lock migrate --from conf --to after --all
    [[ $output == *"migrate each lock by name"* ]]
  fi
  run -0 on_new_host within "$PATIENCE" dex-lock migrate --from conf --to after job
  if lacks groups; then [[ $output == *"remaining locks by name"* && $output != *--all* ]]; fi
  run -124 next_token --try job
  [[ $output == *"moved to group"* ]]
  [ "$(DEXLOCK_CONF=$PLACE/after next_token --try job)" -gt "$token" ]
  [ "$(DEXLOCK_CONF=$PLACE/after on_new_host dex-lock value job)" = 7 ]
}

# Runs a job that stores its key as the value, and appends its token to the file LOCK.tokens.
trip_job() { # LOCK KEY
  dex-lock run --try --as pipeline --once "$2" "$1" -- \
    sh -c 'echo "$DEXLOCK_TOKEN" >>"$0.tokens" && dex-lock value "$0" --set "$1"' "$1" "$2"
}

trip_token() { # LOCK
  dex-lock run --try "$1" -- printenv DEXLOCK_TOKEN >>"$1.tokens"
}

trip_state() {
  on_new_host dex-lock once deploy --json
  on_new_host dex-lock show deploy --json |
    json '[d["lock"][part] for part in ("value", "value_token", "last", "last_run", "reservations")]'
}

# Moves the locks to another configuration, which becomes the current one.
trip_move() { # DIRECTORY ARGUMENT...
  local before
  before=$(trip_state)
  within "$PATIENCE" dex-lock migrate --to "$@"
  run -78 dex-lock value deploy
  [[ $output == *"has moved"* ]]
  run -124 dex-lock run --try --as pipeline deploy -- true
  export DEXLOCK_CONF=$1
  diff <(echo "$before") <(trip_state)
  run -124 dex-lock run --try deploy -- true
  [[ $output == *reserved* ]]
}

@test "locks come from reconfigured and pruned native servers, and go back" {
  local store=$DEXLOCK_CONF native=$PLACE/native name
  mkdir "$native"
  export DEXLOCK_CONF=$native
  for name in n1 n2 n3; do serve "$name" --listen "unix:$PLACE/$name.sock"; done
  echo "unix:$PLACE/n1.sock" >native/lock_servers
  trip_job deploy first
  echo "unix:$PLACE/"n{1,2,3}.sock >native/lock_servers
  dex-lock reconfigure --yes
  trip_token pruned
  dex-lock prune --idle 0 --yes
  trip_job deploy second
  run -3 dex-lock run --replace --order 50 deploy -- sh -c 'exit 3'
  dex-lock reserve deploy --as pipeline --note 'release 4.2'

  trip_move "$store" --all
  run -120 dex-lock run --as pipeline --replace --order 49 deploy -- true
  trip_job deploy second # This job is skipped.
  trip_job deploy third
  trip_token pruned
  dex-lock once deploy first --reset
  run -4 dex-lock run --as pipeline --replace deploy -- sh -c 'exit 4'
  dex-lock reserve deploy --as pipeline --note 'release 4.3'

  if ! lacks groups; then
    trip_move "$native" --all
  else
    run -78 dex-lock migrate --to "$native" deploy pruned
    [[ $output == *"migrate --give-up"* ]]
    dex-lock migrate --give-up --from "$native"
    trip_move "$native" deploy pruned
  fi
  dex-lock run --as pipeline --replace --order 1 deploy -- true
  trip_job deploy third # This job is skipped.
  trip_job deploy first
  trip_token pruned
  trip_token unused
  [ "$(wc -l <deploy.tokens)" -eq 4 ]
  sort --check --numeric-sort --unique deploy.tokens
  sort --check --numeric-sort --unique pruned.tokens
}

# bats test_tags=etcd
@test "a store that replicates itself refuses reconfigure and further servers" {
  needs own-replication
  local list entry token
  entry=$(<conf/lock_servers)
  token=$(next_token job)
  for list in "$entry dir:$PLACE/a dir:$PLACE/b" "dir:$PLACE/a $entry"; do
    run -78 on_new_host env -u DEXLOCK_CONF DEXLOCK_SERVERS="$list" get-lock job
    [[ $output == *"cannot be combined with other servers"* ]]
  done
  mkdir other
  echo "dir:$PLACE/store" >other/lock_servers
  DEXLOCK_CONF=$PLACE/other run ! on_new_host dex-lock reconfigure --yes --from "$entry"
  [[ $output == *migrate* ]]
  DEXLOCK_CONF=$PLACE/other next_token job
  run ! on_new_host dex-lock reconfigure --yes --from "dir:$PLACE/store"
  [[ $output == *migrate* ]]
  [ "$(next_token --try job)" -eq $((token + 1)) ]
  [ "$(DEXLOCK_CONF=$PLACE/other next_token --try job)" -eq 2 ]
}
