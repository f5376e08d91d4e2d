# The commands in the guide print what its pages show. README.md explains how.

# The programs with sanitizers print the same, but are too slow for the times in the examples.
# bats file_tags=plain

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/missing.bash

setup() {
  TOP=$BATS_TEST_DIRNAME/../..
  place_setup
}

teardown() {
  place_teardown
}

follow() { # NAME [PAGE]
  PATIENCE=$PATIENCE "$BATS_TEST_DIRNAME/follow-page" "$TOP/${2-docs/$1.md}" "$BATS_TEST_DIRNAME/scenes/$1.bash" 3>&-
}

needs_server() {
  local reason
  reason=$("$FIXTURES/$1" available) || skip_missing "$reason"
}

@test "tutorial" {
  empty_home
  follow tutorial
  [ -z "$(ls -A "$HOME")" ]
}

@test "readme" {
  empty_home
  follow readme README.md
}

# bats test_tags=long
@test "json" {
  follow json docs/reference/json.md
}

@test "install" {
  follow install
}

@test "concepts" {
  follow concepts
}

@test "run" {
  follow run
}

@test "scripts" {
  follow scripts
}

@test "fencing" {
  follow fencing
}

@test "jobs" {
  follow jobs
}

@test "reservations" {
  follow reservations
}

# bats test_tags=long
@test "inspect" {
  follow inspect
}

@test "monitoring" {
  follow monitoring
}

@test "dashboard" {
  follow dashboard
}

# bats test_tags=long
@test "troubleshooting" {
  follow troubleshooting
}

# bats test_tags=long
@test "configuration" {
  follow configuration
}

# bats test_tags=long
@test "server" {
  follow server
}

# bats test_tags=long
@test "operations" {
  follow operations
}

# bats test_tags=long
@test "servers" {
  follow servers
}

# bats test_tags=long
@test "connections" {
  follow connections
}

# bats test_tags=long
@test "shell-client" {
  follow shell-client
}

# bats test_tags=long
@test "failover" {
  follow failover
}

# bats test_tags=long
@test "back-to-work" {
  follow back-to-work
}

@test "library" {
  follow library
}

# bats test_tags=long
@test "upgrading" {
  follow upgrading
}

# bats test_tags=long
@test "etcd" {
  needs_server etcd
  follow etcd
}

# bats test_tags=long
@test "postgresql" {
  needs_server postgresql
  follow postgresql
}

# bats test_tags=long
@test "kubernetes" {
  needs_server kubernetes
  follow kubernetes
}

# bats test_tags=long
@test "s3" {
  needs_server s3
  follow s3
}
