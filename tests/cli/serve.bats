# The native lock server on sockets: what the commands do with it, what it refuses, how it ends.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/served.bash
load ../lib/missing.bash

setup() {
  # shellcheck disable=SC2034  # served.bash reads it.
  NEW_KEY=(-newkey rsa:2048)
  place_setup
}

teardown() {
  place_teardown
}

@test "three servers on sockets are one lock: got, renewed, refused to others, released" {
  three_sockets
  run -0 init-lock --verbose
  get-lock --owner me job 30
  get-lock --owner me job 30
  run -1 get-lock --owner you job 30
  run -124 dex-lock run --try job -- touch "$PLACE/ran"
  [ ! -e "$PLACE/ran" ]
  release-lock --owner me job
  get-lock --owner you job 30
  # An idle server writes its history without another request.
  eventually grep -qa '^job .*:released:' "$PLACE"/store-{a,b,c}/history
}

@test "any one of three may be killed, and comes back with all it knew" {
  three_sockets
  run -0 get-lock --owner me --print-token job 30
  [ "$output" = 1 ]
  for name in a b c; do
    kill -KILL "${PID[$name]}"
    eventually test -s "$PLACE/$name.status"
    get-lock --owner me job 30
    run -1 get-lock --owner you job 30
    serve "$name" --listen "unix:$PLACE/$name.sock" # over what the killed one left
  done
  release-lock --owner me job
  run -0 get-lock --owner you --print-token job 30
  [ "$output" -gt 1 ]
}

@test "SIGTERM ends a server cleanly; its socket is gone, its store can be used without it" {
  serve a --listen "unix:$PLACE/a.sock"
  configured "unix:$PLACE/a.sock"
  get-lock --owner me job 30
  kill -TERM "${PID[a]}"
  [ "$(status_of a)" -eq 0 ]
  [ ! -e "$PLACE/a.sock" ]
  run -1 --separate-stderr get-lock --owner you job 30
  configured "dir:$PLACE/store-a"
  run -1 get-lock --owner you job 30
  release-lock --owner me job
  get-lock --owner you job 30
}

@test "a server that is told to stop says by what, and that it has ended; with -q nothing" {
  local signal
  for signal in TERM INT; do
    serve a --listen "unix:$PLACE/a.sock"
    kill "-$signal" "${PID[a]}"
    [ "$(status_of a)" -eq 0 ]
    diff - <(tail -n 2 a.err) <<END
dex-lock: stopping: received SIG$signal; finishing pending requests
dex-lock: ended: the store is closed
END
  done
  beside a dex-lock serve --store "$PLACE/store-a" --listen "unix:$PLACE/a.sock" -q
  eventually test -S a.sock
  kill -TERM "${PID[a]}"
  [ "$(status_of a)" -eq 0 ]
  [ ! -s a.err ]
}

@test "the loss of the volatile table closes fast ballots after SIGKILL, not after SIGTERM" {
  served() {
    serve a --listen "unix:$PLACE/a.sock" --log requests
  }
  got_by_promise() { # which may be unsynced
    echo 'fast_ballots no' >"$PLACE/conf/options"
    get-lock --owner me "$1" 60
    rm "$PLACE/conf/options"
  }
  table_lost_after() {
    kill "-$1" "${PID[a]}"
    status_of a
    rm -r "$PLACE"/store-a/soft.*
    served
  }
  served
  configured "unix:$PLACE/a.sock"
  got_by_promise first
  table_lost_after TERM
  dex-lock run --try second -- true
  grep -q 'verb=fast lock=second outcome=accepted' "$PLACE/a.err"
  got_by_promise third
  table_lost_after KILL
  dex-lock run --try fourth -- true
  grep -q 'verb=fast lock=fourth outcome=low' "$PLACE/a.err"
  for lock in first third; do
    run -1 get-lock --owner you "$lock" 60
    release-lock --owner me "$lock"
  done
  for lock in first second third fourth; do
    run -0 get-lock --owner you --print-token "$lock" 60
    [ "$output" = 2 ]
  done
}

@test "a second server on one address is refused and harms nothing; on one store both serve" {
  serve a --listen "unix:$PLACE/a.sock"
  run -78 --separate-stderr within 60 dex-lock serve --store "$PLACE/other" --listen "unix:$PLACE/a.sock"
  [[ $stderr == *"another server is using this socket"* ]]
  serve b --listen "unix:$PLACE/b.sock" # reached through another directory: nothing is shared yet
  beside c dex-lock serve --store "$PLACE/store-a" --listen "unix:$PLACE/c.sock"
  eventually listens_or_ended c
  configured "unix:$PLACE/a.sock"
  get-lock --owner me job 30
  configured "unix:$PLACE/c.sock"
  run -1 get-lock --owner you job 30
}

@test "what cannot be served is refused in one line" {
  refused() {
    local status=$1
    shift
    run "-$status" --separate-stderr within 60 dex-lock serve "$@"
    [ "${#stderr_lines[@]}" -eq 1 ]
  }
  refused 64 --store "$PLACE/s"
  refused 64 --listen "unix:$PLACE/x"
  refused 64 --store "$PLACE/s" --listen "$PLACE/x"
  refused 64 --store "$PLACE/s" --listen tcp://192.0.2.1:7411
  [[ $stderr == *"--allow-plain-tcp"* ]]
  refused 64 --store "$PLACE/s" --listen tls://127.0.0.1:7411
  refused 64 --store "$PLACE/s" --listen "unix:$PLACE/x" --connections 0
  refused 78 --store "$PLACE/s" --listen tls://127.0.0.1:7411 --tls-certificate /nowhere \
    --tls-key /nowhere --tls-authority /nowhere
  refused 78 --store "$PLACE/s" --listen "unix:$PLACE/nowhere/x"
  echo taken >"$PLACE/file"
  refused 78 --store "$PLACE/s" --listen "unix:$PLACE/file"
  [ "$(<"$PLACE/file")" = taken ]
  refused 78 --store "$PLACE/file" --listen "unix:$PLACE/x"
}

@test "permissions that cannot be meant keep a server from starting" {
  for line in 'web1 web/, deploy' 'web1 dep*' 'web1: deploy' 'CN=web1 deploy'; do
    printf '# ours\r\n%s\r\n' "$line" >permissions
    run -78 --separate-stderr within 60 dex-lock serve --store "$PLACE/store" --listen "unix:$PLACE/x" --permissions permissions
    [ "${#stderr_lines[@]}" = 1 ]
    [[ $stderr == *'"permissions": line 2: '* ]]
  done
}

@test "under TLS both sides show certificates, and a wrong one ends with 77 and the reason" {
  local port
  authority ca
  authority stranger-ca
  certificate server ca IP:127.0.0.1
  certificate web1 ca
  certificate intruder stranger-ca
  DAYS=-1 certificate late ca
  printf '\xef\xbb\xbfweb1 "web/"\r\n' >"$PLACE/permissions"
  port=$(free_port)
  serve a --listen "tls://127.0.0.1:$port" --tls-certificate "$PLACE/server.pem" \
    --tls-key "$PLACE/server.key" --tls-authority "$PLACE/ca.pem" --permissions "$PLACE/permissions"
  configured "tls://127.0.0.1:$port"
  shown web1
  get-lock --owner me web/job 30
  run -1 get-lock --owner you web/job 30
  release-lock --owner me web/job

  run -77 --separate-stderr get-lock --owner me db/job 30
  [[ $stderr == *"certificate of web1 does not grant access to lock db/job"* ]]
  run -125 --separate-stderr within 60 dex-lock run db/job -- touch "$PLACE/ran"
  [[ $stderr == *"does not grant access to lock db/job"* ]]
  # Nor among the heartbeats of many locks.
  run -0 within 60 python3 -c '
import socket, ssl, sys
tls = ssl.create_default_context(cafile=sys.argv[1] + "/ca.pem")
tls.load_cert_chain(sys.argv[1] + "/web1.pem", sys.argv[1] + "/web1.key")
lines = tls.wrap_socket(socket.create_connection(("127.0.0.1", sys.argv[2])), server_hostname="127.0.0.1").makefile("rw")
where = lines.readline().split(" active=")[1].split()[0]
for second in "web/other", "db/job":
    print("1 beats", where, "web/job 1 1 op", second, "1 1 op", file=lines, flush=True)
    print(lines.readline(), end="")' "$PLACE" "$port"
  [[ $output == $'1 noted 00\n1 fault denied '*"does not grant access to lock db/job" ]]
  shown intruder
  run -77 --separate-stderr get-lock --owner me web/job 30
  [[ $stderr == *"TLS was refused"* ]]
  shown late
  run -77 --separate-stderr get-lock --owner me web/job 30
  [[ $stderr == *"expired"* ]]

  # A server that is not who it should be.
  shown web1
  sed -i "s|^tls_authority .*|tls_authority $PLACE/stranger-ca.pem|" "$PLACE/conf/options"
  run -77 --separate-stderr get-lock --owner me web/job 30
  [[ $stderr == *"its certificate is not trusted"* ]]
  shown web1
  configured "tls://localhost:$port"
  run -77 --separate-stderr get-lock --owner me web/job 30
  [[ $stderr == *"its certificate is not trusted"* ]]
  run -125 --separate-stderr dex-lock run --try web/job -- touch "$PLACE/ran"
  [ ! -e "$PLACE/ran" ]
}

@test "who may not use all locks ends no epoch, and reads nothing of one" {
  local port
  authority ca
  certificate server ca IP:127.0.0.1
  certificate web1 ca
  certificate admin ca
  printf 'web1 web/\nadmin *\n' >"$PLACE/permissions"
  port=$(free_port)
  serve a --listen "tls://127.0.0.1:$port" --tls-certificate "$PLACE/server.pem" \
    --tls-key "$PLACE/server.key" --tls-authority "$PLACE/ca.pem" --permissions "$PLACE/permissions"
  # answers CLIENT: a word for each request.
  answers() {
    python3 - "$port" "$PLACE/ca.pem" "$PLACE/$1.pem" "$PLACE/$1.key" <<'END'
import socket, ssl, sys
port, authority, certificate, key = sys.argv[1:]
context = ssl.create_default_context(cafile=authority)
context.load_cert_chain(certificate, key)
with socket.create_connection(("127.0.0.1", int(port)), 60) as plain:
    with context.wrap_socket(plain, server_hostname="127.0.0.1") as server:
        lines = server.makefile("rw")
        lines.readline()
        for asked in ("enter g 2 a - -", "sealed g 1 -", "load g.a.e2 end -", "begin g 2",
                      "read g.a.e1 /successor shown"):
            print("1 " + asked, file=lines, flush=True)
            print(lines.readline().split()[2])
END
  }
  [ "$(answers web1 | sort | uniq -c | tr -s ' ')" = " 5 denied" ]
  [ "$(answers admin | grep -c denied)" = 0 ]
}

@test "plain TCP works on this machine alone, and a service manager is told when it is ready" {
  local port
  port=$(free_port)
  beside manager python3 -c '
import socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); s.bind(sys.argv[1]); print("up", flush=True)
print(s.recv(100).decode(), flush=True); print(s.recv(100).decode(), flush=True)' "$PLACE/notify"
  eventually grep -qx up "$PLACE/manager.out"
  NOTIFY_SOCKET=$PLACE/notify serve a --listen "tcp://127.0.0.1:$port"
  eventually grep -qx READY=1 "$PLACE/manager.out"
  configured "tcp://127.0.0.1:$port"
  get-lock --owner me job 30
  run -1 get-lock --owner you job 30
  kill -TERM "${PID[a]}"
  eventually grep -qx STOPPING=1 "$PLACE/manager.out"
}

@test "where io_uring is refused the connections go by epoll, unless that is not wanted" {
  needs_real_processor "a system call filter"
  needs_linux "io_uring"
  beside a "$BATS_TEST_DIRNAME/without-uring" dex-lock serve --store "$PLACE/store-a" --listen "unix:$PLACE/a.sock"
  eventually grep -q "^dex-lock: using epoll for connections, because io_uring is not available: Operation not permitted" "$PLACE/a.err"
  configured "unix:$PLACE/a.sock"
  get-lock job 30
  release-lock job
  run -78 --separate-stderr "$BATS_TEST_DIRNAME/without-uring" dex-lock serve --io uring --store "$PLACE/store-b" \
    --listen "unix:$PLACE/b.sock"
  [ "${#stderr_lines[@]}" -eq 1 ]
  [[ $stderr == *"io_uring is not available: Operation not permitted"* ]]
  beside c dex-lock serve --io epoll --store "$PLACE/store-c" --listen "unix:$PLACE/c.sock"
  eventually grep -qx "dex-lock: using epoll for connections" "$PLACE/c.err"
}

@test "of servers that start at once on the socket of a killed one, one has it" {
  local running=0
  serve a --listen "unix:$PLACE/a.sock"
  kill -KILL "${PID[a]}"
  eventually test -s a.status
  [ -S "$PLACE/a.sock" ]
  for name in b c d e; do
    beside "$name" dex-lock serve --store "$PLACE/store-$name" --listen "unix:$PLACE/a.sock"
  done
  for name in b c d e; do
    eventually listens_or_ended "$name"
    if runs "$name"; then
      running=$((running + 1))
    else
      [ "$(status_of "$name")" -eq 78 ]
      grep -q 'another server is using this socket' "$name.err"
    fi
  done
  [ "$running" -eq 1 ]
  configured "unix:$PLACE/a.sock"
  get-lock --owner me job 30
}

@test "a promise that may be unsynced causes no sync" {
  needs_linux "a way to detect lost writes"
  command -v strace >/dev/null || skip_missing "strace is not installed"
  beside a strace -y -f -qq -o "$PLACE/trace" -e trace=fdatasync \
    dex-lock serve --store "$PLACE/store-a" --listen "unix:$PLACE/a.sock" --log requests
  eventually listens_or_ended a
  configured "unix:$PLACE/a.sock"
  echo 'fast_ballots no' >"$PLACE/conf/options"
  get-lock --owner me earlier 30 # the first one is noted, synced
  before=$(grep -c 'fdatasync.*/log>' "$PLACE/trace")
  get-lock --owner me job 30
  after=$(grep -c 'fdatasync.*/log>' "$PLACE/trace")
  eventually grep -q 'verb=prepare lock=job outcome=promise' "$PLACE/a.err"
  ((after - before == 1)) # for the value; the log moves into the store at leisure, with syncs of its own
}

# Its lease is short until its first renewal is confirmed, too short to be stopped in.
@test "a command does not begin under a lock that was handed over and cannot be renewed" {
  serve a --listen "unix:$PLACE/a.sock"
  beside proxy python3 -c '
import socket, sys, threading
listener = socket.socket(socket.AF_UNIX); listener.bind(sys.argv[2]); listener.listen()
print("up", flush=True)
def carry(source, sink):
    for line in source.makefile("rb"):
        if b"beat" not in line.split()[1:3]:
            sink.sendall(line)
while True:
    client, _ = listener.accept()
    server = socket.socket(socket.AF_UNIX); server.connect(sys.argv[1])
    for ends in ((client, server), (server, client)):
        threading.Thread(target=carry, args=ends, daemon=True).start()' "$PLACE/a.sock" "$PLACE/proxy.sock"
  eventually grep -qx up proxy.out
  configured "unix:$PLACE/a.sock"
  get-lock --owner me --print-token job 60
  mkdir "$PLACE/far"
  echo "unix:$PLACE/proxy.sock" >"$PLACE/far/lock_servers"
  DEXLOCK_CONF=$PLACE/far beside waiter dex-lock run --verbose job -- sh -c 'echo "$DEXLOCK_TOKEN" >ran'
  eventually grep -q 'waiting: held by' waiter.err
  eventually shows_waiter
  release-lock --owner me job
  [ "$(status_of waiter)" -eq 0 ]
  [ "$(<ran)" -gt 2 ] # 2 was handed over; it was given back, and the next one is its own
}

shows_waiter() {
  dex-lock show-lock job | grep -q 'waiting: 1'
}

# What the disk has of a write that failed only a process that reads it anew can know.
@test "a server whose disk has failed it ends with 74, and goes on when it is started again" {
  command -v strace >/dev/null || skip_missing "strace is not installed"
  serve a --listen "unix:$PLACE/a.sock"
  configured "unix:$PLACE/a.sock"
  get-lock --owner me --print-token job 60
  beside disk strace -f -qq -o /dev/null -e trace=fdatasync,fsync,msync,pwritev,pwrite64 \
    -e inject=fdatasync,fsync,msync:error=EIO -p "${PID[a]}"
  traced_or_over() {
    grep -q 'TracerPid:[[:space:]]*[1-9]' "/proc/${PID[a]}/status" || ! runs disk
  }
  eventually traced_or_over
  ! grep -q 'attach:' disk.err || skip "no process may be traced here"
  run --separate-stderr within 60 get-lock --owner me other 60
  [ "$status" -eq 1 ]
  [ "$(status_of a)" -eq 74 ]
  grep -q 'stopping: .*store' a.err
  serve a --listen "unix:$PLACE/a.sock"
  run -0 get-lock --owner me --print-token job 60
  [ "$output" = 1 ]
}
