# ./quickstart, and the installation of its build.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/consumer.bash

setup() {
  [ -n "${DEXLOCK_LONG-}" ] || skip "builds once more; DEXLOCK_LONG=1 runs it"
  TOP=$BATS_TEST_DIRNAME/../..
}

teardown() {
  place_teardown
}

@test "the demo passes, and its build installs the complete product" {
  run -0 "$TOP/quickstart"
  [[ $output == *"All checks passed."* ]]
  local prefix=$BATS_TEST_TMPDIR/prefix
  cmake --install "$TOP/build/quickstart" --prefix "$prefix" >/dev/null
  export DEXLOCK_BIN=$prefix/bin
  place_setup

  three_sockets
  run -0 dex-lock run nightly -- sh -c 'echo "token $DEXLOCK_TOKEN"'
  [ "${lines[-1]}" = "token 1" ]
  compiled "$prefix" -o job
  run -0 ./job
  [ "$output" = "making the report, token 1" ]
  [ -x "$prefix/libexec/dex-lock/compat/dex-show" ]
  [ -s "$prefix/share/man/man1/dex-lock-serve.1" ]
  for plugin in etcd kubernetes postgresql s3 tls; do
    compgen -G "$prefix/lib*/dex-lock/libdexlock_$plugin-*.so"
  done
  finds_plugins "$prefix" ./job
}
