# The static program against a real Kubernetes API server. Run this file with static-commands.

bats_require_minimum_version 1.5.0
load ../../lib/place.bash
load ../../lib/kubernetes.bash

setup_file() {
  kubernetes_setup_file
}

teardown_file() {
  kubernetes_teardown_file
}

setup() {
  place_setup
  kubernetes_setup
}

teardown() {
  place_teardown
}

@test "it reads a kubeconfig, and hands a lock over to a waiter" {
  beside holder dex-lock run handed -- sh -c 'echo $DEXLOCK_TOKEN >first; until [ -e enough ]; do sleep 0.05; done'
  eventually test -s first
  run -124 dex-lock run --try handed -- true
  beside waiter dex-lock run handed -- sh -c 'echo $DEXLOCK_TOKEN >second'
  eventually grep -q waiting waiter.err
  touch enough
  [ "$(status_of waiter)" -eq 0 ]
  [ "$(<second)" -gt "$(<first)" ]
}

# shellcheck disable=SC2154  # kubernetes_setup sets cluster and namespace.
@test "it works alone in a root directory with a service account, as in a pod" {
  [ "$EUID" -eq 0 ] || skip "needs root"
  local account=root/var/run/secrets/kubernetes.io/serviceaccount
  mkdir -p root/{dev,proc} "$account" && mkdir -m 777 root/state
  cp "$DEXLOCK_BIN/dex-lock" root
  cp "$cluster/ca.crt" "$account"
  cp "$cluster/$namespace.token" "$account/token"
  printf %s "$namespace" >"$account/namespace"
  run -0 unshare --mount sh -ec 'mount --bind /dev root/dev; mount --bind /proc root/proc; exec "$@"' - \
    env -i PATH="$PATH" DEXLOCK_STATE=/state/own DEXLOCK_SERVERS=kubernetes:// KUBERNETES_SERVICE_HOST=127.0.0.1 \
    KUBERNETES_SERVICE_PORT="$(<"$cluster/port")" chroot --userspec 61234:61234 root /dex-lock run alone /dex-lock --version
  [[ $output == *"dex-lock "[0-9]* ]]
  [[ $(kube get leases --output name) == *alone* ]]
}
