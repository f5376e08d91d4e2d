# Overload never costs a held lock: docs/reference/limits.md.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
}

teardown() {
  place_teardown
}

overload() {
  timeout 600 python3 "$BATS_TEST_DIRNAME/agent_flood.py" "$@"
}

@test "a burst of requests is granted in full, and a lock that was held before is kept" {
  three_sockets
  overload burst 3000
}

@test "a program that is far behind with the agent's events still receives current deadlines" {
  one_store
  overload slow-reader
}

@test "a client that requests more than it reads is slowed down, and not disconnected" {
  serve a --listen "unix:$PLACE/a.sock"
  configured "unix:$PLACE/a.sock"
  get-lock --owner me job 60
  python3 - "$PLACE/a.sock" <<'END'
import re, socket, sys
s = socket.socket(socket.AF_UNIX); s.settimeout(60); s.connect(sys.argv[1])
lines = s.makefile("rb")
where = re.search(rb"active=(\S+)", lines.readline()).group(1).decode()
s.sendall(f"1 accept {where} big 1.100.7.7.0 - open 1;n=1;o=o1;zz={'x' * 12000}\n".encode())
assert lines.readline().split()[1] == b"accepted"
# The first burst makes the server read this connection in large parts.
for count, request in ((20000, "ping"), (1000, f"read {where} big shown")):
    s.sendall("".join(f"{n} {request}\n" for n in range(1, count + 1)).encode())
    received = sum(len(lines.readline()) for _ in range(count))
assert received > 12_000_000, received
END
}

# bats test_tags=long
@test "the agent refuses locks and writes beyond its limits, and still reads a cancel" {
  serve a --listen "unix:$PLACE/a.sock"
  configured "unix:$PLACE/a.sock"
  overload limits "${PID[a]}"
}

# bats test_tags=plain
@test "the agent refuses the locks that would not fit under a memory cap of 600 MB" {
  serve a --listen "unix:$PLACE/a.sock"
  configured "unix:$PLACE/a.sock"
  (
    ulimit -c 0 -v $((600 * 1024))
    overload burst 60000
  )
}
