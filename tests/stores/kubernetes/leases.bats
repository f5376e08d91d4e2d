# What is specific to locks in Kubernetes: the Leases, faults of the API server, and the example manifests.
bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash
load ../../lib/json.bash
load ../../lib/holders.bash
load ../../lib/kubernetes.bash

setup_file() { kubernetes_setup_file; }
teardown_file() { kubernetes_teardown_file; }

setup() {
  kubernetes_setup
  commands_setup "kubernetes://$namespace"
  EXAMPLES=$BATS_TEST_DIRNAME/../../../examples/kubernetes
}

teardown() {
  [ -n "${PLACE-}" ] || return 0
  cluster_teardown
  [ -e "$cluster/pid" ] || kubernetes restart
}

lease_of() { # LOCK
  kube get leases -l dex-lock/kind=lock -o json |
    json "[l['metadata']['name'] for l in d['items'] if l['metadata']['annotations']['dex-lock/key'] == 'lock/$1'][0]"
}

use_proxy() {
  mkdir proxy
  beside proxy "$BATS_TEST_DIRNAME/kubernetes-proxy" "$cluster" "$cluster/$namespace.token" proxy
  eventually test -s proxy/port
  write_kubeconfig proxied "server: 'http://127.0.0.1:$(<proxy/port)'" ""
  export KUBECONFIG=$PLACE/proxied
}

add_rule() { # NAME JSON
  echo "$2" >proxy/new
  mv proxy/new "proxy/$1.rule"
}

has_requests() { # COUNT PATTERN
  [ "$(grep -cE "$2" proxy/log)" -ge "$1" ]
}

allow_only() { # VERBS
  kube patch role dex-lock --type json --patch "[{op: replace, path: /rules/0/verbs, value: [$1]}]"
}

is_forbidden() { # VERB
  ! kube auth can-i "$1" leases --as "system:serviceaccount:$namespace:dex-lock"
}

@test "kubectl shows the holder, and every lock name gets a valid Lease of its own" {
  local name names=(Deploy deploy db/main db_main a.b:c@d+e .x. _ registry/1 "$(printf 'x/%.0s' {1..99})yz")
  start_holder holder deploy
  run -0 kube get leases
  grep -E "^dex-lock-deploy-[0-9a-f]{16} .* pid ${PID[holder]} " <<<"$output"
  [[ $output == *"dex-lock "*dex-lock-registry-* ]]
  end_holder holder
  [ -z "$(kube get lease "$(lease_of deploy)" -o 'jsonpath={.spec.holderIdentity}')" ]
  for name in "${names[@]}"; do next_token --try "$name"; done
  [ "$(dex-lock list --json | json '"\n".join(sorted(lock["name"] for lock in d["locks"]))')" = \
    "$(printf '%s\n' "${names[@]}" | LC_ALL=C sort)" ]
}

@test "after the Lease of a held lock is deleted, the next holder waits out the timeout and gets a higher token" {
  local began
  write_script work <<<'echo "start $DEXLOCK_TOKEN" >>journal; [ "$1" = forever ] || exit 0
    while :; do echo "at $DEXLOCK_TOKEN" >>journal; sleep 0.1; done'
  on_host a beside old dex-lock run --timeout 5 job -- work forever
  eventually test -s journal
  kube delete lease "$(lease_of job)"
  began=$(now_ms)
  on_new_host within "$PATIENCE" dex-lock run job -- work once
  [ $(($(now_ms) - began)) -ge 5000 ]
  ends_with 121 old
  [[ $(tail -n 1 journal) == start* ]]
  [ "$(tail -n 1 journal | cut -d' ' -f2)" -gt "$(head -n 1 journal | cut -d' ' -f2)" ]
}

@test "after the Lease of a free lock is deleted, tokens keep increasing" {
  local token began
  next_token --timeout 3 job
  token=$(dex-lock run --timeout 3 job -- printenv DEXLOCK_TOKEN)
  kube delete lease "$(lease_of job)"
  began=$(now_ms)
  [ "$(within "$PATIENCE" dex-lock run --timeout 3 job -- printenv DEXLOCK_TOKEN)" -gt "$token" ]
  [ $(($(now_ms) - began)) -ge 3000 ]
}

@test "a Lease of another program is left alone" {
  kube create -f - <<<'{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: dex-lock}, spec: {holderIdentity: x}}'
  run -125 next_token --try job
  [[ $output == *"the Lease dex-lock belongs to another program"*"use another namespace"* ]]
  [ "$(kube get lease dex-lock -o 'jsonpath={.spec.holderIdentity}')" = x ]
}

@test "only the Lease of a lock may be deleted after it was edited" {
  local lease
  next_token job
  lease=$(lease_of job)
  kube annotate leases -l 'dex-lock/kind in (lock,registry)' dex-lock/key- dex-lock/state-
  run -125 next_token --try job
  [[ $output == *"kubectl delete lease $lease --namespace $namespace --context 'test'"* ]]
  kube delete lease "$lease"
  run -125 next_token --try job
  [[ $output == *"the Lease dex-lock-registry-"*"do not delete"* && $output != *"kubectl delete"* ]]
}

@test "Leases are excluded from backups, and keep the labels and annotations of other tools" {
  start_holder holder job
  [ "$(kube get leases -l velero.io/exclude-from-backup=true -o name | wc -l)" -eq 3 ]
  kube label leases --all --overwrite team=storage velero.io/exclude-from-backup=false
  kube annotate leases --all example.com/note=$'two "lines"\nhere'
  end_holder holder
  next_token --timeout 900 job # The longer timeout is written to the registry.
  [ "$(kube get leases -l team=storage,velero.io/exclude-from-backup=false -o json |
    json '[l["metadata"]["annotations"]["example.com/note"] for l in d["items"]].count("two \"lines\"\nhere")')" -eq 3 ]
}

@test "a host refuses a namespace whose locks were replaced, under any address" {
  dex-lock run job -- true
  kube delete leases --all
  run -125 dex-lock run --try job -- true
  [[ $output == *"this host last used"* ]]
  [ "$(next_token job)" -eq 1 ]
  configured 'kubernetes://?context=test'
  run -125 dex-lock run --try job -- true
  [[ $output == *"this host last used"* ]]
  init-lock --new-group
  [ "$(dex-lock run job -- printenv DEXLOCK_TOKEN)" -eq 2 ]
}

@test "the holder and the waiter survive a restart of the API server" {
  start_holder holder --timeout 120 job
  on_host waiter beside waiter dex-lock run --timeout 120 job -- printenv DEXLOCK_TOKEN
  eventually has_waiters job 1
  kubernetes halt
  run -124 next_token --try other
  [[ $output == *"cannot be reached: Connection refused; check the network"* ]]
  # This client makes requests while the server starts and has not loaded the roles yet.
  beside eager sh -c 'until get-lock --verbose --owner eager other 100; do [ $? -ne 77 ] || exit 77; sleep 0.02; done'
  kubernetes restart
  ends_with 0 eager
  run -124 next_token --try job
  end_holder holder
  ends_with 0 waiter
  [ "$(<waiter.out)" -eq 2 ]
}

@test "a refusal by a server that has not loaded the roles yet is not final" {
  use_proxy
  add_rule refusal '{"match": "^PUT", "status": 403}'
  add_rule starting '{"match": "readyz", "status": 403}'
  [ "$(next_token job)" -eq 1 ]
  [ ! -e proxy/starting.rule ]
  add_rule refusal '{"match": "^PUT", "status": 403}'
  [ "$(next_token job)" -eq 2 ]
}

@test "a run takes two reads and two writes on one connection" {
  next_token job
  use_proxy
  next_token job
  [ "$(cut -d' ' -f3 proxy/log | paste -sd,)" = GET,GET,PUT,PUT ]
  [ "$(cut -d' ' -f2 proxy/log | sort -u | wc -l)" -eq 1 ]
}

@test "a waiter uses one watch, and opens another when it expires" {
  start_holder holder --timeout 600 job
  use_proxy
  on_host waiter beside waiter dex-lock run --timeout 600 job -- true
  eventually has_requests 1 watch=
  touch proxy/expire
  eventually has_requests 2 watch=
  dex-lock freeze job --note announced
  eventually grep -qs announced proxy/events
  dex-lock unfreeze job
  end_holder holder
  ends_with 0 waiter
  [ "$(grep -c watch= proxy/log)" -eq 2 ]
}

@test "a client waits as long as Retry-After says" {
  next_token job
  use_proxy
  add_rule busy '{"match": "^PUT", "status": 429, "headers": {"Retry-After": "2"}}'
  [ "$(next_token job)" -eq 2 ]
  [ "$(awk '$3 == "PUT" && !refused { refused = $1; next } refused { print $1 - refused; exit }' proxy/log)" -ge 2000 ]
  add_rule busy '{"match": "", "keep": true, "status": 429, "headers": {"Retry-After": "20"}}'
  run -124 next_token --try job
  [[ $output == *overloaded* ]]
}

@test "a holder does not wait for a long Retry-After" {
  use_proxy
  start_holder holder --timeout 10 job
  add_rule busy '{"match": "^PUT", "status": 429, "headers": {"Retry-After": "30"}}'
  eventually test ! -e proxy/busy.rule
  end_holder holder
  [ ! -s holder.err ]
  [ "$(next_token --try job)" -eq 2 ]
}

@test "after the credentials have worked, a 401 is retried on new connections" {
  next_token job
  use_proxy
  add_rule rejected '{"match": "^PUT", "keep": true, "status": 401}'
  beside client dex-lock run job -- true
  eventually has_requests 5 PUT
  rm proxy/rejected.rule
  ends_with 0 client
  [ "$(grep -m 5 PUT proxy/log | cut -d' ' -f2 | sort -u | wc -l)" -eq 5 ]
}

@test "a response may end with its connection, and is requested again if it was cut short" {
  use_proxy
  add_rule a '{"match": "^GET.*dex-lock-job", "close": "middle"}'
  add_rule b '{"match": "", "keep": true, "close": "end"}'
  [ "$(next_token job)" -eq 1 ]
  [ ! -e proxy/a.rule ]
}

@test "a namespace that is being deleted is reported" {
  kube delete namespace "$namespace" --wait=false
  eventually not kube create --dry-run=server -f - <<<'{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: x}}'
  run -125 next_token job
  [[ $output == *"its locks are being deleted"* ]]
}

@test "a write whose response is lost, or fails late, grants one token" {
  next_token job
  use_proxy
  add_rule lost '{"match": "^PUT", "lose": true}'
  [ "$(next_token job)" -eq 2 ]
  add_rule failed '{"match": "^PUT", "status": 504, "headers": {"Connection": "close"}}'
  [ "$(next_token job)" -eq 3 ]
  [ ! -e proxy/lost.rule ]
  [ ! -e proxy/failed.rule ]
}

# bats test_tags=long
@test "a holder with many idle connections keeps its lock when they all stop responding" {
  use_proxy
  export PYTHONPATH=$BATS_TEST_DIRNAME/../../../bindings/python PYTHONDONTWRITEBYTECODE=1
  within "$PATIENCE" python3 -c '
import concurrent.futures, time
import dexlock

def cycle(number):
    with dexlock.Lock("other%d" % number):
        pass

with concurrent.futures.ThreadPoolExecutor(16) as threads:
    list(threads.map(cycle, range(32)))
with dexlock.Lock("job", timeout=20) as lock:
    open("proxy/forget", "w").close()
    end = time.monotonic() + 21
    while time.monotonic() < end:
        lock.check()
        time.sleep(0.2)'
  [ "$(cut -d' ' -f2 proxy/log | sort -u | wc -l)" -gt 5 ]
}

@test "a 404 that does not come from the API server is not taken for a free lock" {
  next_token job
  use_proxy
  add_rule missing '{"match": "dex-lock-job", "keep": true, "status": 404, "body": "no such route"}'
  run -125 next_token --try job
  [[ $output == *"HTTP status 404; check that http://127.0.0.1:"*"is a Kubernetes API server"* ]]
  not grep POST proxy/log
}

@test "a list has several pages, and starts again if its snapshot expires" {
  local name
  for name in a b c d e; do next_token "$name"; done
  use_proxy
  [ "$(dex-lock list --json | json '"".join(lock["name"] for lock in d["locks"])')" = abcde ]
  [ "$(grep -c continue= proxy/log)" -eq 2 ]
  add_rule expired '{"match": "continue=", "status": 410, "body": {"kind": "Status", "reason": "Expired"}}'
  [ "$(dex-lock list --json | json '"".join(lock["name"] for lock in d["locks"])')" = abcde ]
  [ ! -e proxy/expired.rule ]
}

@test "doctor names each missing permission, and waiters poll without a watch" {
  run -0 dex-lock doctor
  [[ $output == *"Kubernetes v1."*"namespace $namespace"*"may get, list, watch, create, update and delete Leases"* ]]
  allow_only get,list,create,update
  eventually is_forbidden watch
  run dex-lock doctor
  [[ $output == *"may not watch Leases"*"add the verb watch"*"may not delete Leases"* ]]
  start_holder holder job
  on_host waiter beside waiter dex-lock run job -- true
  eventually has_waiters job 1
  end_holder holder
  ends_with 0 waiter
  allow_only get
  eventually is_forbidden update
  run -77 get-lock --owner me job
  [[ $output == *'cannot update resource "leases"'*"bind the Role from docs/kubernetes.md"* ]]
  run ! dex-lock doctor
  [[ $output == *"may not update Leases"* ]]
}

@test "a missing namespace and a full quota are reported with the fix" {
  configured kubernetes://absent
  run -77 get-lock --owner me job
  [[ $output == *"check that the namespace absent exists"* ]]
  KUBECONFIG=$cluster/admin.kubeconfig run -125 next_token job
  [[ $output == *'namespaces "absent" not found at '*'create it with kubectl create namespace absent'* ]]
  configured "kubernetes://$namespace"
  next_token job
  kube create quota leases --hard count/leases.coordination.k8s.io=1
  kube patch quota leases --subresource status --type merge --patch \
    '{"status": {"hard": {"count/leases.coordination.k8s.io": "1"}, "used": {"count/leases.coordination.k8s.io": "1"}}}'
  eventually not kube create --dry-run=server -f - <<<'{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: x}}'
  run -124 next_token --try other
  [[ $output == *"exceeded quota"*"raise the quota"* ]]
}

# A pod has no configuration files and starts without state.
start_container() { # NAME WORKLOAD CONTAINER [REPLACEMENT...]
  on_new_host beside "$1" env -u DEXLOCK_CONF "$BATS_TEST_DIRNAME/kubernetes-container" "${@:2}"
}

@test "the CronJob creates one report for each due time, and another after a reset" {
  local job
  kube apply --validate=strict -f "$EXAMPLES/role.yaml" -f "$EXAMPLES/cronjob.yaml"
  kube get cronjob nightly-report -o json >cronjob.json
  [ "$(json 'd["spec"]["timeZone"]' <cronjob.json)" = Etc/UTC ]
  grep -qF "\"CRON_TZ=UTC $(json 'd["spec"]["schedule"]' <cronjob.json)\"" "$EXAMPLES/cronjob.yaml"
  for job in first second; do kube create job "$job" --from cronjob/nightly-report -o json >"$job.json"; done
  [ "$(json 'd["spec"]["template"]["spec"]["serviceAccountName"]' <first.json)" = dex-lock ]
  write_script ../report.sh <<<'echo "$DEXLOCK_DUE" >>reports'
  become_pod
  start_container a first.json report
  start_container b first.json report
  start_container c second.json report
  for job in a b c; do ends_with 0 "$job"; done
  # A second due time may have come meanwhile.
  [ -s reports ]
  [ -z "$(sort reports | uniq -d)" ]
  dex-lock once nightly-report "$(tail -n 1 reports)" --reset
  rm reports
  start_container d second.json report
  ends_with 0 d
  [ -s reports ]
}

@test "the init containers of three replicas take turns, and migrate a restored database again" {
  local pod
  kube apply --validate=strict -f "$EXAMPLES/migration.yaml" -o json >deployment.json
  [ "$(json 'd["spec"]["template"]["spec"]["serviceAccountName"]' <deployment.json)" = dex-lock ]
  become_pod
  write_script ../migrate.sh <<<'exit 3'
  start_container failing deployment.json migrate
  ends_with 3 failing
  write_script ../migrate.sh <<<'[ -e schema ] || echo new >>migrations; until [ -e finish ]; do sleep 0.1; done; touch schema'
  for pod in a b c; do start_container "$pod" deployment.json migrate; done
  eventually has_waiters migrate 2
  touch finish
  for pod in a b c; do ends_with 0 "$pod"; done
  [ "$(<migrations)" = new ]
  rm schema
  start_container d deployment.json migrate
  ends_with 0 d
  [ -e schema ]
}

probe() { # KIND PORT
  local path
  path=$(json "d['spec']['template']['spec']['containers'][0]['$1']['httpGet']['path']" <servers.json)
  curl --silent --fail --noproxy '*' "http://127.0.0.1:$2$path"
}

@test "the StatefulSet's servers pass their probes, and keep a lock when one of them is lost" {
  local n ports
  kube apply --validate=strict -f "$EXAMPLES/servers.yaml"
  kube get statefulset dex-lock -o json >servers.json
  mkdir tls
  cp "$cluster/server.crt" tls/server.pem
  cp "$cluster/server.key" tls/server.key
  cp "$cluster/ca.crt" tls/ca.pem
  printf '%s\n' "tls_certificate $PLACE/tls/server.pem" "tls_key $PLACE/tls/server.key" \
    "tls_authority $PLACE/tls/ca.pem" >conf/options
  mapfile -t ports < <("$BATS_TEST_DIRNAME/../../lib/free-port" 6)
  for n in 0 1 2; do
    mkdir "volume$n"
    start_container "server$n" servers.json server "0.0.0.0:7411=127.0.0.1:${ports[n]}" \
      "0.0.0.0:7412=127.0.0.1:${ports[n + 3]}" "/data=$PLACE/volume$n" "/etc/tls=$PLACE/tls"
    eventually probe livenessProbe "${ports[n + 3]}"
  done
  configured "tls://127.0.0.1:${ports[0]}" "tls://127.0.0.1:${ports[1]}" "tls://127.0.0.1:${ports[2]}"
  start_holder holder job
  for n in 0 1 2; do eventually probe readinessProbe "${ports[n + 3]}"; done
  kill -KILL "${PID[server0]}"
  run -124 next_token --try job
  end_holder holder
  [ "$(next_token job)" -eq 2 ]
}
