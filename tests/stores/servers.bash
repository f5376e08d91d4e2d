# The servers on which the scenarios run. TEST_STORE names their kind, which is a program in ../servers.
# The kind `direct` uses the servers of `ssh`.
# shellcheck disable=SC2034  # store.bash and setup_suite.bash use SERVERS.

KIND=${TEST_STORE:-directory}
case $KIND in
  native | ssh* | direct) SERVERS=("$BATS_SUITE_TMPDIR"/server{1,2,3}) ;;
  *) SERVERS=("$BATS_SUITE_TMPDIR/server1") ;;
esac

# A server must not inherit PLACE, because cluster_teardown kills the processes that have it.
server() { # VERB ARGUMENT...
  env -u PLACE PATH="$DEXLOCK_BIN:$PATH" "${BASH_SOURCE[0]%/*}/../servers/${KIND/%direct/ssh}" "$@" 3>&-
}

start_each() { # DIR...
  local dir
  for dir; do server start "$dir" 0 >/dev/null; done
}

for_each() { # VERB DIR...
  local dir
  for dir in "${@:2}"; do server "$1" "$dir"; done
}
