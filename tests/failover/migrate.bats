# Packages keep their state while `dex-lock migrate` moves their locks under running supervisors.

bats_require_minimum_version 1.5.0
load ../lib/cluster.bash

setup() {
  cluster_setup
  mkdir old new
  cp conf/lock_servers old/
  echo "dir:$PLACE/new-store" >new/lock_servers
  PACKAGE_TIMEOUT=20 package web # One case waits for a renewal.
  supervise a web
  eventually is running a web
  supervise b web
  eventually is standby b web
}

teardown() { cluster_teardown; }

switch_to() {
  cp "$1/lock_servers" conf/lock_servers.new
  mv conf/lock_servers.new conf/lock_servers
}

# Only a complete move with --all lets a host switch its list without this step.
accept_new_group() {
  init-lock --new-group
  on a init-lock --new-group
  on b init-lock --new-group
}

starts() { grep -c ^start journal-web; }

# A supervisor that reports a new digest to the current servers has also read the settings there.
both_follow() {
  local host before
  for host in a b; do
    eventually is standby "$host" web
    for _ in 1 2; do
      before=$(settings_of "$host" web)
      sed -i "s/^pace.*/pace = 0.$((++RELOADS + 500))/" conf/failover/web.conf
      on "$host" dex-lock failover reload web
      eventually has_other_settings "$host" "$before"
    done
  done
}

# shellcheck disable=SC2317 # It is called through `eventually`.
has_other_settings() { [ "$(settings_of "$1" web)" != "$2" ]; }

# shellcheck disable=SC2317 # It is called through `eventually`.
both_report() { [ "$(dex-lock failover status --json | grep -o '"alive": *true' | wc -l)" -eq 2 ]; }

@test "a stopped package in maintenance keeps both settings through migrate --all and back" {
  dex-lock failover stop web
  dex-lock failover maintenance web on
  dex-lock migrate --all --to new
  run -1 dex-lock failover status web
  [[ $output == *"failover/web/control) have moved"*"switch this host to the new configuration"* ]]
  run -0 dex-lock failover status
  [[ $output == *"may be wrong"*"failover/web/control) have moved"* && $output != *"no supervisor"* ]]
  switch_to new
  both_follow
  [[ $(dex-lock value failover/web/control) == *" run=no maintenance=yes "* ]]
  dex-lock migrate --all --to old
  switch_to old
  both_follow
  dex-lock failover maintenance web off
  both_follow
  [ "$(starts)" -eq 1 ]
  dex-lock failover start web
  never_two web
}

@test "a package that is moved by name takes its settings along" {
  run -1 dex-lock migrate --to new failover/web
  [[ $output == *"stop it with dex-lock failover stop web"* ]]
  dex-lock failover stop web
  dex-lock migrate --to new failover/web
  switch_to new
  accept_new_group
  both_follow
  [ "$(starts)" -eq 1 ]
  dex-lock failover start web
  never_two web
}

@test "a running package keeps running until it is stopped through the new servers" {
  beside migration dex-lock migrate --all --to new --wait 1h
  eventually grep -q 'switch your clients' migration.err
  switch_to new
  eventually is running a web
  eventually is standby b web
  DEXLOCK_CONF=$PLACE/old wait_for_renewal web
  runs migration
  [ "$(grep -c . journal-web)" -eq 1 ]
  dex-lock failover stop web
  not alive a web
  [ "$(status_of migration)" -eq 0 ]
  dex-lock failover start web
  [ "$(starts)" -eq 2 ]
  never_two web
}

@test "a stopped package stays stopped if the migration is canceled halfway" {
  dex-lock failover stop web
  dex-lock freeze failover/web/control
  run -1 dex-lock migrate --all --to new
  switch_to new
  eventually both_report
  [ "$(starts)" -eq 1 ]
  switch_to old
  dex-lock migrate --give-up
  accept_new_group
  dex-lock unfreeze failover/web/control
  DEXLOCK_CONF=$PLACE/new dex-lock unfreeze --force failover/web/control
  dex-lock migrate --from new --to old failover/web/host/a failover/web/host/b failover/web
  both_follow
  [ "$(starts)" -eq 1 ]
  dex-lock failover start web
  never_two web
}
