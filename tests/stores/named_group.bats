# A configuration that names its group. ../cli/named_group.bats has the rules that do not depend on the store.
bats_require_minimum_version 1.5.0
load store.bash

OTHER=0123456789abcdef01234567

reported() { # PYTHON-EXPRESSION
  dex-lock status --json --patience "$PATIENCE" | python3 -c "import json, sys; d = json.load(sys.stdin); print($1)"
}

new_host_runs() {
  on_new_host within "$PATIENCE" dex-lock run job -- true
}

# bats test_tags=ssh
@test "a new host refuses empty servers and another group, and creates nothing" {
  local stores='[server["incarnation"] for server in d["servers"]]' before
  before=$(reported "$stores")
  echo "$OTHER" >conf/group
  run -125 new_host_runs
  [[ $output == *"conf/group names group $OTHER, but "* ]]
  [ "$(reported "$stores")" = "$before" ]

  rm conf/group
  new_host_runs
  group=$(reported 'd["group"]')
  DEXLOCK_GROUP=$OTHER run -125 new_host_runs
  [[ $output == *"DEXLOCK_GROUP names group $OTHER, but "*" belongs to group $group"* ]]
  echo "$group" >conf/group
  new_host_runs
}

# bats test_tags=native
@test "a supervisor starts its package only after the ID has been corrected" {
  new_host_runs
  reported 'd["group"]' >right
  echo "$OTHER" >conf/group
  package web
  supervise a web
  eventually grep -q "names group $OTHER" web-a.err
  [ ! -e journal-web ]
  mv right conf/group
  eventually is_active a web
}
