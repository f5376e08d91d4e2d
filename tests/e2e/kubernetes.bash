# A real Kubernetes API server for the bats files of this folder. It takes a while to start, so the tests of a file share
# it, and each test gets a namespace of its own.
#
#   kubernetes_setup_file, kubernetes_teardown_file
#   kubernetes_setup             creates $namespace, and points dex-lock at it with the rights of the shipped Role
#   kubernetes ACTION ARG...     runs an action of kubernetes-server, such as restart
#   kube ARG...                  runs kubectl in $namespace as the administrator

kubernetes() {
  "$BATS_TEST_DIRNAME/../e2e/kubernetes-server" "$1" "$BATS_FILE_TMPDIR/kubernetes" "${@:2}" 3>&-
}

kube() {
  kubernetes kubectl --namespace "$namespace" "$@"
}

kubernetes_setup_file() {
  local why
  if ! why=$(kubernetes find 2>&1); then
    export KUBERNETES_MISSING=$why
  elif [ ! -e "$DEXLOCK_BIN/../lib/dex-lock/libdexlock_kubernetes.so" ] && ldd "$DEXLOCK_BIN/dex-lock" &>/dev/null; then
    export KUBERNETES_MISSING="built without Kubernetes"
  else
    kubernetes start
  fi
}

kubernetes_teardown_file() {
  [ -n "${KUBERNETES_MISSING-}" ] || kubernetes stop
}

kubernetes_setup() {
  [ -z "${KUBERNETES_MISSING-}" ] || skip "$KUBERNETES_MISSING"
  cluster=$BATS_FILE_TMPDIR/kubernetes
  namespace=test-$BATS_TEST_NUMBER
  kubernetes namespace "$namespace"
  unset verbose KUBERNETES_SERVICE_HOST KUBERNETES_SERVICE_PORT
  export PATH=$DEXLOCK_BIN:$PATH HOME=$BATS_TEST_TMPDIR/home KUBECONFIG=$cluster/$namespace.kubeconfig
  export DEXLOCK_CONF=$BATS_TEST_TMPDIR/conf DEXLOCK_STATE=$BATS_TEST_TMPDIR/here DEXLOCK_OWNER=me
  export DEXLOCK_SERVICE_ACCOUNT_DIR=$BATS_TEST_TMPDIR/serviceaccount
  mkdir -p "$DEXLOCK_CONF" "$HOME"
  echo "kubernetes://$namespace" >"$DEXLOCK_CONF/lock_servers"
}
