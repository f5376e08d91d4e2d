# The commands on a real etcd cluster when it, or who runs it, fails them.
bats_require_minimum_version 1.5.0
load ../../lib/missing.bash

setup() {
  load ../../lib/etcd.bash
  etcd_setup
}

teardown() {
  etcd_teardown
}

within() {
  timeout --kill-after=5 "$@"
}

# bats test_tags=long
@test "with all members dead the lease is lost in time, and a command says so" {
  within 100 dex-lock run --timeout 5 x -- sh -c 'touch "$0/held"; sleep 1d' "$BATS_TEST_TMPDIR" 3>&- &
  holder=$!
  eventually 60 [ -e "$BATS_TEST_TMPDIR/held" ]
  kill -KILL "${pids[@]}"
  status=0
  wait "$holder" || status=$?
  [ "$status" -eq 121 ]
  run -1 --separate-stderr within 60 get-lock x
  [[ $stderr == *"no endpoint responds"* ]]
  run -1 within 60 dex-lock status
  run -124 --separate-stderr within 60 dex-lock run --try x -- true
}

@test "keys that were made in another cluster are refused" {
  get-lock x 5
  group=$(ctl get --print-value-only /dex-lock/v1/group)
  read -r version incarnation _ rest <<<"$group"
  ctl put /dex-lock/v1/group "$version $incarnation 0123456789abcdef $rest"
  run -78 --separate-stderr within 60 get-lock y
  [[ $stderr == *"its locks were created in cluster 0123456789abcdef"* ]]
  [ "${#stderr_lines[@]}" -eq 2 ]
  # Whoever has a lock there has it until its lease ends, and is told.
  run -0 --separate-stderr within 60 get-lock x 5
  echo "$stderr"
  eventually 60 eval 'status=0; get-lock x 5 2>"$BATS_TEST_TMPDIR/why" || status=$?; [ "$status" -eq 78 ]'
}

# The user `locks` with the right to our keys, and authentication switched on.
with_users() {
  ctl user add root:secret
  ctl user grant-role root root
  ctl user add locks:pass
  ctl role add locks
  ctl role grant-permission locks --prefix=true readwrite /dex-lock/v1/
  ctl user grant-role locks locks
  ctl auth enable
}

@test "no permission for the prefix is one clear line" {
  with_users
  run -77 --separate-stderr within 60 get-lock x
  [[ $stderr == *"permission denied"* ]]
  echo "locks:pass" >"$DEXLOCK_CONF/user"
  echo "etcd_user_file user" >"$DEXLOCK_CONF/options"
  within 60 get-lock x
  echo "etcd_prefix /other/" >>"$DEXLOCK_CONF/options"
  run -77 --separate-stderr within 60 get-lock y
  [[ $stderr == *"permission denied"*"/other/"* ]]
  # The first lock also has to create the group.
  ctl --user root:secret role grant-permission locks --prefix=true read /other/
  ctl --user root:secret role grant-permission locks readwrite /other/a /other/g
  ctl --user root:secret role grant-permission locks readwrite /other/h /other/z
  run ! on_host other within 60 dex-lock status
  [[ $output == *"cannot take locks"* ]]
}

# As root, who may see all.
beat_of() {
  ctl --user root:secret get --print-value-only "/dex-lock/v1/beat/$1#0"
}

renewed_since() {
  local now
  now=$(beat_of "$1")
  [ -n "$now" ] && [ "$now" != "$2" ]
}

@test "a holder keeps its lock when authentication is enabled, and when a user is added" {
  command -v openssl >/dev/null || skip_missing "openssl is not installed"
  cd "$BATS_TEST_TMPDIR"
  openssl genrsa -out jwt.key 2048 2>/dev/null
  openssl rsa -in jwt.key -pubout -out jwt.pub 2>/dev/null
  # etcd answers nobody while it hashes a new password. On a busy machine, the default cost uses up the lease.
  etcd_start_all_anew http --bcrypt-cost 4 --auth-token "jwt,pub-key=$PWD/jwt.pub,priv-key=$PWD/jwt.key,sign-method=RS256,ttl=10m"
  eventually 60 healthy
  echo "locks:pass" >"$DEXLOCK_CONF/user"
  echo "etcd_user_file user" >"$DEXLOCK_CONF/options"
  within 60 get-lock x
  dex-lock run --timeout 10 job -- sh -c 'touch held; until [ -e end ]; do sleep 0.1; done' 3>&- &
  holder=$!
  eventually 60 [ -e held ]
  with_users
  before=$(beat_of job)
  eventually 60 renewed_since job "$before"
  ctl --user root:secret user add another:pass
  before=$(beat_of job)
  eventually 60 renewed_since job "$before"
  touch end
  wait "$holder"
  within 60 get-lock x
}

@test "a sign-in that is answered just as it becomes overdue keeps its token" {
  command -v curl >/dev/null || skip_missing "curl is not installed"
  etcd_start_all_anew http --bcrypt-cost 4
  eventually 60 healthy
  get-lock x
  with_users
  echo "locks:pass" >"$DEXLOCK_CONF/user"
  echo "etcd_user_file user" >"$DEXLOCK_CONF/options"
  # The client wakes up to find both the reply and its expired timer.
  kill -STOP "${pids[@]}"
  dex-lock run y -- true 3>&- &
  client=$!
  sleep 0.5
  kill -STOP "$client"
  kill -CONT "${pids[@]}"
  sleep 1.5
  kill -CONT "$client"
  wait "$client"
  run -0 curl -sSf --noproxy '*' "http://127.0.0.1:"{"${ports[0]}","${ports[1]}","${ports[2]}"}/metrics
  # This is the code of "user name is empty".
  run -1 grep -E '^grpc_server_handled_total.*"InvalidArgument".*"Txn".* [1-9]' <<<"$output"
}

@test "a prefix whose keys could be those of a shorter one is refused" {
  echo "etcd_prefix /dex-lock/v1/lock/" >"$DEXLOCK_CONF/options"
  run -78 --separate-stderr get-lock x
  [[ $stderr == *"must not have a component named lock, beat, wait, mark or past"* ]]
  [ "${#stderr_lines[@]}" -eq 1 ]
}

@test "an endpoint that is no etcd or is dead costs no lock" {
  # Members talk among themselves at the first.
  echo "etcd://127.0.0.1:${ports[3]},127.0.0.1:1,$endpoints" >"$DEXLOCK_CONF/lock_servers"
  within 60 get-lock x
  within 60 release-lock x
}

# The cluster id follows from the addresses and the token, so it is the same one after this.
restore_snapshot() {
  local n
  for n in 1 2 3; do
    kill -KILL "${pids[n]}"
    wait "${pids[n]}" || true
    rm -r "$BATS_TEST_TMPDIR/m$n"
    ETCDCTL_API=3 etcdctl snapshot restore "$BATS_TEST_TMPDIR/snapshot" --name "m$n" --data-dir "$BATS_TEST_TMPDIR/m$n/data" \
      --initial-cluster "$members" --initial-cluster-token "t${ports[0]}" \
      --initial-advertise-peer-urls "http://127.0.0.1:${ports[n + 2]}" >/dev/null 2>&1 3>&-
  done
  for n in 1 2 3; do
    etcd_start "$n"
  done
  eventually 60 healthy
}

@test "a cluster that was restored from a snapshot is refused by who knew more" {
  get-lock x
  ETCDCTL_API=3 etcdctl --endpoints "127.0.0.1:${ports[0]}" snapshot save "$BATS_TEST_TMPDIR/snapshot" >/dev/null 2>&1 3>&-
  release-lock x
  token=$(get-lock --print-token y)
  dex-lock run --timeout 10 z -- sh -c 'touch "$0/held"; exec sleep 1d' "$BATS_TEST_TMPDIR" 3>&- &
  holder=$!
  eventually 60 [ -e "$BATS_TEST_TMPDIR/held" ]
  restore_snapshot
  status=0
  wait "$holder" || status=$?
  [ "$status" -eq 121 ]
  run -78 --separate-stderr within 60 get-lock new
  [[ $stderr == *"was restored from a snapshot (it is at revision "*", but was previously at "* ]]
  [[ $stderr == *"After restoring a snapshot"*"reset on purpose"*"dex-lock init-lock --new-group"* ]]
  [ "${#stderr_lines[@]}" -eq 2 ]
  # What docs/etcd.md says to do then.
  within 60 dex-lock restored --yes --above "$token"
  within 60 init-lock --new-group
  [ "$(get-lock --print-token new)" -gt $((1 << 40)) ]
  [ "$(on_host other get-lock --print-token y)" -gt $((1 << 40)) ]
}

@test "a host without saved state cannot detect a restore, and repeats a token" {
  get-lock x
  release-lock x
  ETCDCTL_API=3 etcdctl --endpoints "127.0.0.1:${ports[0]}" snapshot save "$BATS_TEST_TMPDIR/snapshot" >/dev/null 2>&1 3>&-
  token=$(get-lock --print-token x 600)
  restore_snapshot
  [ "$(on_host other within 60 get-lock --print-token x)" -eq "$token" ]
}

@test "raised tokens keep their holders, and survive the loss of the group's key" {
  get-lock --owner me idle # A lock with the outcome of a run would never expire.
  release-lock --owner me idle
  record=$(ctl get --print-value-only /dex-lock/v1/lock/idle)
  { echo; for n in {1..100}; do echo "put /dex-lock/v1/lock/idle$n \"$record\""; done; echo; echo; } | ctl txn >/dev/null
  dex-lock run x -- sh -c 'touch "$0/held"; until [ -e "$0/raised" ]; do sleep 0.1; done' "$BATS_TEST_TMPDIR" 3>&- &
  holder=$!
  eventually 60 [ -e "$BATS_TEST_TMPDIR/held" ]
  within 60 dex-lock restored --yes --above $((7 << 40))
  # The copies have no history, as if a snapshot had missed their last use.
  [[ $(dex-lock prune --idle 1d --dry-run 'idle?*' 2>&1) == *" 100 used in the last"* ]]
  # Released clients need the rewritten records, and idle records must still expire.
  [ "$(ctl get --prefix /dex-lock/v1/lock/idle | grep -c 'p=9\.')" -eq 101 ]
  [[ $(ctl get -w json /dex-lock/v1/lock/idle) == *'"lease":'* ]]
  [[ $(ctl get -w json /dex-lock/v1/lock/x) != *'"lease":'* ]]
  run -1 on_host other get-lock x
  touch "$BATS_TEST_TMPDIR/raised"
  wait "$holder"
  [ $(($(on_host other get-lock --print-token x) >> 40)) -eq 8 ]

  ctl del /dex-lock/v1/group
  run -78 dex-lock restored --yes
  within 60 dex-lock restored --yes --above 1
  within 60 init-lock --new-group
  [ $(($(get-lock --print-token idle) >> 40)) -eq 9 ]
}

inspection_writes_nothing() {
  local before command
  before=$(ctl get -w fields none | grep Revision)
  for command in list 'show-lock x' 'show-lock new' 'history x' 'value x' 'check --succeeded-within 1h x'; do
    read -ra words <<<"$command"
    run within 60 dex-lock "${words[@]}"
    echo "$command: $status $output"
    [ "$status" -ne 64 ]
    [ "$(ctl get -w fields none | grep Revision)" = "$before" ]
  done
  before=$(ctl get --prefix '')
  for command in status doctor; do
    run within 60 dex-lock "$command"
    [ "$(ctl get --prefix '')" = "$before" ]
  done
}

@test "inspection commands do not write to etcd, and the write check leaves no key" {
  inspection_writes_nothing
  dex-lock run x -- true
  inspection_writes_nothing
  run -78 dex-lock restored --yes
  within 60 dex-lock restored --yes --above 1
  inspection_writes_nothing
}

# bats test_tags=long
@test "the record of a held lock that was removed lets nobody in" {
  dex-lock run --timeout 10 x -- sh -c 'touch "$0/held"; exec sleep 1d' "$BATS_TEST_TMPDIR" 3>&- &
  holder=$!
  eventually 60 [ -e "$BATS_TEST_TMPDIR/held" ]
  ctl del /dex-lock/v1/lock/x
  run -1 --separate-stderr on_host other within 60 get-lock x
  [[ $stderr == *"the record of lock x was removed while it was held; after its holder has exited, remove the keys /dex-lock/v1/beat/x#*"* ]]
  status=0
  wait "$holder" || status=$?
  [ "$status" -eq 121 ]
  ctl del --prefix /dex-lock/v1/beat/x#
  on_host other within 60 get-lock x
}

@test "a record that this program did not write is left alone" {
  get-lock x
  release-lock x
  ctl put /dex-lock/v1/lock/x garbage
  run -1 --separate-stderr within 60 get-lock x
  [[ $stderr == *"the keys of lock x under /dex-lock/v1/ are not in dex-lock's format"* ]]
  [ "$(ctl get --print-value-only /dex-lock/v1/lock/x)" = garbage ]
  get-lock y
}

@test "keys that were removed are not taken for a new beginning" {
  get-lock x
  release-lock x
  ctl del --prefix /dex-lock/v1/
  run -78 --separate-stderr within 60 get-lock x
  [ "${#stderr_lines[@]}" -eq 2 ]
  [[ ${stderr_lines[1]} == *"After restoring a snapshot"* ]]
}

@test "without the plugin each command says what is missing" {
  mkdir "$BATS_TEST_TMPDIR/bin"
  cp "$DEXLOCK_BIN/dex-lock" "$BATS_TEST_TMPDIR/bin"
  ln -s dex-lock "$BATS_TEST_TMPDIR/bin/get-lock"
  run -78 --separate-stderr "$BATS_TEST_TMPDIR/bin/get-lock" x
  [[ $stderr == *"libdexlock_etcd-"*".so was not found"*"; install the package dex-lock-etcd"* ]]
  [ "${#stderr_lines[@]}" -eq 2 ]
  run -125 "$BATS_TEST_TMPDIR/bin/dex-lock" run x -- true
}

@test "out of space is one clear line, and passes" {
  get-lock x
  etcd_start_all_anew http --quota-backend-bytes 4096
  eventually 60 healthy_or_full
  run -1 --separate-stderr within 60 get-lock y
  [[ $stderr == *"out of space"*"compact and defragment etcd, then disarm"* ]]
  [ "${#stderr_lines[@]}" -eq 2 ]
  run -1 within 60 dex-lock status
  [[ $output == *"out of space"* ]]
  etcd_start_all_anew http
  eventually 60 ctl alarm disarm
  eventually 60 get-lock y
  eventually 60 get-lock x
}

healthy_or_full() {
  ctl get /dex-lock/v1/group >/dev/null 2>&1
}

# A new authority, and certificates of it for the members and their clients, in the files where the old ones are.
make_certificates() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=authority \
    -keyout authority.key -out authority.pem 2>/dev/null
  for who in member client; do
    openssl req -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj "/CN=$who" -keyout "$who.key" -out "$who.csr" 2>/dev/null
    echo "subjectAltName=IP:127.0.0.1" >ext
    openssl x509 -req -in "$who.csr" -CA authority.pem -CAkey authority.key -CAcreateserial -days 2 -extfile ext \
      -out "$who.pem" 2>/dev/null
  done
}

with_tls() {
  command -v openssl >/dev/null || skip_missing "openssl is not installed"
  cd "$DEXLOCK_CONF" || return
  make_certificates
  etcd_start_all_anew https --cert-file "$PWD/member.pem" --key-file "$PWD/member.key" \
    --trusted-ca-file "$PWD/authority.pem" --client-cert-auth
  echo "etcds://$endpoints" >lock_servers
  printf '%s\n' "tls_authority authority.pem" "tls_certificate client.pem" "tls_key client.key" >options
  eventually 60 get-lock x
}

@test "with TLS: certificates on both sides, and one clear line without" {
  with_tls
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=stranger \
    -keyout stranger.key -out stranger.pem 2>/dev/null
  printf '%s\n' "tls_authority stranger.pem" "tls_certificate client.pem" "tls_key client.key" >options
  run --separate-stderr within 60 get-lock y
  echo "$stderr"
  [ "$status" -eq 77 ]
  [[ $stderr == *"check the client and server certificates"* ]]
  [ "${#stderr_lines[@]}" -eq 2 ]
  printf '%s\n' "tls_authority authority.pem" "tls_certificate stranger.pem" "tls_key stranger.key" >options
  run -77 --separate-stderr within 60 get-lock y
  [[ $stderr == *"certificate verification failed (TLS was refused"* ]]
  [ "${#stderr_lines[@]}" -eq 2 ]
  openssl x509 -req -in client.csr -CA authority.pem -CAkey authority.key -days -1 -out expired.pem 2>/dev/null
  printf '%s\n' "tls_authority authority.pem" "tls_certificate expired.pem" "tls_key client.key" >options
  run -125 --separate-stderr within 60 dex-lock run y -- true
  [[ $stderr == *"the local certificate has expired"* ]]
}

@test "with TLS: an authority that another one has signed is enough, and a key with a passphrase is explained" {
  with_tls
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -subj /CN=root \
    -keyout root.key -out root.pem 2>/dev/null
  openssl req -new -key authority.key -subj /CN=authority -out authority.csr
  echo "basicConstraints=CA:TRUE" >ext
  openssl x509 -req -in authority.csr -CA root.pem -CAkey root.key -CAcreateserial -days 2 -extfile ext \
    -out signed.pem 2>/dev/null
  printf '%s\n' "tls_authority signed.pem" "tls_certificate client.pem" "tls_key client.key" >options
  within 60 get-lock y
  openssl pkey -in client.key -aes128 -passout pass:secret -out client.locked
  printf '%s\n' "tls_authority signed.pem" "tls_certificate client.pem" "tls_key client.locked" >options
  run -78 --separate-stderr within 60 get-lock z
  [[ $stderr == *"is protected by a passphrase"*"openssl pkey -in $PWD/client.locked -out $PWD/client.locked.plain"* ]]
}

# bats test_tags=long
@test "who holds a lock goes on with a certificate that was renewed meanwhile" {
  with_tls
  # shellcheck disable=SC2016  # the job's shell is to expand it
  dex-lock run --timeout 60 job -- sh -c 'while dex-lock remaining >new; do mv new left; sleep 0.2; done' 3>&- &
  pids[4]=$!
  over() {
    [ -s left ] && [ "$(sed 's/[^0-9].*//' left)" -gt "$1" ]
  }
  under() {
    ! over "$1"
  }
  eventually 60 over 50
  for n in 1 2 3; do
    kill -KILL "${pids[n]}"
  done
  eventually 60 under 45
  make_certificates
  etcd_start_all_anew https "${etcd_options[@]}"
  eventually 60 over 50
}
