# The commands in the guide print what its pages show. README.md explains how.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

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
  reason=$("$FIXTURES/$1" available) || skip "$reason"
}

@test "tutorial" {
  follow tutorial
  [ -z "$(ls -A "$HOME")" ]
}

@test "readme" {
  follow readme README.md
}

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

@test "recipes" {
  follow recipes
}

@test "inspect" {
  follow inspect
}

@test "monitoring" {
  follow monitoring
}

@test "dashboard" {
  follow dashboard
}

@test "troubleshooting" {
  follow troubleshooting
}

@test "configuration" {
  follow configuration
}

@test "server" {
  follow server
}

@test "operations" {
  follow operations
}

@test "servers" {
  follow servers
}

@test "connections" {
  follow connections
}

@test "shell-client" {
  follow shell-client
}

@test "failover" {
  follow failover
}

@test "back-to-work" {
  follow back-to-work
}

@test "library" {
  follow library
}

@test "upgrading" {
  follow upgrading
}

@test "etcd" {
  needs_server etcd
  follow etcd
}

@test "postgresql" {
  needs_server postgresql
  follow postgresql
}

@test "kubernetes" {
  needs_server kubernetes
  follow kubernetes
}

@test "s3" {
  needs_server s3
  follow s3
}
