# A C++ program that was written for 0.6.0 compiles and works with today's installed library.
# bats file_tags=plain
bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup_file() {
  local installed=$BATS_FILE_TMPDIR/installed flags
  cmake --install "${DEXLOCK_BIN%/bin}" --prefix "$installed" >/dev/null
  flags=$(PKG_CONFIG_PATH=$(dirname "$(find "$installed" -name dexlock.pc)") pkg-config --cflags --libs dexlock)
  # A new field without a default value causes a warning, which breaks programs that use -Werror.
  # shellcheck disable=SC2086  # The flags are separate arguments.
  g++ -std=c++23 -O0 -Wall -Wextra -Wpedantic -Werror "$BATS_TEST_DIRNAME/program-1.cpp" -o "$BATS_FILE_TMPDIR/program-1" $flags
}

setup() {
  place_setup
  one_store
}

teardown() {
  place_teardown
}

run_part() {
  within "$PATIENCE" "$BATS_FILE_TMPDIR/program-1" "$1"
}

@test "a program of 0.6.0 acquires, shares and releases locks" {
  run_part leases
}

@test "a program of 0.6.0 uses callbacks, cancellation and Asio" {
  run_part callbacks
}

@test "a program of 0.6.0 loses a lock and fences its previous holder" {
  run_part loss
}

@test "a program of 0.6.0 wins and observes an election" {
  run_part elections
}

@test "a program of 0.6.0 runs a job once and stores its outcome" {
  run_part jobs
}

@test "a program of 0.6.0 reserves a lock" {
  run_part reservations
}

@test "a program of 0.6.0 uses the calls behind get-lock" {
  run_part scripts
}

@test "a program of 0.6.0 inspects locks and servers" {
  run_part inspection
}

@test "a program of 0.6.0 freezes and migrates locks" {
  mkdir new
  echo "dir:$PLACE/new/store" >new/lock_servers
  run_part administration
  [ "$(DEXLOCK_CONF=$PLACE/new dex-lock run a -- printenv DEXLOCK_TOKEN)" -gt 1 ]
}
