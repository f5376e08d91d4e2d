# Every kind of store accepts the commands of docs/recipes.md, with its default settings.
# ../cli/recipes.bats tests what each recipe achieves.

bats_require_minimum_version 1.5.0
load ../cli/place.bash
load ../cli/recipes.bash
load sshd.bash
load postgresql.bash
load kubernetes.bash
load s3.bash
load job_table.bash

teardown() {
  [ -z "${KIND-}" ] || table_teardown
  [ -z "${HAS_CLUSTER-}" ] || kubernetes_teardown_file
  s3_teardown_file
}

follow_recipes() {
  local name
  for name in deploy.sh smoke-test.sh migrate.sh terraform rsync; do
    write_script "$name" <<<"echo $name >>journal"
    ln -s "bin/$name" .
  done
  recipe_block pipeline 1 >steps
  DEXLOCK_AS=pipeline-1 sh -ex steps
  {
    recipe Reboot | sed -n '/dex-lock/ { s/%H/web1/; s/^ExecStart=//p }'
    recipe 'by hand' | sed -n 's/^\$ //p' | sed '/--try/ s/$/ || [ $? = 124 ]/'
    recipe_block warning 1
    recipe_block migrations 1 | grep -v DEXLOCK_SERVERS
    recipe_block Terraform 1
  } >others
  within "$PATIENCE" sh -ex others
  [ "$(xargs <journal)" = 'deploy.sh smoke-test.sh rsync migrate.sh terraform' ]
  dex-lock check mirror --succeeded-within 1h
  dex-lock run --try --also reboot staging -- true
}

@test "the recipes run on native servers" {
  table_setup native
  follow_recipes
}

@test "the recipes run on PostgreSQL" {
  table_setup postgresql
  sed -i 's/?max_timeout=.*//' "$DEXLOCK_CONF/lock_servers"
  follow_recipes
}

@test "the recipes run on etcd" {
  table_setup etcd
  follow_recipes
}

# bats test_tags=long
@test "the recipes run on SSH servers" {
  table_setup ssh
  follow_recipes
}

# bats test_tags=long
@test "the recipes run on Kubernetes" {
  HAS_CLUSTER=1
  kubernetes_setup_file
  table_setup kubernetes
  follow_recipes
}

# bats test_tags=long
@test "the recipes run on S3" {
  s3_setup_file
  table_setup s3
  follow_recipes
}
