# status, health, doctor and the metrics must not report success during an outage.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/served.bash
load ../lib/json.bash

setup() {
  place_setup
  TOP=$BATS_TEST_DIRNAME/../..
}

teardown() {
  place_teardown
}

# start NAME [ARGUMENT]...: serves on NAME.sock, with the HTTP pages on NAME.http.
start() {
  serve "$1" --listen "unix:$PLACE/$1.sock" --metrics "unix:$PLACE/$1.http" "${@:2}"
}

stop() {
  kill "${PID[$1]}"
  [ "$(status_of "$1")" -eq 0 ]
}

start_three() {
  start a
  start b
  start c
  configured "unix:$PLACE/a.sock" "unix:$PLACE/b.sock" "unix:$PLACE/c.sock"
  init-lock
}

metrics() {
  curl -sS --max-time "$PATIENCE" --unix-socket "$PLACE/$1.http" http://localhost/metrics
}

exports() {
  metrics "$1" | grep -xF "dexlock_$2" >/dev/null
}

healthy() {
  dex-lock health "unix:$PLACE/$1.http"
}

# unhealthy NAME TEXT: the health check fails with TEXT, but the liveness check passes.
unhealthy() {
  local said
  ! said=$(healthy "$1") && [[ $said == *"$2"* ]] && exports "$1" "healthy 0" &&
    dex-lock health --live "unix:$PLACE/$1.http"
}

# clients_see_outage TEXT: status and doctor fail with TEXT, and the metric is 0.
clients_see_outage() {
  run -1 dex-lock status
  [[ $output == *"$1"* ]]
  run -1 dex-lock doctor --clock-time 0
  [[ $output == *"$1"* ]]
  run -0 dex-lock failover metrics
  grep -qx 'dexlock_majority 0' <<<"$output"
}

# Serves TLS as the server a, and configures a client with the certificate web1.
start_tls() {
  PORT=$(free_port)
  start a --listen "tls://127.0.0.1:$PORT" --tls-certificate server.pem --tls-key server.key \
    --tls-authority ca.pem "$@"
  configured "tls://127.0.0.1:$PORT"
  shown web1
}

make_certificates() {
  authority ca
  DAYS=${1-365} certificate server ca IP:127.0.0.1
  DAYS=${2-365} certificate web1 ca
}

logged() {
  [ "$(grep -c "$2" a.err)" -eq "$1" ]
}

@test "a client that connects to a TLS server without TLS is told how to correct the address" {
  make_certificates
  start_tls
  configured "tcp://127.0.0.1:$PORT"
  run ! dex-lock run --try job -- true
  [[ $output == *"closed the connection; if the server uses TLS, change tcp:// to tls://"* ]]
}

@test "a new server is healthy while it waits for its first group" {
  start a
  configured "unix:$PLACE/a.sock" "unix:$PLACE/b.sock" "unix:$PLACE/c.sock"
  run ! get-lock --owner me job 30
  run -1 dex-lock status
  healthy a
  exports a "voting 0"
  start b
  start c
  dex-lock status
  init-lock
  healthy a
  exports a "voting 1"
}

@test "servers with empty stores are unhealthy once a client has missed their votes" {
  start_three
  for name in a b; do
    stop "$name"
    rm -r "store-$name"
    start "$name"
  done
  run ! dex-lock run --try job -- true
  eventually unhealthy a "the store is empty"
  eventually unhealthy b "the store is empty"
  healthy c
  clients_see_outage "lost their stores"
}

@test "if all stores are empty, even a host without saved state sees it, until a new group is formed" {
  start a
  configured "unix:$PLACE/a.sock"
  init-lock
  stop a
  rm -r store-a
  start a
  run -1 dex-lock status
  unhealthy a "the store is empty"
  DEXLOCK_STATE=$PLACE/fresh clients_see_outage "the store is empty"
  init-lock --new-group
  healthy a
  dex-lock status
}

# enter NAME KEPT...: the server enters epoch 2 with these servers as members, and never begins it.
enter() {
  python3 - "$@" <<'END'
import re, socket, sys
def connect(name):
    peer = socket.socket(socket.AF_UNIX)
    peer.connect(name + ".sock")
    lines = peer.makefile("rw")
    return lines, dict(re.findall(r"(\w+)=(\S+)", lines.readline()))
members = ",".join(sorted(connect(name)[1]["inc"] for name in sys.argv[2:]))
lines, fields = connect(sys.argv[1])
print("1 enter", fields["proposed"].split(":")[0], 2, members, "- -", file=lines, flush=True)
assert lines.readline().startswith("1 group ")
END
}

@test "a half-finished membership change is an outage, even for a host without saved state" {
  start_three
  for name in a b c; do
    enter "$name" a b c
  done
  unhealthy a "a membership change has not finished"
  clients_see_outage "membership change has not finished"
  DEXLOCK_STATE=$PLACE/fresh clients_see_outage "membership change has not finished"
}

@test "a server that was removed, or that missed a change, is unhealthy" {
  start_three
  start d
  start e
  stop a
  stop b
  cp -R store-b before
  start b
  configured "unix:$PLACE/b.sock" "unix:$PLACE/d.sock" "unix:$PLACE/e.sock"
  dex-lock reconfigure --yes
  healthy b
  healthy d
  eventually unhealthy c "no vote"
  start a
  configured "unix:$PLACE/a.sock" "unix:$PLACE/d.sock" "unix:$PLACE/e.sock"
  eventually after_a_call unhealthy a "no longer a member"
  # A member is never retired, even if it is still in the earlier epoch.
  stop b
  rm -r store-b
  mv before store-b
  start b
  configured "unix:$PLACE/b.sock" "unix:$PLACE/d.sock" "unix:$PLACE/e.sock"
  eventually after_a_call unhealthy b "missed a membership change"
}

after_a_call() { # COMMAND...
  DEXLOCK_STATE=$(mktemp -d -p "$PLACE") get-lock --owner me job 600 || true
  "$@"
}

fill() {
  cat /dev/zero >"$PLACE/small/filler" 2>/dev/null || true
}

@test "a full disk is noticed on an idle server, and in a local store" {
  mkdir small
  mount -t tmpfs -o size=8m,mode=700 tmpfs small || skip "no tmpfs can be mounted here"
  beside a "$FIXTURES/native" run "$PLACE/small/store" --listen "unix:$PLACE/a.sock" --metrics "unix:$PLACE/a.http"
  eventually listens_or_ended a
  configured "unix:$PLACE/a.sock"
  get-lock --owner me job 600
  fill
  eventually unhealthy a "No space left"
  clients_see_outage "No space left"
  rm small/filler
  healthy a
  dex-lock status
  configured "dir:$PLACE/small/local"
  init-lock --new-group
  fill
  run -1 dex-lock status
}

@test "a server at its connection limit is unhealthy until a connection closes" {
  start a --connections 1
  configured "unix:$PLACE/a.sock"
  dex-lock status # It takes the last connection itself, which is not an outage.
  eventually exports a 'connections{transport="unix"} 0'
  beside idle python3 -c '
import signal, socket
peer = socket.socket(socket.AF_UNIX)
peer.connect("a.sock")
signal.pause()'
  eventually unhealthy a "the limit of 1 connections is reached"
  clients_see_outage "too many connections"
  kill "${PID[idle]}"
  eventually healthy a
}

@test "an expired certificate is an outage, and SIGHUP loads the renewed one" {
  make_certificates -1
  start_tls
  unhealthy a "certificate (--tls-certificate) expired on"
  clients_see_outage "certificate has expired"
  certificate server ca IP:127.0.0.1
  kill -HUP "${PID[a]}"
  eventually healthy a
  get-lock --owner me job 30
  expires=$(date +%s -d "$(openssl x509 -in server.pem -noout -enddate | cut -d= -f2)")
  exports a "certificate_expiry_time_seconds{file=\"certificate\"} $expires"
  # A bad renewal does not replace a certificate that works.
  DAYS=-1 certificate server ca IP:127.0.0.1
  kill -HUP "${PID[a]}"
  eventually exports a "reload_failed 1"
  get-lock --owner me job 30
}

@test "certificates that expire within four weeks cause warnings, not failures" {
  make_certificates 20 10
  start_tls
  eventually logged 1 "certificate (--tls-certificate) expires on"
  healthy a
  run -0 dex-lock status
  [[ $output == *"server's certificate"*"expires on"*"client's certificate"*"expires on"* ]]
  run -0 dex-lock doctor --clock-time 0
  [ "$(grep -c '^warn .*certificate.* expires on' <<<"$output")" -eq 2 ]
}

@test "a client that may use no lock sees an outage, and one that may use some does not" {
  make_certificates
  echo "web2 *" >permissions
  start_tls --permissions permissions
  clients_see_outage "this user cannot take locks: the certificate of web1"
  healthy a
  echo "web1 web/" >permissions
  kill -HUP "${PID[a]}"
  eventually logged 1 reloaded
  get-lock --owner me web/job 30
  dex-lock status
  dex-lock doctor --clock-time 0
}

denied_more_than() {
  [ "$(grep -c 'denied.*lock=db/job' a.err)" -gt "$1" ]
}

@test "SIGHUP applies new permissions to open connections, and keeps the old ones after an error" {
  make_certificates
  echo "web1 web/" >permissions
  start_tls --permissions permissions
  run -77 get-lock --owner me db/job 30
  echo "web1 web/ db/" >permissions
  kill -HUP "${PID[a]}"
  eventually logged 1 reloaded
  beside holder dex-lock run --timeout 10 db/job -- sh -c 'touch started; exec sleep 600'
  eventually test -e started
  echo "web1" >permissions
  kill -HUP "${PID[a]}"
  eventually logged 1 "reload failed.*permissions"
  exports a "reload_failed 1"
  get-lock --owner me db/other 30
  echo "web1 web/" >permissions
  denials=$(grep -c 'denied.*lock=db/job' a.err)
  kill -HUP "${PID[a]}"
  eventually denied_more_than "$denials"
  exports a "reload_failed 0"
}

@test "a connected program can read a lock as soon as it is given permission" {
  make_certificates
  echo "web1 web/" >permissions
  start_tls --permissions permissions
  init-lock # Without a group, the agent would know that there is no value, and would send no request.
  mkfifo requests
  beside agent sh -c 'exec dex-lock agent <requests'
  exec {to}<>requests
  # The denial must end the read, because this limit is longer than the test waits.
  echo '{"id":1,"do":"read_value","name":"db/job","limit_ms":3600000}' >&"$to"
  eventually grep -q '"id":1,"error":"not_permitted"' agent.out
  echo "web1 web/ db/" >permissions
  kill -HUP "${PID[a]}"
  eventually logged 1 reloaded
  echo '{"id":2,"do":"read_value","name":"db/job","limit_ms":3600000}' >&"$to"
  eventually grep -q '"id":2' agent.out
  grep '"event":"value","id":2' agent.out
}

@test "the documented alert rules fire when they should, and only then" {
  rules=$TOP/examples/prometheus/alerts.yml
  # shellcheck disable=SC2016
  diff <(sed -n 's/^ *expr: //p' "$rules") \
    <(sed -n '/^## Server alerts/,/^## Log events/s/^| `\([^`]*\)`.*/\1/p' "$TOP/docs/reference/metrics.md")
  make_certificates
  start_tls
  get-lock --owner me job 30
  metrics a >page
  dex-lock failover metrics | grep '^dexlock_majority' >>page
  "$BATS_TEST_DIRNAME/alert-cases" "$rules" page >cases.json
  promtool test rules cases.json
}

@test "one hung server does not delay commands that a majority can answer" {
  start_three
  dex-lock freeze job
  kill -STOP "${PID[a]}"
  # A server that is waited for is reported with "within 10 s" instead.
  for command in list "show job" "show --json job" "history job"; do
    # shellcheck disable=SC2086
    run -0 dex-lock $command
    [[ $output == *"a.sock: no answer yet"* ]]
  done
  # The limit that these would otherwise wait for cannot be raised, so this bound is just below it.
  run -0 within 9.5 dex-lock failover metrics
  grep -qx 'dexlock_majority 1' <<<"$output"
  run -0 within 9.5 dex-lock unfreeze job
  run -0 dex-lock show --patience 1.5 job
  [[ $output == *"a.sock: "*"within 1.5 s"* ]]
}

@test "a damaged record is reported, but the server keeps voting on other locks" {
  start a
  configured "unix:$PLACE/a.sock"
  dex-lock run import -- dex-lock value import --set offset-1000
  stop a
  LC_ALL=C sed -i 's/offset-1000/offset-9000/g' store-a/records/data.mdb
  start a
  run -1 dex-lock doctor --clock-time 0
  healthy a
  metrics a | grep '^dexlock_requests_total.*outcome="corrupt"'
  run -0 dex-lock status
  [[ $output == *"has a damaged lock record"* ]]
  eventually logged 1 "has a damaged lock record"
  dex-lock reconfigure --yes
  run -0 dex-lock status
  [[ $output != *"has a damaged lock record"* ]]
}
