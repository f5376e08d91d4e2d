# shellcheck shell=bash
# An API server with the empty namespace locks. A kubeconfig with the context production also stands in for a pod's
# service account.

# shellcheck source=stores.bash
source "$TOP/tests/guide/scenes/stores.bash"

finish() {
  "$FIXTURES/kubernetes" stop "$PLACE/cluster"
}

PATH=${DEXLOCK_TOOLS:-$TOP/build/tools}/kubernetes/bin:$PATH
export KUBECONFIG=$PLACE/kubeconfig DEXLOCK_SERVICE_ACCOUNT_DIR=$PLACE/none
unset "${!KUBERNETES_@}"
server=$("$FIXTURES/kubernetes" start "$PLACE/cluster" 0)
stands_for https://k8s.example.com:6443 "$server"
sed '/^current-context:/s/test/production/; /^contexts:/,/^users:/s/name: test/name: production/' \
  "$PLACE/cluster/admin.kubeconfig" >"$KUBECONFIG"
DOCTOR_SHOWS='Kubernetes v1.*may get, list'
# This is the age of a Lease.
varies '\b\d+[sm](?:\d+s)?\b'

ln -s "$TOP/examples" examples
kubectl delete --namespace locks -f examples/kubernetes/role.yaml >/dev/null
write_script migrate.sh <<<'echo migrating'
ln -s bin/migrate.sh migrate.sh

before_see_the_locks_with_kubectl() {
  # A release that has timed out leaves its holder in the Lease.
  until [ -z "$(kubectl get leases --namespace locks -l dex-lock/kind=lock -o 'jsonpath={.items[*].spec.holderIdentity}')" ]; do
    dex-lock run migrate -- true
  done
  holding backup backup
}

before_recover_from_lost_leases() {
  let_go backup
}
