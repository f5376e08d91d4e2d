# Runs a test's scripts against both clients and the direct mode, under several shells. A shell runs the scripts, and also
# the shell client itself. Load place.bash, served.bash and missing.bash first.

read -ra SHELLS <<<"dash bash ${DEXLOCK_LONG:+busybox ksh93 mksh yash posh zsh}"

script_shells_setup() {
  place_setup
  local port
  port=$(free_port)
  serve first --listen "tcp://127.0.0.1:$port"
  configured "tcp://127.0.0.1:$port"
  export GATEWAYS=$PLACE/gateways DEXLOCK_SSH=$BATS_TEST_DIRNAME/../lib/direct-gateway
  mkdir -p gateways/s1
  echo s1 >conf/gateways
  cp -R conf gateways/s1
  mkdir -p direct/conf direct/s1
  echo s1 >direct/conf/lock_servers
  echo none >direct/conf/gateways
  echo -l locks >direct/conf/sshopt
  init-lock 2>/dev/null # The first use warns that there is only one server.
}

# everywhere FUNCTION [SHELL...] runs it with the client first on PATH, the shell in $SH and an unused lock in $L.
# The direct mode shares the code for owners. Outside the long run, it gets only dash, and only if no SHELL is named.
everywhere() {
  local check=$1 client shell command path=$PATH direct=
  shift
  if [ $# -eq 0 ]; then
    set -- "${SHELLS[@]}"
    direct=dash
  fi
  for shell; do
    [[ -n ${DEXLOCK_LONG-} || " ${SHELLS[*]} " == *" $shell "* ]] || continue
    command -v "$shell" >/dev/null || skip_missing "$shell is not installed"
    mkdir -p "$shell"/{full,shell}
    ln -sf "$(command -v "$shell")" "$shell/sh"
    for command in init-lock get-lock release-lock; do
      sed "1c#!$PLACE/$shell/sh" "$BATS_TEST_DIRNAME/../../bindings/sh/bin/get-lock" >"$shell/shell/$command"
      chmod +x "$shell/shell/$command"
    done
    ln -sfn "$BATS_TEST_DIRNAME/../../bindings/sh/lib" "$shell/lib"
    export SH
    SH=$(command -v "$shell")
    [ "$shell" != busybox ] || SH=$PLACE/busybox/sh
    for client in full shell; do
      echo "the $client client under $shell"
      export L=$client-$shell
      PATH=$PLACE/$shell/$client:$path "$check"
    done
    [[ -n ${DEXLOCK_LONG-} || $shell == "$direct" ]] || continue
    echo "the direct mode under $shell"
    L=direct-$shell PATH=$PLACE/$shell/shell:$path DEXLOCK_CONF=$PLACE/direct/conf LOCAL_SERVERS=$PLACE/direct \
      DEXLOCK_SSH=$BATS_TEST_DIRNAME/../lib/local-server "$check"
  done
}

# Standard input becomes the script ./NAME for the shell under test. In it, `get` calls get-lock for $L.
script() {
  { printf '#!%s\nget() { get-lock "$@" "$L" 600 0 60; }\n' "$SH" && cat; } >"$1"
  chmod +x "$1"
}

is_free() {
  if [[ $L == direct-* ]]; then
    get-lock --owner rival "$L" 600 0 60 && release-lock --owner rival "$L"
  else
    "$DEXLOCK_BIN/dex-lock" run --try "$L" -- true
  fi
}
