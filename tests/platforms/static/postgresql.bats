# The libpq inside the static program, against a real server that requires TLS and a password. Run this file with
# static-commands.

bats_require_minimum_version 1.5.0
load ../../lib/place.bash
load ../../lib/served.bash
load ../../lib/postgresql.bash
load ../../lib/missing.bash

setup_file() {
  export PLACE=$BATS_FILE_TMPDIR SERVER=$BATS_FILE_TMPDIR/server URL
  postgresql available >/dev/null || return 0
  URL=$(postgresql start "$SERVER" 0)
  URL=${URL/app@127.0.0.1/guarded@localhost}
  postgresql sql "$SERVER" -c "CREATE ROLE guarded LOGIN PASSWORD 'open sesame' IN ROLE app"
  authority ca
  authority stranger
  certificate localhost ca
  local data=$SERVER/files/data
  cp "$PLACE/localhost.pem" "$data/server.crt"
  install -m 600 "$PLACE/localhost.key" "$data/server.key"
  chown --reference "$data" "$data"/server.{crt,key}
  printf '%s\n' 'hostssl app guarded all scram-sha-256' 'host all postgres all trust' >"$data/pg_hba.conf"
  postgresql configure "$SERVER" ssl=on
  postgresql restart "$SERVER" fast
}

teardown_file() {
  postgresql stop "$SERVER"
}

setup() {
  place_setup
  [ -n "$URL" ] || skip_missing "PostgreSQL is not installed"
  unset "${!PG@}"
  export DEXLOCK_SERVERS="$URL?sslmode=verify-full&channel_binding=require" PGSSLROOTCERT=$BATS_FILE_TMPDIR/ca.pem
  (umask 077 && echo 'localhost:*:app:guarded:open sesame' >"$HOME/.pgpass")
}

teardown() {
  place_teardown
}

@test "it logs in with .pgpass, and hands a lock over to a waiter" {
  beside holder dex-lock run handed -- sh -c 'echo $DEXLOCK_TOKEN >first; until [ -e enough ]; do sleep 0.05; done'
  eventually test -s first
  run -124 dex-lock run --try handed -- true
  beside waiter dex-lock run handed -- sh -c 'echo $DEXLOCK_TOKEN >second'
  eventually grep -q waiting waiter.err
  touch enough
  [ "$(status_of waiter)" -eq 0 ]
  [ "$(<second)" -gt "$(<first)" ]
}

@test "it uses TLS 1.2 if it has to" {
  DEXLOCK_SERVERS+='&ssl_max_protocol_version=TLSv1.2' dex-lock run --try older -- true
}

@test "a wrong password and an untrusted certificate are reported" {
  run ! env PGPASSWORD=mistaken dex-lock run --try refused -- true
  [[ $output == *"password authentication failed"* && $output != *mistaken* ]]
  run ! env PGSSLROOTCERT="$BATS_FILE_TMPDIR/stranger.pem" dex-lock run --try refused -- true
  [[ $output == *"certificate verify failed"* ]]
}

@test "it ignores an openssl.cnf that was written for the host's OpenSSL" {
  printf '%s\n' 'openssl_conf = init' '[init]' 'alg_section = algorithms' '[algorithms]' \
    'default_properties = fips=yes' >openssl.cnf
  OPENSSL_CONF=$PWD/openssl.cnf dex-lock run --try configured -- true
}

@test "it works alone in a root directory, for a user without a password entry" {
  [ "$EUID" -eq 0 ] || skip "needs root"
  mkdir -p root/{dev,proc} && mkdir -m 777 root/state
  cp "$DEXLOCK_BIN/dex-lock" "$PGSSLROOTCERT" root
  run -0 unshare --mount sh -ec 'mount --bind /dev root/dev; mount --bind /proc root/proc; exec "$@"' - \
    env -i PATH="$PATH" DEXLOCK_STATE=/state/own DEXLOCK_SERVERS="$DEXLOCK_SERVERS" PGHOSTADDR=127.0.0.1 \
    PGPASSWORD='open sesame' PGSSLROOTCERT=/ca.pem chroot --userspec 61234:61234 root /dex-lock run alone /dex-lock --version
  [[ $output == *"dex-lock "[0-9]* ]]
}
