# Locks that version 0.1.0 has left: tests/released has a small store of each kind, from a host that has died with it.
bats_require_minimum_version 1.5.0
load locks.bash

setup() {
  load ../lib/place.bash
  place_setup
  RELEASED=$BATS_TEST_DIRNAME/.
  export DEXLOCK_KEEPER_IDLE=0
}

teardown() {
  if [ -n "${SSHD_DIR-}" ]; then sshd_teardown; fi
  if [ -n "${pids-}" ]; then etcd_teardown; fi
  if [ -n "${SERVER-}" ]; then postgresql stop "$SERVER"; fi
  if [ -n "${uses_kubernetes-}" ]; then kubernetes_teardown_file; fi
  if [ -n "${S3_DIR-}" ]; then s3_teardown_file; fi
  place_teardown
}

# released NAME DIRECTORY: the store of that name is there.
released() {
  tar -xzf "$RELEASED/$1.tar.gz" --no-same-owner -C "$PLACE"
  [ "$PLACE/$1" = "$2" ] || mv "$PLACE/$1" "$2"
}

# listed: name, state and token of each lock, and on which host its holder is.
# The samples' holders stopped renewing long ago, so a lapsed lock counts as held.
listed() {
  dex-lock list | awk 'NR > 1 { sub(/^lapsed$/, "held", $2); print $1, $2, $3, match($0, /@web[0-9]/) ? substr($0, RSTART + 1, 4) : "-" }'
}

# lists: those on stdin. Lock servers may take longer to greet than one call waits.
lists() {
  local expected
  expected=$(cat)
  is_listed() { [ "$(listed)" = "$expected" ]; }
  wait_for "$PATIENCE" is_listed || diff <(echo "$expected") <(listed)
}

token_of_run() {
  within "$PATIENCE" dex-lock run "$@" sh -c 'echo "$DEXLOCK_TOKEN"'
}

# is_refused LOCK WHY
is_refused() {
  ! get-lock --verbose --owner me "$1" 2>said && grep -q "$2" said
}

# What is closed stays closed, and says why.
paused_and_moved() {
  wait_for "$PATIENCE" is_refused paused 'on hold: disk swap'
  wait_for "$PATIENCE" is_refused moved 'moved to group .*: dir:/srv/elsewhere'
}

@test "a store of the format lmdb 1" {
  released lmdb-1 "$PLACE/store"
  one_store
  lists <<'END'
failover/web held 1 web1
failover/web/control free 1 -
failover/web/host/web1 held 1 web1
held held 1 web1
moved closed 1 -
nightly free 3 -
paused closed 0 -
permits held 1 web1
readers held 1 web1
END
  paused_and_moved
  [ "$(dex-lock history nightly | grep -c 'released *root@web1')" -eq 3 ]
  dex-lock failover status web | grep -q '^web *running, maintenance *web1 .* 2026-12-2'
  [ "$(token_of_run nightly)" = 4 ]
  [ "$(token_of_run readers)" = 2 ]
  run -1 get-lock --owner other held
  dex-lock unfreeze paused
  [ "$(token_of_run paused)" = 1 ]
  lock-server-init "$PLACE/store"
}

# Where programs are upgraded while a script holds a lock.
@test "an owner's file: whoever had a lock still has it" {
  released lmdb-1 "$PLACE/store"
  one_store
  get-lock --owner me nightly 600
  # As of this boot and this moment.
  made=$(echo "$DEXLOCK_STATE"/state/owners/nightly/*)
  mkdir "$DEXLOCK_STATE/state/owners/held"
  awk -v texts="$RELEASED/texts" '
    /^owner / { sub(/ of nightly$/, " of held") }
    /^1 / {
      start = $7 " " $8
      while ($1 != "owner") { getline <texts }
      sub(/^owner /, "")
      sub($7 " " $8, start)
    }
    { print }' "$made" >"$DEXLOCK_STATE/state/owners/held/${made##*/}"
  [ "$(get-lock --owner me --print-token held 600)" = 1 ]
  release-lock --owner me held
  [ "$(token_of_run held)" = 2 ]
}

@test "a store of the format lmdb 2, whose server was killed: what only its log has counts" {
  released lmdb-2 "$PLACE/store-a"
  serve a --listen "unix:$PLACE/a.sock"
  configured "unix:$PLACE/a.sock"
  lists <<'END'
held held 3 web1
nightly free 4 -
paused closed 0 -
permits held 1 web1
readers free 1 -
END
  [ "$(dex-lock history nightly | grep -c 'released *root@web1')" -ge 3 ]
  [ "$(token_of_run nightly)" = 5 ]
  [ "$(token_of_run permits)" = 2 ]
}

@test "a store of plain files" {
  load ../lib/sshd.bash
  sshd_setup 1
  export DEXLOCK_CONF=$PLACE/conf
  write_conf "$DEXLOCK_CONF" s1
  # This host has used them: nothing is formed anew where they are blank.
  mkdir -p "$DEXLOCK_STATE/state/groups"
  echo 0309c53f968cc6bcee2eaf01 >"$DEXLOCK_STATE/state/groups/8c7a012c00853c3dea54f8e14f8e7bc1"
  wait_for "$PATIENCE" is_refused nightly 'this host last used .* as group 0309c53f968cc6bcee2eaf01.* empty'
  sshd_wait_idle 1
  rm -rf "$(server_home 1)/locks"
  released files-1 "$(server_home 1)/locks"
  lists <<'END'
held held 1 web1
moved closed 1 -
nightly free 3 -
paused closed 0 -
permits held 1 web1
readers held 1 web1
END
  paused_and_moved
  [ "$(token_of_run nightly)" = 4 ]
  [ "$(token_of_run held)" = 2 ]
  [ "$(token_of_run readers)" = 2 ]
}

restore_keys() { # SAMPLE CLUSTER-ID REVISIONS
  local cluster key value
  load ../lib/etcd.bash
  etcd_setup
  # Its id is another one here, and its revision lower.
  DEXLOCK_STATE=$PLACE/other init-lock
  cluster=$(ctl get --print-value-only /dex-lock/v1/group | cut -d' ' -f3)
  for _ in $(seq "$3"); do ctl put revision x >/dev/null; done
  while read -r key value; do
    ctl put "$key" "${value/$2/$cluster}" >/dev/null
  done <"$RELEASED/$1"
}

@test "the keys of an etcd cluster" {
  restore_keys etcd-1 babc9795b64f03e3 30
  lists <<'END'
held held 27 web1
moved closed 20 -
nightly free 8 -
paused closed 17 -
permits held 13 web1
readers held 15 web1
END
  paused_and_moved
  [ "$(dex-lock history nightly | grep -c 'released *root@web1')" -eq 3 ]
  [ "$(token_of_run nightly)" -gt 8 ]
  [ "$(token_of_run held)" -gt 27 ]
}

@test "the highest token that a guarded file has seen" {
  echo 'dex-lock-token 1 job 7' >.file.dex-lock-token
  run -121 dex-lock guard --name job --token 6 file -- touch ran
  dex-lock guard --name job --token 7 file -- true
  [ ! -e ran ]
}

# Version 0.2.0 wrote the next two stores. Each was one of three servers, and then became the only one.
second_epoch_is_complete() {
  wait_for "$PATIENCE" is_refused paused 'on hold: disk swap'
  [ "$(dex-lock value import)" = offset-1000 ]
  run -1 get-lock --owner other held
  [ "$(token_of_run nightly)" = 1099511627781 ]
}

@test "a store of the format lmdb 3, whose server was killed" {
  released lmdb-3 "$PLACE/store-a"
  serve a --listen "unix:$PLACE/a.sock"
  configured "unix:$PLACE/a.sock"
  second_epoch_is_complete
  listed | grep -q '^last held '
  lock-server-init "$PLACE/store-a"
}

@test "a store of the format files 2" {
  load ../lib/sshd.bash
  sshd_setup 1
  export DEXLOCK_CONF=$PLACE/conf
  write_conf "$DEXLOCK_CONF" s1
  released files-2 "$(server_home 1)/locks"
  second_epoch_is_complete
  lock-server-init "$(server_home 1)/locks"
}

@test "a store of the format lmdb 4, whose server was killed" {
  released lmdb-4 "$PLACE/store-a"
  serve a --listen "unix:$PLACE/a.sock"
  configured "unix:$PLACE/a.sock"
  locks_of_third_release_are_complete 4
  lock-server-init "$PLACE/store-a"
}

@test "a store of the format files 3" {
  load ../lib/sshd.bash
  sshd_setup 1
  export DEXLOCK_CONF=$PLACE/conf
  write_conf "$DEXLOCK_CONF" s1
  released files-3 "$(server_home 1)/locks"
  locks_of_third_release_are_complete 4
  lock-server-init "$(server_home 1)/locks"
}

@test "a native store of version 0.5.0 with schedules and a mount record, whose server was killed" {
  released lmdb-4-schedules "$PLACE/store-a"
  serve a --listen "unix:$PLACE/a.sock"
  configured "unix:$PLACE/a.sock"
  locks_of_fifth_release_are_complete 2 2
  lock-server-init "$PLACE/store-a"
}

@test "plain files of version 0.5.0 with schedules" {
  load ../lib/sshd.bash
  sshd_setup 1
  export DEXLOCK_CONF=$PLACE/conf
  write_conf "$DEXLOCK_CONF" s1
  released files-3-schedules "$(server_home 1)/locks"
  locks_of_fifth_release_are_complete 2 2
  lock-server-init "$(server_home 1)/locks"
}

# The round of "busy" is just above 2^31, and the round of "worn" is just above 2^61.
@test "a native store of version 0.6.0 with large rounds, jobs and reservations, whose server was killed" {
  released lmdb-2-rounds "$PLACE/store-a"
  serve a --listen "unix:$PLACE/a.sock"
  configured "unix:$PLACE/a.sock"
  [ "$(released_token busy)" = 3 ]
  [ "$(released_token worn)" = 3 ]
  jobs_of_sixth_release_are_complete 2
  lock-server-init "$PLACE/store-a"
}

# Makes a local process the only SSH server. Its home directory is s1.
local_server() {
  export LOCAL_SERVERS=$PLACE DEXLOCK_SSH=$BATS_TEST_DIRNAME/../lib/local-server
  mkdir s1
  configured s1
}

@test "plain files of version 0.6.0 on Cygwin" {
  unshare --mount true || skip "a stand-in needs root and mount namespaces"
  local_server
  released files-mutex-1 s1/.dex-lock
  export DEXLOCK_SSH="$BATS_TEST_DIRNAME/../platforms/stand-ins/stand-in cygwin $DEXLOCK_SSH"
  TMPDIR=$PLACE locks_of_sixth_release_are_complete 3 3>&- 4>&-
  [ "$(<s1/.dex-lock/format)" = 'dex-lock files-mutex 1' ]
}

@test "plain files of version 0.8.0 with the ticket of a killed waiter" {
  local_server
  released files-3-tickets s1/.dex-lock
  locks_of_sixth_release_are_complete 3
  [ "$(released_token wanted)" = 2 ]
}

# The installation's own directory has an empty store that is marked as moved. The files of "nightly" are at version 2,000,000,001.
@test "plain files of version 0.6.0 next to an installation, with a version above two billion" {
  local_server
  released files-1-installation s1/suite
  echo suite/dex-lock >conf/remote_path
  locks_of_sixth_release_are_complete 4
  compgen -G 's1/suite/dex-lock.locks/dex-lock-store/*.e1/nightly/p.200000000[2-9].*'
  [ "$(<s1/suite/dex-lock/format)" = 'dex-lock moved 1' ]
  [ ! -e s1/suite/dex-lock/proposed ]
}

# The sample has one refused login, and a pending login whose report is a second refusal. Only both together cause a pause.
@test "the SSH logins that version 0.6.0 has recorded still count" {
  local ledger credentials sample=logins-1/0801fa71a996b2721b1c8e5c
  released logins-1 "$PLACE/logins-1"
  write_script refuse <<<'touch "$PLACE/tried"; echo "me@s1: Permission denied (publickey)." >&2; exit 255'
  export DEXLOCK_SSH=refuse
  configured s1
  # The file's name, its header and the digest of the credentials depend on the host, so a first login provides them.
  run -78 get-lock --owner me a 600 0 60
  ledger=$(compgen -G "$DEXLOCK_STATE/state/ssh/*.lock")
  ledger=${ledger%.lock}
  credentials=$(awk -F '"' 'NF > 1 { print $2; exit }' "$ledger")
  rm tried "$ledger".*
  sed -i 1q "$ledger"
  # The sample's times move a minute into the future, so that the pause outlasts a slow test.
  sed -E "1d; s/a3417cd70f1be2bfc274cf44/$credentials/; s/\b123[0-9]{4}\b/$(($(now_ms) + 60000))/g" "$sample" >>"$ledger"
  cp "$sample.c4d9686b70e4" "$ledger.c4d9686b70e4"
  run -78 get-lock --owner me a 600 0 60
  [[ $output == *'locks@s1: Permission denied'*'waits 20 s between attempts'* ]]
  [ ! -e tried ]
}

@test "etcd keys of version 0.5.0 with schedules and outcomes" {
  restore_keys etcd-1-schedules 7f0badb906a0ed37 30
  locks_of_fifth_release_are_complete 7 19
  dex-lock history twice | grep -q 'failed  *exit 1 on web1'
}

# Records this server, database and table in a sample, which would otherwise count as restored.
adopt_table() { # DATABASE
  postgresql sql "$SERVER" -d "$1" \
    -c "UPDATE dex_lock SET value = regexp_replace(value, ' \\d{19} ', ' ' || system_identifier || ' ')
          FROM pg_control_system() WHERE key IN ('root', 'origin')" \
    -c "UPDATE dex_lock SET value = regexp_replace(value, ' \\d+ (\\w+) \\d+ ', ' ' || oid || ' \\1 ' || dex_lock.tableoid || ' ')
          FROM pg_database WHERE key = 'origin' AND datname = current_database()"
}

restore_table() { # SAMPLE
  load ../lib/postgresql.bash
  postgresql_setup_file
  postgresql_setup
  postgresql sql "$SERVER" -U app -o /dev/null <"$RELEASED/$1"
  adopt_table app
}

@test "a table in PostgreSQL" {
  restore_table postgresql-1.sql
  configured "$URL"
  locks_of_third_release_are_complete 1
}

@test "a table of version 0.5.0 with a schedule and a raised wait" {
  restore_table postgresql-1-schedules.sql
  configured "$URL?max_timeout=900s"
  run dex-lock check --json nightly
  [[ $output == *'"schedule":{"expression":"7 3 * * *","zone":"UTC"'* ]]
  dex-lock list | grep -q '^twice  *free .*failed with exit status 1 on web1.*last success: 2026-12-29'
  dex-lock doctor | grep -q 'blocked for 15 min'
  [ "$(released_token --timeout 15min long)" = 2 ]
}

# Its root has the format 2, because it was restored into the second epoch and its failovers are declared lossless.
@test "a restored table of version 0.6.0 with jobs and reservations" {
  restore_table postgresql-2.sql
  configured "$URL?max_timeout=40s"
  jobs_of_sixth_release_are_complete 1099780063235
  [ "$(released_token unused)" -gt $((2 ** 40 + 5)) ]
  run dex-lock doctor --clock-time 0
  [[ $output == *'failover is declared lossless'* ]]
}

# "nightly" was registered before the upgrade and "user:7" after it. "pruned" had reached token 3.
@test "an upgraded table of version 0.8.0" {
  restore_table postgresql-3.sql
  configured "$URL"
  locks_of_sixth_release_are_complete 3
  [ "$(released_token pruned)" -gt 3 ]
  postgresql sql "$SERVER" -c "DELETE FROM dex_lock WHERE key = 'lock/held'"
  run -1 get-lock --owner other held # The registry still protects the holder of a deleted row.
  [ "$(released_token user:7)" = 3 ]
}

# "nightly" has run three times, and a job holds "held".
@test "a table of version 0.9.0, in its own schema" {
  restore_table postgresql-5.sql
  configured "$URL"
  locks_of_sixth_release_are_complete 3
  [ "$(released_token pruned)" -gt 3 ]
  [ "$(dex-lock database --upgrade --yes)" = 'the table was upgraded already' ]
}

# Each table has a database of its own, so that the upgrades can wait at the same time.
@test "the tables of all releases open in both schemas, and keep their locks in an upgrade" {
  local sample schema name names=()
  local -A before
  load ../lib/postgresql.bash
  postgresql_setup_file
  postgresql_setup
  configured "$URL"
  for sample in "$RELEASED"/postgresql-*.sql; do
    for schema in public locks; do
      name=$(basename "$sample" .sql)-$schema
      names+=("$name")
      postgresql sql "$SERVER" -c "CREATE DATABASE \"$name\" OWNER app"
      { echo 'CREATE SCHEMA locks;' && sed -E "/^CREATE SCHEMA/d; s/(public|locks)\.dex_lock/$schema.dex_lock/" "$sample"; } |
        postgresql sql "$SERVER" -d "$name" -U app -o /dev/null
      adopt_table "$name"
      export DEXLOCK_SERVERS=${URL%/app}/$name
      before[$name]=$(released_token --try nightly)
      listed >"$PLACE/$name.listed"
      [ "$(wc -l <"$PLACE/$name.listed")" -gt 2 ]
      beside "$name" dex-lock database --upgrade --yes
    done
  done
  for name in "${names[@]}"; do
    export DEXLOCK_SERVERS=${URL%/app}/$name
    [ "$(status_of "$name")" = 0 ]
    [[ $(postgresql sql "$SERVER" -d "$name" -c "SELECT value FROM locks.dex_lock WHERE key = 'root'") == 'dex-lock-root-4 '* ]]
    listed | diff "$PLACE/$name.listed" -
    [ "$(released_token --try nightly)" = $((before[$name] + 1)) ]
  done
}

@test "the Leases of a Kubernetes namespace" {
  load ../lib/kubernetes.bash
  uses_kubernetes=1
  kubernetes_setup_file
  kubernetes_setup
  kube create --validate=false -f "$RELEASED/kubernetes-1.json"
  locks_of_third_release_are_complete 1
}

# shellcheck disable=SC2154  # s3_setup sets bucket.
@test "the objects of an S3 bucket" {
  load ../lib/s3.bash
  s3_setup_file
  s3_setup
  s3 load "$bucket" <"$RELEASED/s3-1.json"
  [ "$(dex-lock value db/main)" = escaped ]
  locks_of_third_release_are_complete 1
}
