# Two sites of version 0.8.0, each with a named group: three plain SSH servers that are listed without a user, with a client's
# saved state, and an upgraded PostgreSQL table in a schema of its own.
#
# The job "backup" has succeeded on 2027-01-09, and the lock "mail" has a finished key for each order.
# bats file_tags=plain
bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/postgresql.bash
load locks.bash

setup() {
  place_setup
  write_script make-backup <<<'touch "$PLACE/backed-up"'
}

teardown() {
  if [ -n "${SERVER-}" ]; then postgresql stop "$SERVER"; fi
  place_teardown
}

ssh_site() {
  tar -xzf "$BATS_TEST_DIRNAME/files-3-site.tar.gz" --no-same-owner
  for server in s1 s2 s3; do
    mkdir "$server"
    mv "files-3-site/$server" "$server/.dex-lock"
  done
  export DEXLOCK_CONF=$PLACE/files-3-site/conf DEXLOCK_STATE=$PLACE/files-3-site/client
  export LOCAL_SERVERS=$PLACE DEXLOCK_SSH=$BATS_TEST_DIRNAME/../lib/local-server DEXLOCK_KEEPER_IDLE=0
}

site_is_complete() { # LAST-ORDER
  locks_of_sixth_release_are_complete 3
  run -9 released_token --once "order-$1" --done-exit-code 9 mail
  [ "$(released_token --once "order-$(($1 + 1))" mail)" -gt "$1" ]
  backup_at '2027-01-09 20:00'
  [ ! -e backed-up ]
  backup_at '2027-01-10 03:07'
  [ -e backed-up ]
}

backup_at() { # TIME
  TZ=UTC "$BATS_TEST_DIRNAME/../lib/fake-time" "$1" dex-lock run --schedule '7 3 * * *' backup -- make-backup
}

@test "a named group of 0.8.0 on SSH servers without a user name opens with its client's state" {
  ssh_site
  site_is_complete 3
}

@test "that group also opens on a host with neither its name nor saved state" {
  ssh_site
  rm "$DEXLOCK_CONF/group"
  [ "$(on_new_host released_token nightly)" = 4 ]
}

@test "the group that a configuration of 0.8.0 names is still required" {
  ssh_site
  rm -r s?/.dex-lock
  run -125 on_new_host released_token nightly
  [[ $output == *fc9c9d9a18d6d47e83f07491* ]]
}

@test "an upgraded table of 0.8.0 opens in its own schema, with the keys that were left after an overflow" {
  postgresql_setup_file
  postgresql_setup
  # With another system identifier, the table would count as restored.
  system=$(postgresql sql "$SERVER" -At -c 'SELECT system_identifier FROM pg_control_system()')
  sed "s/7728880274030835261/$system/" "$BATS_TEST_DIRNAME/postgresql-4.sql" | postgresql sql "$SERVER" -c 'SET ROLE app' -f -
  configured "$URL?lock_schema=locks"
  echo ec5310bcf971edac04838a8f >conf/group
  site_is_complete 330
  run -9 released_token --once order-66 --done-exit-code 9 mail
  [ "$(released_token user:7)" = 2 ]
}
