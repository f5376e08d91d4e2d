# Which cluster and namespace an address selects. These tests need no API server: a web server logs the first request,
# and each cluster is a path on it.
bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash
load ../../lib/missing.bash

setup() {
  needs_plugin kubernetes
  cluster_setup
  configured kubernetes://
  unset KUBERNETES_SERVICE_HOST KUBERNETES_SERVICE_PORT POD_NAMESPACE
  export HOME=$PLACE KUBECONFIG=$PLACE/config DEXLOCK_SERVICE_ACCOUNT_DIR=$PLACE/account
  mkdir account
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=test \
    -addext subjectAltName=IP:127.0.0.1 -keyout server.key -out account/ca.crt 2>/dev/null
  beside web python3 -uc '
import http.server, ssl
server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), http.server.SimpleHTTPRequestHandler)
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("account/ca.crt", "server.key")
server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
print(server.server_port)
server.serve_forever()'
  eventually test -s web.out
  URL=https://127.0.0.1:$(<web.out)
  TRUST="certificate-authority: $PLACE/account/ca.crt"
}

teardown() {
  [ -z "${PLACE-}" ] || cluster_teardown
}

with_context() { # SETTINGS [LINE...]
  cat >config <<END
current-context: main
clusters:
- {name: a, cluster: {server: "$URL/a", $TRUST}}
- {name: b, cluster: {server: "$URL/b", $TRUST}}
contexts:
- {name: other, context: &other {cluster: b, namespace: two}}
- {name: main, context: &main {$1}}
END
  printf '%s\n' "${@:2}" >>config
}

enter_pod() {
  echo token >account/token
  echo own >account/namespace
  export KUBERNETES_SERVICE_HOST=127.0.0.1 KUBERNETES_SERVICE_PORT=${URL##*:}
}

is_refused() { # PATTERN
  run -78 get-lock --owner me job
  # shellcheck disable=SC2053
  [[ $output == *$1* ]] || { echo "$output" && false; }
}

# The pod's own cluster has the path /.
selects() { # PATH NAMESPACE
  is_refused "HTTP status 404"
  grep GET web.err | tail -n 1 | grep -F "GET ${1%/}/apis/coordination.k8s.io/v1/namespaces/$2/leases/"
}

@test "merge keys, tags, and repeated keys and names select the locks that kubectl would" {
  local settings
  for settings in '<<: *other, cluster: a' 'cluster: a, namespace: one, namespace: two' \
    'cluster: a, <<: [{<<: {namespace: two}}, {namespace: default}]'; do
    with_context "$settings"
    selects /a two
  done
  for settings in 'cluster: a, namespace: one, <<: *other' 'cluster: a, cluster: b, namespace: two'; do
    with_context "$settings"
    selects /b two
  done
  with_context 'cluster: a' 'current-context: other'
  selects /b two
  with_context 'cluster: a' '- {name: main, context: *other}'
  selects /b two
  with_context 'cluster: a, namespace: !!binary am9i'
  selects /a job
  with_context 'cluster: a, namespace: {{ namespace }}'
  is_refused "namespace is a list or a mapping"
}

@test "other merge keys and repeated keys work as in kubectl" {
  with_context '<<: *other'
  selects /b two
  with_context '<<: *other, cluster: a, namespace: one, namespace: one'
  selects /a one
  with_context 'cluster: a, "<<": *other, <<: &cycle [*main, *cycle]'
  selects /a default
  with_context '<<: *other, cluster: a'
  configured kubernetes://named
  selects /a named
}

@test "a kubeconfig may have binary tags, be in UTF-16, or come from a pipe" {
  TRUST="certificate-authority-data: !!binary $(base64 account/ca.crt | base64 -w0)" with_context 'cluster: a'
  selects /a default
  TRUST="certificate-authority-data: !!binary $(base64 -w0 account/ca.crt)" with_context 'cluster: b'
  selects /b default
  iconv -t UTF-16 config >'a name&100%'
  KUBECONFIG='a name&100%' selects /b default
  KUBECONFIG=/dev/fd/7 selects /b default 7< <(cat config)
  base64 config >encoded
  KUBECONFIG=/dev/null is_refused "because it is empty"
  KUBECONFIG=encoded is_refused "encoded is not a kubeconfig*base64"
  printf '# caf\xe9 au lait\n' >>config
  is_refused "config:9: *UTF-8"
}

@test "a key or token that is pasted in place of a path is not printed" {
  local key
  for key in client-key client-certificate tokenFile; do
    with_context 'cluster: a, user: me' "users: [{name: me, user: {$key: s3cret}}]"
    is_refused "cannot read $key"
    [[ $output != *s3cret* && $output == *"config:8: "*"if this value is not a path"* ]]
  done
  with_context 'cluster: a, user: me' 'users: [{name: me, user: {client-key: absent.key}}]'
  is_refused "cannot read client-key $PLACE/absent.key: No such file"
}

@test "extreme nesting and aliasing are refused, but many clusters may share one large authority" {
  with_context 'cluster: a' "deep: $(printf '[%.0s' {1..5000})"
  is_refused "config:8: the YAML is nested too deeply"
  with_context 'cluster: a' "wide: &w {$(seq -s , 1000)}" "users: [$(printf '*w,%.0s' {1..1000})]"
  is_refused "config:9: the YAML has too many anchors or aliases"
  with_context 'cluster: a' "anchors: [$(seq -s , -f '&a%g x' 20001)]"
  is_refused "too many anchors or aliases"
  with_context 'cluster: a' "authority: &ca $(printf %0200000d 0)" "copies: [$(printf '*ca,%.0s' {1..1000})]"
  selects /a default
}

@test "a pod uses its service account if the kubeconfig is missing or empty, or if the address says so" {
  configured 'kubernetes://?credentials=service-account'
  with_context 'cluster: a, namespace: one'
  is_refused "there is no service account"
  enter_pod
  selects / own
  configured kubernetes://
  selects /a one
  KUBECONFIG=absent:missing selects / own
  KUBECONFIG=/dev/null selects / own
  sed -i 1d config
  is_refused "no current context*credentials=service-account"
  configured 'kubernetes://?context=main'
  KUBECONFIG=absent is_refused "cannot read the kubeconfig"
}

@test "a pod must name the namespace if kubectl has another default" {
  enter_pod
  with_context 'cluster: a'
  is_refused "kubectl uses own (from the pod), but dex-lock 0.3.0 uses default"
  with_context 'cluster: a, namespace: default'
  selects /a default
  unset KUBECONFIG
  POD_NAMESPACE=own selects / own
  POD_NAMESPACE=two is_refused "kubectl uses two (from POD_NAMESPACE), but dex-lock 0.3.0 uses own"
  configured kubernetes://named
  POD_NAMESPACE=two selects / named
}

@test "inspection reports a missing kubeconfig as a problem of the server" {
  run -1 --separate-stderr dex-lock status --json
  [[ $output == "{"*"cannot read the kubeconfig"* ]]
  run -0 show-lock job
  run -0 release-lock --owner me job
}
