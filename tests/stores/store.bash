# Gives each scenario an empty store of the kind $KIND, and points dex-lock at it. README.md explains the scenarios.
#
#   needs PROPERTY               as the first line of a scenario, skips it on a store that lacks the property
#   lacks PROPERTY               succeeds if the store lacks the property
#   stop_servers, start_servers  begin and end an outage of a majority
#   change_members               reconfigures the group, and points DEXLOCK_CONF at the new list
#   damage HOW                   runs that verb of ../servers on the store

load ../lib/cluster.bash
load ../lib/json.bash
load ../lib/holders.bash
load servers.bash

setup() {
  local settings
  place_setup
  empty_home
  TRAITS=$(server traits)
  STORE=test-$BATS_SUITE_TEST_NUMBER
  STOPPED=()
  ADDED=()
  server new-store "${SERVERS[0]}" "$STORE" "$PLACE/conf" "${SERVERS[@]:1}"
  mkdir conf/failover
  unset "${!PG@}" "${!AWS_@}" "${!DEXLOCK_AWS_@}" DEXLOCK_SERVERS DEXLOCK_HOST KUBERNETES_SERVICE_HOST OCF_ROOT
  mapfile -t settings <conf/environment
  export "${settings[@]}" DEXLOCK_KEEPER_IDLE=0
  export PYTHONPATH=$BATS_TEST_DIRNAME/../../bindings/python PYTHONDONTWRITEBYTECODE=1
  export COMPAT=$DEXLOCK_BIN/../libexec/dex-lock/compat
  if [ "$KIND" = direct ]; then
    echo none >conf/gateways
    PATH=$BATS_TEST_DIRNAME/../../bindings/sh/bin:$PATH COMPAT=$BATS_TEST_DIRNAME/../../bindings/sh/compat
  fi
}

teardown() {
  cluster_teardown
  for_each stop "${ADDED[@]}"
  start_servers
}

lacks() {
  [[ $'\n'$TRAITS == *$'\n'"$1: "* ]]
}

needs() {
  ! lacks "$1" || skip "$KIND lacks $(grep "^$1: " <<<"$TRAITS")"
}

stop_servers() {
  STOPPED=("${SERVERS[@]:0:2}")
  for_each halt "${STOPPED[@]}"
}

start_servers() {
  for_each restart "${STOPPED[@]}"
  STOPPED=()
}

# The new members have never seen a heartbeat. One configuration has only one set of SSH options, so an SSH group
# loses a member instead.
change_members() {
  if [[ $KIND == ssh* ]]; then
    cp -R conf new
    echo s1 s2 >new/lock_servers
  else
    ADDED=("${SERVERS[@]/#"$BATS_SUITE_TMPDIR"/"$PLACE"}")
    start_each "${ADDED[@]}"
    server new-store "${ADDED[0]}" "$STORE" "$PLACE/new" "${ADDED[@]:1}"
  fi
  DEXLOCK_CONF=$PLACE/new within "$PATIENCE" dex-lock reconfigure --yes --from "$(<conf/lock_servers)"
  export DEXLOCK_CONF=$PLACE/new
}

damage() {
  server damage "${SERVERS[0]}" "$STORE" "$1"
}
