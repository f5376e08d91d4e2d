# The libraries that are loaded when they are needed: where they are looked for, and where not.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/served.bash

setup() {
  place_setup
  mkdir -p conf
  mkdir -p tree/bin cwd/dex-lock
  cp "$DEXLOCK_BIN/dex-lock" tree/bin/
  VERSION=$(dex-lock --version | cut -d' ' -f2)
  TLS=libdexlock_tls-$VERSION.so
  LIB=$(cd "$DEXLOCK_BIN/.." && dirname "$(find . -name "$TLS")")
  authority ca
  certificate web1 ca
  shown web1
  configured "tls://127.0.0.1:$(free_port)"
}

teardown() {
  place_teardown
}

# From the directory that has what is not to be loaded, by the path alone.
called() {
  local where=$1
  shift
  (cd "$PLACE/cwd" && PATH=$PLACE/tree/$where:$PATH "$@")
}

@test "what lies in the working directory is not loaded, whoever calls" {
  echo 'no library' >"cwd/dex-lock/$TLS"
  run -78 --separate-stderr called bin dex-lock get-lock --owner me job 30
  [[ $stderr == *"$TLS was not found in the library search path"* ]]
  run -125 --separate-stderr called bin dex-lock run --try job true
  [[ $stderr == *"$TLS was not found in the library search path"* ]]
}

@test "a tree that was moved finds its own, and one of another version is refused" {
  mkdir -p "tree/$LIB"
  cp "$DEXLOCK_BIN/../$LIB/$TLS" "tree/$LIB/"
  run -1 --separate-stderr called bin dex-lock get-lock --owner me job 30 # nobody listens there
  [[ $stderr == *"cannot be reached"* ]]
  sed -i 's/dexlock_plugin_version/dexlock_plugin_verbose/g' "tree/$LIB/$TLS"
  run -78 --separate-stderr called bin dex-lock get-lock --owner me job 30
  [[ $stderr == *"belongs to another version of dex-lock; install the same version of dex-lock and the plugin"* ]]
  echo 'no library' >"tree/$LIB/$TLS"
  run -78 --separate-stderr called bin dex-lock get-lock --owner me job 30
  [[ $stderr == "dex-lock: "*"TLS: "*"$TLS"* ]]
}

@test "OpenSSL does not clean up at exit, when a background thread may still use it" {
  cat >spy.c <<'END'
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdio.h>
int __cxa_atexit(void (*function)(void*), void* argument, void* library) {
  Dl_info place;
  if (dladdr(function, &place) && place.dli_sname) fprintf(stderr, "at exit: %s\n", place.dli_sname);
  return 0;
}
END
  cc -shared -fPIC -o spy.so spy.c
  for servers in "$(<conf/lock_servers)" "postgresql://app@127.0.0.1:$(free_port)/app?sslmode=require"; do
    run ! env LD_PRELOAD="$PWD/spy.so" ASAN_OPTIONS=verify_asan_link_order=0 DEXLOCK_SERVERS="$servers" dex-lock status
    [[ $output != *"at exit: OPENSSL_cleanup"* ]]
  done
}

@test "the plugins show what the program looks for" {
  local plugin name expected
  for plugin in "$DEXLOCK_BIN/../$LIB"/*"-$VERSION.so"; do
    run -0 nm --dynamic --defined-only --format=just-symbols "$plugin"
    name=$(basename "$plugin" "-$VERSION.so")
    expected=("${name#lib}_make" dexlock_plugin_version)
    [ "$name" != libdexlock_kubernetes ] || expected+=(dexlock_kubernetes_pin)
    [ "$(grep '^dexlock_' <<<"$output" | sort)" = "$(printf '%s\n' "${expected[@]}" | sort)" ]
  done
}
