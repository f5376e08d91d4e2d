# Tests how `check-conf`, `status` and `start` explain a package that cannot start.

bats_require_minimum_version 1.5.0
load ../lib/cluster.bash
load ../lib/served.bash
load ../lib/postgresql.bash

setup() { cluster_setup; }

teardown() {
  cluster_teardown
  postgresql stop "$PLACE/primary" "$PLACE/standby"
}

status_shows() {
  [[ $(on a dex-lock failover status 2>&1) == *"$1"* ]]
}

has_resumed_package() {
  [[ $(postgresql sql "$PLACE/standby" -c "SELECT value FROM dex_lock WHERE key = 'lock/failover/web'") == *o=resumed* ]]
}

both_report() {
  run -78 on a dex-lock failover check-conf web
  [[ $output == *"package web: "*"$1"* && $output != *fine* ]]
  status_shows "$1"
}

@test "a frozen lock, a reservation, a misspelled dependency and maintenance are explained" {
  package web 'after = dbb'
  both_report "no host has reported a package dbb; correct the name"
  package web 'together = dbb'
  both_report "none of its hosts has a package dbb"
  package db
  package cache 'apart = db'
  package web 'together = db cache'
  both_report "'together' puts cache and db on the same host, but cache has 'apart = db'"
  package web
  dex-lock reserve failover/web --as ops --for 1h
  both_report "run dex-lock unreserve failover/web --force"
  dex-lock unreserve failover/web --force
  dex-lock freeze failover/web
  supervise a web
  eventually is standby a web
  both_report "run dex-lock unfreeze failover/web"
  dex-lock failover maintenance web on
  run -1 dex-lock failover start web --wait 0
  [[ $output == *"unfreeze failover/web"*"run dex-lock failover maintenance web off"* ]]
}

@test "a certificate that may not list the locks is explained" {
  authority ca
  certificate server ca IP:127.0.0.1
  certificate web1 ca
  printf '%s\n' 'web1 failover/' 'server *' >permissions
  local address
  address=tls://127.0.0.1:$(free_port)
  serve a --listen "$address" --tls-certificate server.pem --tls-key server.key --tls-authority ca.pem \
    --permissions permissions
  configured "$address"
  shown server
  dex-lock run other -- true
  shown web1
  package web
  both_report "the certificate of web1 does not grant access to all locks"
}

@test "PostgreSQL: a lease above max_timeout, a wrong login and a read-only user are explained" {
  postgresql_require
  local url
  url=$(postgresql start "$PLACE/primary" 0)
  # The package never gets its lock. Its lease is shorter than the ten seconds that failover's other locks need.
  PACKAGE_TIMEOUT=4 package web
  configured "$url"
  run -0 dex-lock failover check-conf web
  [[ $output == *"is down for up to 5 min; to shorten that, set max_timeout=10s"* ]]
  [ -z "$(postgresql sql "$PLACE/primary" -c "SELECT to_regclass('dex_lock')")" ]

  configured "$url?max_timeout=5s"
  both_report "the timeout plus the stop timeout is 6s, but max_timeout is 5s"
  mkdir temp
  ln -s "$DEXLOCK_BIN/../libexec/dex-lock/compat/dex-init" .
  run -0 ./dex-init web 4 2
  [[ $output == *"warning: package web cannot start"*"but max_timeout is 5s"* ]]
  supervise a web
  refusal_is_reported() { [[ $(dex-lock failover status --json) == *'"ready":false'*'but max_timeout is 5s'* ]]; }
  eventually refusal_is_reported
  kill "$(supervisor_of a web)"
  status_of web-a

  postgresql sql "$PLACE/primary" -c 'CREATE ROLE reader LOGIN; GRANT USAGE ON SCHEMA locks TO reader; GRANT SELECT ON dex_lock TO reader'
  configured "${url/app@/reader@}"
  both_report "permission denied"
  configured "${url/app@/missing@}"
  both_report 'role "missing" does not exist'
}

@test "PostgreSQL: the package survives a promotion, and is shown as down with the wait after a restore" {
  postgresql_require
  local primary standby
  primary=$(postgresql start "$PLACE/primary" 0)
  standby=$(postgresql standby "$PLACE/standby" 0 "$PLACE/primary")
  configured "${primary%/app},${standby#*@}"
  PACKAGE_TIMEOUT=40 package web
  supervise a web
  eventually is running a web
  postgresql halt "$PLACE/primary" fast
  postgresql promote "$PLACE/standby"
  eventually has_resumed_package
  alive a web
  not status_shows "the package cannot run"
  dex-lock restored --yes
  eventually not alive a web
  eventually status_shows "all locks are blocked for about"
  run -0 dex-lock failover status
  [[ $output == *" a  "*"blocked"*"package web: the package cannot run"*"waited up to 5 min"* ]]
  run -0 dex-lock failover status --json
  [[ $output == *'"active":null'*'"wait_ms":300000'* && $output != *'"running"'* ]]
  run -0 on a dex-lock failover check-conf web
  [[ $output == *"the package cannot run"*"all locks are blocked for about"* ]]
}
