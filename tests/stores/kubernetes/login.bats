# How dex-lock finds the API server and authenticates: service accounts, kubeconfig files and credential plugins.
bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash
load ../../lib/json.bash
load ../../lib/holders.bash
load ../../lib/kubernetes.bash

setup_file() { kubernetes_setup_file; }
teardown_file() { kubernetes_teardown_file; }

setup() {
  kubernetes_setup
  commands_setup kubernetes://
  SHIPPED=$KUBECONFIG TOKEN=$(<"$cluster/$namespace.token")
  ADDRESS="server: 'https://127.0.0.1:$(<"$cluster/port")'"
  SERVER="$ADDRESS, certificate-authority: $cluster/ca.crt"
  export KUBECONFIG=$PLACE/config
}

teardown() {
  [ -z "${PLACE-}" ] || cluster_teardown
}

# is_refused STATUS PATTERN also checks that the message contains no credentials.
is_refused() {
  run "-$1" on_new_host get-lock --owner me job
  # shellcheck disable=SC2053
  [[ $output == *$2* && $output != *"$TOKEN"* && $output != *s3cret* ]] || { echo "$output" && false; }
}

# The token stops working when the Secret NAME is deleted.
revocable_token() { # NAME
  kube create secret generic "$1" >/dev/null
  kube create token dex-lock --bound-object-kind Secret --bound-object-name "$1"
}

is_rejected() { # TOKEN
  [ "$(curl --silent --noproxy '*' --cacert "$cluster/ca.crt" --header "Authorization: Bearer $1" --output /dev/null \
    --write-out '%{http_code}' "https://127.0.0.1:$(<"$cluster/port")/version")" = 401 ]
}

make_client_certificate() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 1 -CA "$cluster/ca.crt" \
    -CAkey "$cluster/ca.key" -subj "/CN=system:serviceaccount:$namespace:dex-lock" \
    -addext basicConstraints=CA:FALSE -keyout client.key -out client.crt 2>/dev/null
}

@test "a pod uses its service account and its namespace" {
  become_pod
  unset DEXLOCK_CONF
  export VERSION=7
  run -0 on_new_host env DEXLOCK_SERVERS="kubernetes://$namespace" dex-lock run --once "$VERSION" migrate -- echo migrating
  [ "$output" = migrating ]
  run -0 on_new_host env DEXLOCK_SERVERS=kubernetes:// dex-lock run --once "$VERSION" migrate -- echo migrating
  [ -z "$output" ]
}

@test "a holder keeps its lock when its token is rotated and the old one is revoked" {
  local old
  become_pod
  old=$(revocable_token first)
  echo "$old" >"$DEXLOCK_SERVICE_ACCOUNT_DIR/token"
  start_holder holder --timeout 15 job
  echo "$TOKEN" >new-token
  mv new-token "$DEXLOCK_SERVICE_ACCOUNT_DIR/token"
  kube delete secret first
  eventually is_rejected "$old"
  eventually heartbeat_exceeds job $(($(heartbeat_of job) + 1))
  end_holder holder
  [ ! -s holder.err ]
}

@test "a kubeconfig may use files, relative paths, inline certificates and another server name" {
  mkdir -p elsewhere/keys "$HOME/.kube"
  make_client_certificate
  cp client.crt client.key "$cluster/ca.crt" elsewhere/keys
  printf '%s\r\n' "$TOKEN" >elsewhere/keys/token
  export KUBECONFIG=elsewhere/config
  write_kubeconfig "$KUBECONFIG" "$ADDRESS, certificate-authority: keys/ca.crt" "tokenFile: keys/token"
  [ "$(next_token job)" -eq 1 ]
  write_kubeconfig "$KUBECONFIG" "$SERVER, tls-server-name: kubernetes.test" \
    "client-certificate: keys/client.crt, client-key: keys/client.key"
  [ "$(next_token job)" -eq 2 ]
  write_kubeconfig "$KUBECONFIG" "$SERVER" \
    "client-certificate-data: $(base64 -w0 client.crt), client-key-data: $(base64 -w0 client.key)"
  [ "$(next_token job)" -eq 3 ]
  write_kubeconfig "$KUBECONFIG" "$ADDRESS" "token: $TOKEN"
  [ "$(SSL_CERT_FILE=$cluster/ca.crt next_token job)" -eq 4 ]
  unset KUBECONFIG
  kubernetes kubectl config view --kubeconfig "$SHIPPED" --raw -o json >"$HOME/.kube/config"
  [ "$(next_token job)" -eq 5 ]
  { printf '\xef\xbb\xbf' && sed 's/$/\r/' "$SHIPPED"; } >"$HOME/.kube/config"
  [ "$(next_token job)" -eq 6 ]
}

@test "in a list of files the first definition wins, and the address can select a context" {
  kubernetes namespace "$namespace-b"
  cat >first <<END
current-context: test
contexts:
- {name: 'arn:aws:eks/b c', context: {cluster: test, user: b, namespace: $namespace-b}}
users:
- {name: b, user: {tokenFile: $cluster/$namespace-b.token}}
END
  write_kubeconfig last "server: https://127.0.0.1:1" "token: s3cret"
  : >empty
  export KUBECONFIG=missing:empty:first::$SHIPPED:last
  [ "$(next_token job)" -eq 1 ]
  [ "$(next_token job)" -eq 2 ]
  configured 'kubernetes://?context=arn:aws:eks/b%20c'
  [ "$(next_token job)" -eq 1 ]
  configured "kubernetes://$namespace?context=test"
  [ "$(next_token job)" -eq 3 ]
}

@test "a holder keeps its context and namespace when the kubeconfig changes" {
  local old
  old=$(revocable_token first)
  write_kubeconfig config "$SERVER" "token: $old"
  start_holder holder --timeout 15 job
  namespace=other write_kubeconfig changed "$SERVER" "token: $TOKEN"
  sed -i 's/^current-context: test/current-context: another/' changed
  mv changed config
  export KUBECONFIG=$SHIPPED
  kube delete secret first
  eventually is_rejected "$old"
  eventually heartbeat_exceeds job $(($(heartbeat_of job) + 1))
  end_holder holder
}

@test "a credential plugin gets its arguments and variables, and runs again after a 401" {
  write_script plugin <<'END'
echo "$* $REGION" >>"$PLACE/calls"
echo "$KUBERNETES_EXEC_INFO" >"$PLACE/info"
[ "$(wc -l <"$PLACE/calls")" -gt 1 ] && token=$(cat "$2") || token=s3cret
echo "{\"kind\": \"ExecCredential\", \"status\": {\"token\": \"$token\"}}"
END
  write_kubeconfig config "$SERVER" "exec: {apiVersion: client.authentication.k8s.io/v1, command: ./bin/plugin,
    args: [get token, $cluster/$namespace.token], env: [{name: REGION, value: north}], provideClusterInfo: true}"
  [ "$(cd / && next_token job)" -eq 1 ]
  [ "$(uniq -c calls | xargs)" = "2 get token $cluster/$namespace.token north" ]
  [ "$(json '[d["apiVersion"], d["spec"]["interactive"]]' <info)" = '["client.authentication.k8s.io/v1", false]' ]
  [ "$(json 'd["spec"]["cluster"]["certificate-authority-data"]' <info)" = "$(base64 -w0 "$cluster/ca.crt")" ]
}

# bats test_tags=long
@test "a slow plugin may return a certificate, and is run again before that expires" {
  make_client_certificate
  python3 -c 'import json; print(json.dumps({"status": {"clientCertificateData": open("client.crt").read(),
    "clientKeyData": open("client.key").read(), "expirationTimestamp": "2001-01-01T00:00:00Z"}}))' >credential
  write_script plugin <<<'sleep 5; echo >>"$PLACE/calls"; cat "$PLACE/credential"'
  write_kubeconfig config "$SERVER" "exec: {command: plugin}"
  start_holder holder --timeout 15 job
  [ "$(wc -l <calls)" -eq 1 ]
  eventually sh -c '[ "$(wc -l <calls)" -gt 1 ]'
  end_holder holder
  dex-lock run --try job -- true
}

@test "a failing plugin is reported without its output" {
  write_kubeconfig config "$SERVER" "exec: {command: plugin, installHint: Install it with apt.}"
  is_refused 77 "cannot get credentials: *plugin*check that kubectl works*Install it with apt."
  write_script plugin <<<'echo s3cret; echo "please log in" >&2; exit 2'
  is_refused 77 "plugin failed with exit status 2 (please log in)"
  write_script plugin <<<'echo "cannot reach http://me:s3cret@proxy" >&2; exit 2'
  is_refused 77 "cannot reach http://me:???@proxy"
  write_script plugin <<<'echo s3cret'
  is_refused 77 "plugin printed no ExecCredential"
}

@test "bad credentials and certificates are reported with the fix" {
  write_kubeconfig config "$SERVER" "token: s3cret"
  is_refused 77 'rejected the credentials of the kubeconfig context "test"; renew the token'
  write_kubeconfig config "$SERVER" 'token: "s3cret\r\nX: y"'
  is_refused 78 "the token of * contains a space or an invalid character"
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=x -keyout x.key -out x.crt 2>/dev/null
  write_kubeconfig config "$ADDRESS, certificate-authority: x.crt" "token: $TOKEN"
  is_refused 77 "its certificate is not trusted*check the address and the certificate authority of"
  write_kubeconfig config "$SERVER, tls-server-name: wrong.test" "token: $TOKEN"
  is_refused 77 "issued for a different name"
  write_kubeconfig config "$SERVER" "client-certificate: x.crt, client-key: x.key"
  is_refused 77 "client certificate"
  write_kubeconfig config "$SERVER" "client-certificate: x.crt"
  is_refused 78 "its key is missing"
  write_kubeconfig config "$SERVER" "client-certificate: x.crt, client-key: $cluster/server.key"
  is_refused 78 "does not match"
  openssl x509 -in x.crt -CA "$cluster/ca.crt" -CAkey "$cluster/ca.key" -days -1 -out expired.crt
  write_kubeconfig config "$SERVER" "client-certificate: expired.crt, client-key: x.key"
  is_refused 77 "client certificate has expired; renew it"
}

@test "a missing, damaged or unsupported configuration is refused with its cause" {
  local setting
  is_refused 78 "cannot read the kubeconfig $PLACE/config: No such file"
  printf 'users:\n- user: {token: "s3cret\n' >config
  is_refused 78 "config:3: this is not valid YAML"
  echo 'clusters: 7' >config
  is_refused 78 "no current context"
  echo 'current-context: gone' >config
  is_refused 78 'the context "gone" is not defined in*kubectl config get-contexts'
  for setting in "auth-provider: {name: oidc}" "username: me, password: s3cret" "as: admin"; do
    write_kubeconfig config "$SERVER" "$setting"
    is_refused 78 "uses ${setting%%:*}, which dex-lock does not support"
  done
  write_kubeconfig config "$SERVER" "exec: {command: plugin, interactiveMode: Always}"
  is_refused 78 "without a terminal"
  write_kubeconfig config "$SERVER, proxy-url: 'ftp://me:s3cret@127.0.0.1:1'" ""
  is_refused 78 "http, https or socks5; check proxy-url"
  write_kubeconfig config "$ADDRESS, insecure-skip-tls-verify: true" ""
  is_refused 78 "always verifies the server"
  write_kubeconfig config "$ADDRESS, certificate-authority-data: '#s3cret'" ""
  is_refused 78 "not valid base64"
  for setting in "" https://me:s3cret@127.0.0.1:1 https://127.0.0.1:99999 https://127.0.0.1: ftp://127.0.0.1:1; do
    write_kubeconfig config "server: '$setting'" ""
    is_refused 78 "it must be https://HOST"
  done
  unset KUBECONFIG
  is_refused 78 "no kubeconfig was found; set KUBECONFIG"
  become_pod
  rm "$DEXLOCK_SERVICE_ACCOUNT_DIR/token"
  is_refused 78 "token: No such file*automountServiceAccountToken"
}

start_tunnel() {
  beside tunnel "$BATS_TEST_DIRNAME/kubernetes-tunnel" "$cluster" me:s3cret/@
  eventually test -s tunnel.out
  TUNNEL=127.0.0.1:$(head -n 1 tunnel.out)
}

@test "proxy-url may name an HTTP, HTTPS or SOCKS5 proxy" {
  local scheme
  start_tunnel
  for scheme in http https socks5; do
    write_kubeconfig config "$SERVER, proxy-url: '$scheme://me:s3cret%2F%40@$TUNNEL'" "token: $TOKEN"
    NO_PROXY='*' next_token job
    [ "$(tail -n 1 tunnel.out)" = "$scheme 127.0.0.1:$(<"$cluster/port")" ]
    write_kubeconfig config "$SERVER, proxy-url: '$scheme://me:s3cret/wrong@$TUNNEL'" "token: $TOKEN"
    is_refused 77 "through the proxy $scheme://$TUNNEL: the proxy needs a valid user and password; check proxy-url"
  done
}

@test "HTTPS_PROXY applies to a kubeconfig unless NO_PROXY matches, and never to a service account" {
  local port
  port=$(<"$cluster/port")
  start_tunnel
  unset no_proxy NO_PROXY
  # 127.1 counts as a name and not as loopback, but it resolves without DNS.
  write_kubeconfig config "${SERVER/127.0.0.1/127.1}, tls-server-name: kubernetes.test." "token: $TOKEN"
  HTTPS_PROXY='' https_proxy=socks5://me:s3cret%2F%40@$TUNNEL next_token job
  [ "$(tail -n 1 tunnel.out)" = "socks5 127.1:$port" ]
  HTTPS_PROXY=me:s3cret%2F%40@$TUNNEL run -0 dex-lock doctor
  [[ $output == *"through the proxy http://$TUNNEL"* && $output != *s3cret* ]]
  export HTTPS_PROXY=http://$TUNNEL
  is_refused 77 "check HTTPS_PROXY, or add 127.1 to NO_PROXY"
  NO_PROXY=127.1 next_token job
  become_pod
  KUBERNETES_SERVICE_HOST=127.1 is_refused 77 "https://127.1:$port: its certificate is not trusted"
}

# The contexts a and b have different locks. `use-context NAME` selects one.
two_contexts() {
  kubernetes namespace "$namespace-b"
  cat >config <<END
current-context: a
contexts:
- {name: a, context: {cluster: test, user: a, namespace: $namespace}}
- {name: b, context: {cluster: test, user: b, namespace: $namespace-b}}
clusters: [{name: test, cluster: {$SERVER}}]
users: [{name: a, user: {token: $TOKEN}}, {name: b, user: {tokenFile: $cluster/$namespace-b.token}}]
END
  write_script use-context <<<'sed -i "s/^current-context: .*/current-context: $1/" "$PLACE/config"'
}

@test "the command of run keeps its locks after a context switch, unless it sets KUBECONFIG" {
  two_contexts
  run -124 dex-lock run job -- sh -c 'use-context b; dex-lock run middle -- dex-lock run --try job -- true'
  [[ $output != *warning* ]]
  use-context a
  KUBECONFIG=config run -124 dex-lock run job -- sh -c 'use-context b; cd /; dex-lock run --try job -- true'
  use-context a
  run -125 dex-lock run job -- env KUBECONFIG="$cluster/$namespace-b.kubeconfig" dex-lock run --try job -- true
  [[ $output == *"now: the namespace $namespace-b "* ]]
  run -0 on_new_host dex-lock run --before 'use-context b' job -- printenv DEXLOCK_TOKEN
  [ "$output" = 1 ]
  init-lock --new-group
  run -125 dex-lock run job -- sh -c 'sed -i "s/127.0.0.1:[0-9]*/&\/other/" config; dex-lock run --try job -- true'
  [[ $output == *'"b" now names another server'* ]]
}

@test "a context switch is refused until the address names the context, and a holder stays in its cluster" {
  local refusal="kubernetes:// now leads to other locks*before: the namespace $namespace at *now: the namespace $namespace-b at "
  two_contexts
  export DEXLOCK_SERVERS=kubernetes://
  dex-lock reserve staging --as me --for 1h
  get-lock --owner me held 600 0 20
  use-context b
  for _ in first second; do
    run -125 dex-lock run job -- true
    [[ $output == *$refusal*"kubernetes://NAMESPACE?context=NAME"* ]]
  done
  run -78 dex-lock list
  run -0 dex-lock unreserve staging --as me
  [ "$output" = "dex-lock: staging is no longer reserved as me" ]
  [ -z "$(namespace=$namespace-b kube get leases -o name)" ]
  [ "$(get-lock --print-token --owner me held 600 0 20)" = 1 ]
  release-lock --owner me held
  DEXLOCK_SERVERS="kubernetes://$namespace-b?context=b" dex-lock run job -- true
  use-context a
  dex-lock run --try held -- true
}

@test "a program stays in its cluster when a kubeconfig appears" {
  become_pod
  mkdir "$HOME/.kube"
  namespace=other write_kubeconfig config "$SERVER" "token: $TOKEN"
  PYTHONPATH=$BATS_TEST_DIRNAME/../../../bindings/python within "$PATIENCE" python3 -Bc '
import os, time
import dexlock

with dexlock.Lock("job"):
    os.rename("config", os.path.expanduser("~/.kube/config"))
time.sleep(1.1)  # The library caches its configuration for a second.
with dexlock.Lock("job") as lock:
    assert lock.token == 2'
  rm "$HOME/.kube/config"
  write_kubeconfig config "$SERVER" "token: s3cret"
  run -124 dex-lock run job -- sh -c 'mv config ~/.kube; dex-lock run --try job -- true'
}

@test "a supervisor starts its package in the cluster that it chose first" {
  two_contexts
  package web
  supervise a web
  eventually is_active a web
  supervise b web
  eventually is standby b web
  use-context b
  kill -TERM "$(supervisor_of a web)"
  KUBECONFIG=$SHIPPED eventually is_active b web
  [ -z "$(namespace=$namespace-b kube get leases -o name)" ]
}
