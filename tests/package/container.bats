# Native lock servers in containers: the image of packaging/Containerfile, started as examples/container does it.
#
# The program in it is that of this build, which gets the libraries of this machine; or a static one, as it ships,
# where DEXLOCK_ARCHIVE names the unpacked archive of a release.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/served.bash
load ../lib/missing.bash

TOP=$BATS_TEST_DIRNAME/../..

setup_file() {
  command -v podman >/dev/null && [ "$EUID" -eq 0 ] || return 0
  local bin=$DEXLOCK_BIN context=${DEXLOCK_ARCHIVE:-$BATS_FILE_TMPDIR/context} libraries=
  if [ -z "${DEXLOCK_ARCHIVE-}" ]; then
    install -D "$bin/dex-lock" "$context/bin/dex-lock"
    install -D "$TOP/LICENSE" "$context/share/doc/dex-lock/LICENSE"
    : >"$context/share/doc/dex-lock/THIRD-PARTY-NOTICES"
    libraries="--volume /lib64:/lib64:ro --volume $bin/../lib/dex-lock:/lib/dex-lock:ro"
    libraries+=" --volume /lib/$(uname -m)-linux-gnu:/lib/$(uname -m)-linux-gnu:ro"
  fi
  # One with images and containers of its own, that starts them also where root may not raise limits.
  mkdir "$BATS_FILE_TMPDIR/bin"
  cat >"$BATS_FILE_TMPDIR/bin/podman" <<END
#!/bin/sh
command=\$1
shift
[ "\$command" != run ] ||
  set -- --network "\${NETWORK-host}" --ulimit nofile=1024:1024 --ulimit nproc=1024:1024 $libraries "\$@"
exec $(command -v podman) --root $BATS_FILE_TMPDIR/images --runroot $BATS_FILE_TMPDIR/run --runtime runc \\
  --storage-driver vfs --cgroup-manager cgroupfs --events-backend none "\$command" "\$@"
END
  chmod +x "$BATS_FILE_TMPDIR/bin/podman"
  export PATH=$BATS_FILE_TMPDIR/bin:$PATH
  podman build --format docker --file "$TOP/packaging/Containerfile" --tag dex-lock "$context"
}

setup() {
  place_setup
  command -v podman >/dev/null || skip_missing "podman is not installed"
  [ "$EUID" -eq 0 ] || skip "needs root"
}

teardown() {
  cannot_run >/dev/null || podman rm --all --force --time 0 >/dev/null 2>&1
  place_teardown
}

# The example, as server $1 of several on this machine.
start_server() {
  local port
  port=$(free_port)
  sed "s/ lock-server/ server-$1/g; s/0\.0\.0\.0:7411/127.0.0.1:$port/; s/7412/$(free_port)/
    s,/etc/dex-lock/tls:,$PLACE/tls:," "$TOP/examples/container/lock-server" >"start-$1"
  sh "start-$1"
  DEXLOCK_SERVERS+="tls://127.0.0.1:$port "
}

next_token() {
  # shellcheck disable=SC2016  # for the command
  within 60 dex-lock run nightly -- sh -c 'echo "$DEXLOCK_TOKEN"'
}

@test "three of them serve a lock, end by TERM, and know it when they come back" {
  mkdir tls conf
  authority ca
  certificate server ca IP:127.0.0.1
  certificate client ca
  cp server.pem server.key ca.pem tls
  shown client
  export DEXLOCK_CONF=$PLACE/conf DEXLOCK_SERVERS=
  for server in 1 2 3; do
    start_server "$server"
  done
  [ "$(next_token)" = 1 ]
  podman stop --time "$PATIENCE" server-1
  [ "$(podman inspect --format '{{.State.ExitCode}}' server-1)" = 0 ]
  run -0 podman logs server-1
  [[ $output == *"ended: the store is closed"* ]]
  [ "$(next_token)" = 2 ]
  podman start server-1
  podman stop --time "$PATIENCE" server-2
  [ "$(next_token)" = 3 ]
}

@test "the health check of the image tells a server that is well from one that does not answer" {
  export NETWORK=none
  podman run --detach --name well dex-lock --listen unix:/socket --metrics 7412
  eventually podman healthcheck run well
  podman run --detach --name silent dex-lock --listen unix:/socket
  run -1 podman healthcheck run silent
}
