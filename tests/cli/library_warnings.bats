# The C++, Python and Node.js libraries refuse or warn if their locks may not be the expected ones.
# bats file_tags=plain
bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/postgresql.bash

BINDINGS=$BATS_TEST_DIRNAME/../../bindings

setup_file() {
  local flags
  export INSTALLED=$BATS_FILE_TMPDIR/installed
  cmake --install "${DEXLOCK_BIN%/bin}" --prefix "$INSTALLED" >/dev/null
  flags=$(PKG_CONFIG_PATH=$(dirname "$(find "$INSTALLED" -name dexlock.pc)") pkg-config --cflags --libs dexlock)
  # shellcheck disable=SC2086  # The flags are separate arguments.
  g++ -std=c++23 -O0 "$BATS_TEST_DIRNAME/library_steps.cpp" -o "$BATS_FILE_TMPDIR/steps" $flags
  postgresql_setup_file
}

teardown_file() {
  postgresql_teardown_file
}

setup() {
  place_setup
}

teardown() {
  rm -rf "$INSTALLED/conf"
  place_teardown
}

# These three programs carry out their arguments in order. NAME=VALUE sets a variable, and any other word is a lock.
in_cpp() {
  within "$PATIENCE" "$BATS_FILE_TMPDIR/steps" "$@"
}

in_python() {
  PYTHONPATH=$BINDINGS/python within "$PATIENCE" python3 -B -W error -c 'import os, sys, dexlock
for step in sys.argv[1:]:
    if "=" in step:
        os.environ.update([step.split("=")])
    else:
        with dexlock.Lock(step):
            pass' "$@"
}

in_node() {
  within "$PATIENCE" node -e '(async () => {
    for (const [name, value] of process.argv.slice(2).map((step) => step.split("="))) {
      if (value === undefined) await require(process.argv[1]).withLock(name, () => {});
      else process.env[name] = value;
    }
  })()' "$BINDINGS/node" "$@"
}

printed_once() {
  [ "$(grep -cF "$1" <<<"$output")" = 1 ]
}

@test "each library fails if nothing is configured" {
  empty_home
  for program in in_cpp in_python in_node; do
    run ! "$program" a
    [[ $output == *"no lock servers are configured"*DEXLOCK_LOCAL=1* ]]
    run -0 "$program" DEXLOCK_LOCAL=1 a
    [ -z "$output" ]
    run -0 "$program" DEXLOCK_STATE="$PLACE/other" DEXLOCK_SERVERS="dir:$PLACE/shared" a
    [ -z "$output" ]
  done
}

@test "Python and Node.js refuse new requests after a variable has changed that selects the locks" {
  for program in in_python in_node; do
    for change in DEXLOCK_SERVERS="dir:$PLACE/late" DEXLOCK_CONF="$PLACE" DEXLOCK_LOCAL=1 DEXLOCK_GROUP=other; do
      run -1 "$program" a "$change" b
      [[ $output == *"${change%%=*} has changed"*"set the variable before the first call"* ]]
    done
    run -1 "$program" DEXLOCK_LOCAL=1 a DEXLOCK_STATE="$PLACE/late" b
    [[ $output == *"DEXLOCK_STATE has changed"* ]]
  done
  run -0 dex-lock list
  [[ $output != *$'\nb '* && ! -e late ]]
}

@test "Python and Node.js name another variable that changes after their first call, and keep their locks" {
  for program in in_python in_node; do
    run -0 "$program" a DEXLOCK_STATE="$PLACE/late" b PGPASSWORD=unused c
    printed_once "DEXLOCK_STATE has changed"
    [[ $output != *PGPASSWORD* && ! -e late ]]
  done
}

@test "each library names a changed PGDATABASE, and a changed password that it ignores" {
  postgresql_setup
  export DEXLOCK_SERVERS=${URL%/app} PGDATABASE=app PGPASSWORD=OldSecret
  for program in in_cpp in_python in_node; do
    run -0 "$program" a PGDATABASE=missing PGPASSWORD=NewSecret b c
    printed_once "PGDATABASE has changed"
    [[ $output != *Secret* ]]
    if [ "$program" = in_cpp ]; then
      [[ $output != *PGPASSWORD* ]] # Its next login uses the new password.
    else
      printed_once "PGPASSWORD has changed"
    fi
  done
}

@test "a C++ program is refused if it ignores a list of its installation that selects other locks" {
  empty_home
  mkdir -p "$INSTALLED/conf" "$HOME/.config/dex-lock"
  echo "dir:$PLACE/listed" >"$INSTALLED/conf/lock_servers"
  run ! in_cpp a
  [[ $output == *"ignores $INSTALLED/conf/lock_servers"*"DEXLOCK_CONF=$INSTALLED/conf"* ]]
  run -0 in_cpp DEXLOCK_LOCAL=1 a
  [ -z "$output" ]

  echo "dir:$PLACE/own" >"$HOME/.config/dex-lock/lock_servers"
  run ! in_cpp a
  [[ $output == *"ignores its installation's $INSTALLED/conf"*"DEXLOCK_CONF=$INSTALLED/conf"* && ! -e listed ]]
  run -0 in_cpp DEXLOCK_CONF="$INSTALLED/conf" a
  [ -z "$output" ]
  run -0 in_cpp DEXLOCK_SERVERS="dir:$PLACE/own" a
  [ -z "$output" ]
  cp "$HOME/.config/dex-lock/lock_servers" "$INSTALLED/conf"
  run -0 in_cpp a
  [ -z "$output" ]
}
