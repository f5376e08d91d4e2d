# The plan decides which test runs where.
bats_require_minimum_version 1.5.0

setup() {
  cd "$BATS_TEST_TMPDIR" || return
}

configure() { # ARGUMENTS-OF-PLANNED-TEST
  printf '%s\n' 'cmake_minimum_required(VERSION 3.25)' 'project(example NONE)' 'enable_testing()' \
    "include(\"$BATS_TEST_DIRNAME/plan.cmake\")" "planned_test($1)" >CMakeLists.txt
  cmake -G Ninja -B build
}

selected() { # OPTION...
  ctest --test-dir build --show-only "$@" | sed -n 's/^ *Test *#[0-9]*: //p' | xargs
}

@test "a test without a row is refused" {
  run -1 configure 'unplanned.example cli 60 COMMAND true'
  [[ $output == *"unplanned.example would never run"* ]]
}

@test "the timed cases of a file become a test of their own, in the same parts" {
  echo '# bats test_tags=plain,timed' >example.bats
  configure "cli.example cli 60 COMMAND true FILES $PWD/example.bats"
  [ "$(selected -L ci:servers -L all:commands -L file:example.bats)" = 'cli.example cli.example.timed' ]
  [ "$(selected -L tier:steady)" = cli.example ]
  [ "$(selected -L tier:timed)" = cli.example.timed ]
}

@test "a test can have another time limit for its long form" {
  configure 'cli.example cli 60 LONG 600 COMMAND true'
  ctest --test-dir build --show-only --verbose | grep -F '"--limit" "60" "--long-limit" "600" "true"'
}

@test "a new scenario moves no other scenario to another store" {
  mkdir stores
  cp "$BATS_TEST_DIRNAME"/../stores/{run,*.bats} stores
  ln -s "$BATS_TEST_DIRNAME/../servers" servers
  unset DEXLOCK_LONG
  stores/run native --list >before
  printf '%s\n' '@test "inserted" {' '}' >stores/a.bats
  stores/run native --list | grep -v inserted | diff before -
}
