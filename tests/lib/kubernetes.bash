# A real Kubernetes API server for the bats files of this folder. It takes a while to start, so the tests of a file share
# it, and each test gets a namespace of its own.
#
#   kubernetes_setup_file, kubernetes_teardown_file
#   kubernetes_setup             creates $namespace, and points dex-lock at it with the rights of the shipped Role
#   kubernetes VERB ARG...       runs a verb of ../servers/kubernetes, such as restart
#   kube ARG...                  runs kubectl in $namespace as the administrator

# shellcheck source=missing.bash
source "${BASH_SOURCE[0]%/*}/missing.bash"

# The server must not inherit PLACE, because cluster_teardown kills the processes that have it.
kubernetes() {
  env -u PLACE "${BASH_SOURCE[0]%/*}/../servers/kubernetes" "$1" "$BATS_FILE_TMPDIR/kubernetes" "${@:2}" 3>&-
}

kube() {
  kubernetes kubectl --namespace "$namespace" "$@"
}

kubernetes_setup_file() {
  local why
  if ! why=$(kubernetes available 2>&1); then
    export KUBERNETES_MISSING=$why
  elif ! compgen -G "$DEXLOCK_BIN/../lib/dex-lock/libdexlock_kubernetes*.so" >/dev/null && ldd "$DEXLOCK_BIN/dex-lock" &>/dev/null; then
    export KUBERNETES_MISSING="the kubernetes plugin is not built"
  else
    kubernetes start 0 >/dev/null
  fi
}

kubernetes_teardown_file() {
  [ -n "${KUBERNETES_MISSING-}" ] || kubernetes stop
}

kubernetes_setup() {
  [ -z "${KUBERNETES_MISSING-}" ] || skip_missing "$KUBERNETES_MISSING"
  cluster=$BATS_FILE_TMPDIR/kubernetes
  namespace=test-$BATS_TEST_NUMBER
  kubernetes namespace "$namespace"
  unset verbose POD_NAMESPACE KUBERNETES_SERVICE_HOST KUBERNETES_SERVICE_PORT
  export PATH=$DEXLOCK_BIN:$PATH HOME=$BATS_TEST_TMPDIR/home KUBECONFIG=$cluster/$namespace.kubeconfig
  export DEXLOCK_CONF=$BATS_TEST_TMPDIR/conf DEXLOCK_STATE=$BATS_TEST_TMPDIR/here DEXLOCK_OWNER=me
  export DEXLOCK_SERVICE_ACCOUNT_DIR=$BATS_TEST_TMPDIR/serviceaccount
  mkdir -p "$DEXLOCK_CONF" "$HOME"
  echo "kubernetes://$namespace" >"$DEXLOCK_CONF/lock_servers"
}

# Makes the following commands find the API server as a pod does. The token is that of the service account dex-lock.
become_pod() {
  mkdir -p "$DEXLOCK_SERVICE_ACCOUNT_DIR"
  cp "$cluster/ca.crt" "$DEXLOCK_SERVICE_ACCOUNT_DIR/ca.crt"
  cp "$cluster/$namespace.token" "$DEXLOCK_SERVICE_ACCOUNT_DIR/token"
  printf %s "$namespace" >"$DEXLOCK_SERVICE_ACCOUNT_DIR/namespace"
  unset KUBECONFIG
  KUBERNETES_SERVICE_PORT=$(<"$cluster/port")
  export KUBERNETES_SERVICE_HOST=127.0.0.1 KUBERNETES_SERVICE_PORT
}

# write_kubeconfig FILE CLUSTER_SETTINGS USER_SETTINGS takes both settings as the inside of a YAML flow mapping.
write_kubeconfig() {
  cat >"$1" <<END
current-context: test
contexts: [{name: test, context: {cluster: test, user: test, namespace: $namespace}}]
clusters: [{name: test, cluster: {$2}}]
users: [{name: test, user: {$3}}]
END
}

heartbeat_of() { # LOCK
  dex-lock list --json "$1" | sed -nE 's/.*"heartbeat": *([0-9]+).*/\1/p'
}

heartbeat_exceeds() { # LOCK NUMBER
  [ "$(heartbeat_of "$1")" -gt "$2" ] 2>/dev/null
}
