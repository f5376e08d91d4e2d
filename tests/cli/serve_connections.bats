# The connections of the native lock server: who says nonsense, too much or nothing, and many at once.
# Run once more with SERVE_IO=epoll.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/served.bash
load ../lib/missing.bash

setup() {
  place_setup
}

teardown() {
  place_teardown
}

@test "hostile connections are answered, cut off or held, and nobody else notices" {
  serve a --listen "unix:$PLACE/a.sock"
  configured "unix:$PLACE/a.sock"
  get-lock --owner me job 30
  python3 - "$PLACE/a.sock" <<'END'
import socket, sys
def connect():
    s = socket.socket(socket.AF_UNIX); s.settimeout(60); s.connect(sys.argv[1])
    f = s.makefile("rb"); assert f.readline().startswith(b"dex-lock"), "no greeting"
    return s, f
s, f = connect()
s.sendall(b"\n1 nonsense\n\xff\xfe\x00\n7 ping\n")
lines = [f.readline() for _ in range(4)]
assert all(b" fault refused" in l for l in lines[:3]), lines
assert lines[3] == b"7 pong\n", lines
s, f = connect()
try:
    s.sendall(b"1 ping" + b"x" * 100000)
    assert f.read() == b"", "goes on after an endless line"
except (BrokenPipeError, ConnectionResetError):
    pass
half = [connect() for _ in range(50)]
for s, _ in half:
    s.sendall(b"1 pi")
# Asks and never reads: made to wait, not served on and on.
s, f = connect()
s.setblocking(False)
sent = 0
try:
    while sent < 256 << 20:
        sent += s.send(b"1 ping\n" * 10000)
except BlockingIOError:
    pass
assert sent < 64 << 20, sent
END
  get-lock --owner me job 30
  run -1 get-lock --owner you job 30
  [ "$(ps -o rss= -p "${PID[a]}")" -lt 300000 ]
}

@test "more connections than permitted are told so" {
  serve a --connections 1 --listen "unix:$PLACE/a.sock"
  beside holder python3 -c '
import socket, sys, time
s = socket.socket(socket.AF_UNIX); s.connect(sys.argv[1]); s.recv(100); print("in", flush=True); time.sleep(3600)' \
    "$PLACE/a.sock"
  eventually grep -qx in "$PLACE/holder.out"
  configured "unix:$PLACE/a.sock"
  run --separate-stderr within 60 get-lock --owner me job 30
  [ "$status" -eq 1 ]
  [[ $stderr == *"too many connections"* ]]
  beside waiter dex-lock run --verbose other -- true
  eventually grep -q "too many connections" waiter.err
  runs waiter
  kill -KILL "${PID[holder]}"
  [ "$(status_of waiter)" -eq 0 ]
  eventually get-lock --owner me job 30
}

# serve_with_files OPTION N NAME: as serve, with that limit of open files.
serve_with_files() {
  # shellcheck disable=SC2016
  beside "$3" sh -c 'ulimit "$1" "$2" && exec dex-lock serve --store "$3" --connections 100 --listen "unix:$4"' \
    sh "$1" "$2" "$PLACE/store-$3" "$PLACE/$3.sock"
  eventually listens_or_ended "$3"
  runs "$3"
}

@test "the limit of open files is raised as far as it may be, and one too low for the connections is told" {
  serve_with_files -Sn 40 a
  [[ $(<"$PLACE/a.err") != *"open files is too low"* ]]
  python3 -c '
import socket, sys
all = [socket.socket(socket.AF_UNIX) for _ in range(90)]
for s in all:
    s.settimeout(60); s.connect(sys.argv[1])
for s in all:
    assert s.recv(9) == b"dex-lock "' "$PLACE/a.sock"
  serve_with_files -n 60 b
  grep -q 'the limit of 60 open files is too low' "$PLACE/b.err"
}

@test "what comes in together is made durable together" {
  command -v strace >/dev/null || skip_missing "strace is not installed"
  beside a strace -f -qq -o "$PLACE/trace" -e trace=fdatasync \
    dex-lock serve --store "$PLACE/store-a" --listen "unix:$PLACE/a.sock"
  eventually listens_or_ended a
  configured "unix:$PLACE/a.sock"
  get-lock --owner me job 30
  before=$(grep -c fdatasync "$PLACE/trace")
  python3 - "$PLACE/a.sock" <<'END'
import re, socket, sys
s = socket.socket(socket.AF_UNIX); s.settimeout(60); s.connect(sys.argv[1])
f = s.makefile("rb")
where = re.search(rb"active=(\S+)", f.readline()).group(1).decode()
s.sendall("".join(f"{i} accept {where} many/{i} 1.1.7.7.0 - open 1;n=1;o=a\n" for i in range(1, 201)).encode())
replies = [f.readline() for _ in range(200)]
assert all(b" accepted " in r for r in replies), replies
assert sorted(int(r.split()[0]) for r in replies) == list(range(1, 201))
END
  after=$(grep -c fdatasync "$PLACE/trace")
  ((after > before))
  ((after - before <= 20)) # two hundred changes
}

@test "a TLS port closes a connection that sends nothing, but waits for a slow handshake" {
  local port
  authority ca
  certificate server ca IP:127.0.0.1
  port=$(free_port)
  serve a --listen "tls://127.0.0.1:$port" --tls-certificate "$PLACE/server.pem" \
    --tls-key "$PLACE/server.key" --tls-authority "$PLACE/ca.pem"
  python3 - "$port" <<'END'
import select, socket, sys
slow = socket.create_connection(("127.0.0.1", int(sys.argv[1]))); slow.sendall(b"\x16")
s = socket.create_connection(("127.0.0.1", int(sys.argv[1]))); s.settimeout(60)
assert s.recv(1) == b""
assert not select.select([slow], [], [], 0.1)[0]
END
  eventually grep -q 'handshake timed out' a.err
}

# bats test_tags=long
@test "--try gives up on a TLS handshake that gets no answer" {
  authority ca
  certificate client ca DNS:client
  beside silent python3 -uc 'import socket, time
port = socket.create_server(("127.0.0.1", 0)); print(port.getsockname()[1]); time.sleep(600)'
  eventually test -s silent.out
  configured "tls://127.0.0.1:$(<silent.out)"
  printf '%s\n' "tls_certificate $PLACE/client.pem" "tls_key $PLACE/client.key" \
    "tls_authority $PLACE/ca.pem" >"$DEXLOCK_CONF/options"
  run -124 dex-lock run --try job -- true
  [[ $output == *"received no response from a lock server"* ]]
}

# The stall is longer than the server's limit for a client's first bytes, and shorter than the 15 seconds of --try.
# bats test_tags=timed
@test "TLS handshakes survive a server that stalls for eleven seconds" {
  local port
  authority ca
  certificate server ca IP:127.0.0.1
  certificate client ca DNS:client
  port=$(free_port)
  serve a --listen "tls://127.0.0.1:$port" --tls-certificate "$PLACE/server.pem" \
    --tls-key "$PLACE/server.key" --tls-authority "$PLACE/ca.pem"
  configured "tls://127.0.0.1:$port"
  shown client
  exec 5<>"/dev/tcp/127.0.0.1/$port"
  dex-lock run job -- true # The server has now accepted the earlier connection too.
  kill -STOP "${PID[a]}"
  eventually is_stopped "${PID[a]}"
  printf '\x16' >&5
  beside job dex-lock run --try job -- true
  sleep 11
  kill -CONT "${PID[a]}"
  [ "$(status_of job)" -eq 0 ]
  run -1 grep 'handshake timed out' a.err
}

@test "who watches a lock hears of each change that concerns it, and of nothing once it has ended that" {
  serve a --listen "unix:$PLACE/a.sock"
  configured "unix:$PLACE/a.sock"
  get-lock --owner me job 60
  python3 -c '
import socket, subprocess, sys
server = socket.socket(socket.AF_UNIX); server.connect(sys.argv[1]); server.settimeout(60)
lines = server.makefile("rb")
where = [field for field in lines.readline().split() if field.startswith(b"active=")][0][7:]
def ask(line):
    server.sendall(line + b"\n")
def heard():
    return lines.readline().split()
def do(*command):
    subprocess.run(command, check=True)
ask(b"7 watch " + where + b" job me2")
held = heard()
assert held[:2] == [b"7", b"state"] and b";h=" in held[2], held
do("release-lock", "--owner", "me", "job")
free = heard()
assert free[:2] == [b"7", b"state"] and b";h=" not in free[2], free
ask(b"8 unwatch 7")
assert heard() == [b"8", b"pong"]
do("get-lock", "--owner", "me", "job", "60")
do("release-lock", "--owner", "me", "job")
ask(b"9 ping")
last = heard()
assert last == [b"9", b"pong"], last' "$PLACE/a.sock"
}

@test "who sends nonsense and reads no answer is not read from until it does" {
  serve a --listen "unix:$PLACE/a.sock"
  python3 -c '
import socket, sys
server = socket.socket(socket.AF_UNIX); server.connect(sys.argv[1]); server.settimeout(1)
lines = server.makefile("rb"); lines.readline()
sent = 0
try:
    while sent < 100_000_000:
        sent += server.send(b"x\n" * 10_000)
except TimeoutError:
    pass
assert sent < 100_000_000
server.settimeout(60)
for _ in range(sent // 2):
    assert lines.readline().endswith(b"\n")' "$PLACE/a.sock"
}

@test "news for who does not read them are left out, and the connection stays" {
  serve a --listen "unix:$PLACE/a.sock"
  configured "unix:$PLACE/a.sock"
  get-lock --owner me job 60
  release-lock --owner me job
  python3 - "$PLACE/a.sock" <<'END'
import re, socket, sys
def connect():
    s = socket.socket(socket.AF_UNIX); s.settimeout(60); s.connect(sys.argv[1])
    f = s.makefile("rb")
    return s, f, re.search(rb"active=(\S+)", f.readline()).group(1).decode()
slow, slow_lines, where = connect()
WATCHES = 1000
slow.sendall("".join(f"{i} watch {where} job w{i}\n" for i in range(1, WATCHES + 1)).encode())
for _ in range(WATCHES):
    assert slow_lines.readline().split()[1] == b"state"
s, f, _ = connect()
told = 0
for round in range(100, 300):
    s.sendall(f"{round} accept {where} job 1.{round}.7.7.0 - open 1;n=1;o=o{round};note={'x' * 150}\n".encode())
    assert f.readline().split()[1] == b"accepted"
    told += WATCHES * 200
assert told > 3 * (8 << 20), told # what a connection may have waiting, several times
slow.sendall(b"2000 ping\n")
heard = 0
for line in slow_lines:
    if line == b"2000 pong\n":
        break
    heard += len(line)
else:
    raise SystemExit("the connection was ended")
assert heard < 4 << 20, heard
END
}

@test "forty that wait at once are all served, one at a time" {
  local i
  three_sockets
  # shellcheck disable=SC2016
  write_script work <<'W'
mkdir "$1/busy" || exit 1
echo "$DEXLOCK_TOKEN" >>"$1/served"
rmdir "$1/busy"
W
  for i in {1..40}; do
    beside "run$i" dex-lock run job -- "$PLACE/bin/work" "$PLACE"
  done
  for i in {1..40}; do
    [ "$(status_of "run$i")" -eq 0 ]
  done
  [ "$(sort -un "$PLACE/served" | wc -l)" -eq 40 ]
  sort -n "$PLACE/served" | cmp - "$PLACE/served"
}
