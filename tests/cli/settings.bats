# The manual documents every setting that the source reads.

bats_require_minimum_version 1.5.0

setup() {
  cd "$BATS_TEST_DIRNAME/../.." || return
}

# Prints the environment variables that the program, the bindings and the shell client read.
variables() {
  local name='[A-Z][A-Z0-9_]*[A-Z0-9]'
  {
    # A variable that dex-lock only sets does not match, because its text ends with "=".
    grep -rohE "\"DEXLOCK_$name\"" src
    grep -rohE '(getenv|_variable|from_environment)\("\w+"' src
    # Some names reach getenv through a list, which can span lines.
    grep -rlZ getenv src | xargs -0 grep -zohE "(name :|call_context\()\s*\{[^}]*\}" | grep -aoE "\"$name\""
    grep -ohE "environ(\.get\(|\[)\"$name" bindings/python/dexlock/*.py
    grep -ohE "env\.$name" bindings/node/*.cjs
    grep -ohE "Getenv\(\"$name" --exclude='*_test.go' bindings/go/*.go
    grep -ohE "DEXLOCK_$name" bindings/sh/bin/*
  } | tr -d '"' | grep -oE '\w+$' | sort -u
}

# Prints the keys that the parser of the options file accepts.
option_keys() {
  grep -oE '(key == |pair\()"\w+"' src/client/config/config.cpp | cut -d'"' -f2
}

failover_keys() {
  grep -oE '^ +\{"\w+",' src/failover/package_settings.cpp | cut -d'"' -f2
}

# check_documented PAGE LISTER KNOWN...: fails if PAGE lacks a name that LISTER prints. LISTER must
# print the KNOWN names, so that a change to the source cannot silently leave nothing to check.
check_documented() {
  local page=$1 names name result=0
  names=$("$2")
  for name in "${@:3}"; do
    grep -qx "$name" <<<"$names" || { echo "$2 no longer finds $name; update its patterns"; result=1; }
  done
  for name in $names; do
    grep -qE "\`${name}[\` ]" "$page" || { echo "$page does not document $name"; result=1; }
  done
  return "$result"
}

@test "every environment variable is documented" {
  check_documented docs/reference/configuration.md variables DEXLOCK_STATE DEXLOCK_PROGRAM PGHOST verbose
}

@test "every key of the options file is documented" {
  check_documented docs/reference/configuration.md option_keys fast_ballots tls_key etcd_idle
}

@test "every failover setting is documented" {
  check_documented docs/reference/failover.md failover_keys pace migration_threshold
}

@test "a setting that is missing from the page is reported" {
  grep -v DEXLOCK_SSH docs/reference/configuration.md >"$BATS_TEST_TMPDIR/page"
  run -1 check_documented "$BATS_TEST_TMPDIR/page" variables
  [[ $output == *"does not document DEXLOCK_SSH"* ]]
}
