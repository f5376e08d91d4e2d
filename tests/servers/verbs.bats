# The verbs that all programs in . have in common.
# bats file_tags=long
bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/missing.bash

setup() {
  place_setup
}

teardown() {
  [ -z "${KIND-}" ] || server stop
}

server() { # VERB ARGUMENT...
  "$FIXTURES/$KIND" "$1" "$PLACE/server" "${@:2}"
}

# Sends a line that is invalid in every protocol. A running server replies to it or closes the connection.
probe() { # SECONDS
  python3 -S -c 'import socket, sys
try:
    connection = socket.create_connection(("127.0.0.1", int(sys.argv[1])), float(sys.argv[2]))
    connection.sendall(b"this is not a request\r\n\r\n")
    connection.recv(1)
except ConnectionRefusedError:
    sys.exit(print("down"))
except TimeoutError:
    sys.exit(print("hung"))
except ConnectionResetError:
    pass
print("up")' "$PORT" "$1"
}

is_down() {
  [ "$(probe 1)" = down ]
}

check_verbs() { # KIND
  local why url
  why=$("$FIXTURES/$1" available) || skip_missing "$why"
  KIND=$1
  url=$(server start 0)
  [[ $url =~ 127.0.0.1:([0-9]+) ]]
  PORT=${BASH_REMATCH[1]}
  [ "$(probe "$PATIENCE")" = up ]
  server hang
  [ "$(probe 1)" = hung ]
  server resume
  [ "$(probe "$PATIENCE")" = up ]
  server restart
  [ "$(probe "$PATIENCE")" = up ]
  server halt
  eventually is_down
  server halt
  server restart
  [ "$(probe "$PATIENCE")" = up ]
  server hang
  server stop
  eventually is_down
}

@test "etcd starts, hangs, resumes, halts, restarts and stops" {
  check_verbs etcd
}

@test "Kubernetes starts, hangs, resumes, halts, restarts and stops" {
  check_verbs kubernetes
}

@test "a native server starts, hangs, resumes, halts, restarts and stops" {
  check_verbs native
}

@test "PostgreSQL starts, hangs, resumes, halts, restarts and stops" {
  check_verbs postgresql
}

@test "S3 starts, hangs, resumes, halts, restarts and stops" {
  check_verbs s3
}

@test "sshd starts, hangs, resumes, halts, restarts and stops" {
  check_verbs ssh
}
