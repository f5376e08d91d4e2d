# shellcheck shell=bash
# One etcd member with three ports stands for the cluster, so that a busy machine cannot cause an election.

# shellcheck source=stores.bash
source "$TOP/tests/guide/scenes/stores.bash"

finish() {
  "$FIXTURES/etcd" stop "$PLACE/etcd"
}

system_configuration
mapfile -t ports < <("$TOP/tests/lib/free-port" 3 | xargs -n 1)
endpoints=("${ports[@]/#/127.0.0.1:}")
"$FIXTURES/etcd" start "$PLACE/etcd" "${ports[0]}" \
  --listen-client-urls "http://${endpoints[0]},http://${endpoints[1]},http://${endpoints[2]}" >/dev/null
for number in 1 2 3; do
  stands_for "etcd$number:2379" "${endpoints[number - 1]}"
done
unset "${!ETCDCTL_@}"
export ETCDCTL_ENDPOINTS=${endpoints[0]}
DOCTOR_SHOWS="endpoint ${endpoints[0]}: etcd 3"

# etcdctl starts a command's timeout before it reads the environment, so these must be options.
etcdctl() {
  command etcdctl --dial-timeout 60s --command-timeout 60s "$@"
}

before_see_the_locks_with_etcdctl() {
  dex-lock run backup -- true
}
