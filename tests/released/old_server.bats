# A client refuses a server that is too old for it, and names the upgrade step.
bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
}

teardown() {
  place_teardown
}

@test "a server with the handshake of 0.1.0 is refused before it gets a request" {
  beside old python3 -c '
import socket, sys
listener = socket.socket(socket.AF_UNIX)
listener.bind("old.sock")
listener.listen()
print("listening", flush=True)
while True:
    peer = listener.accept()[0]
    try:
        peer.sendall(sys.argv[1].encode() + b"\n")
        if peer.recv(1):
            open("requested", "w").close()
    except ConnectionError:
        pass
    peer.close()' "$(sed -n '2s/^greeting //p' "$BATS_TEST_DIRNAME/texts")"
  eventually grep -q listening old.out
  DEXLOCK_SERVERS=unix:$PLACE/old.sock run ! within "$PATIENCE" dex-lock run job -- touch ran
  [[ $output == *"old.sock: "*"too old for this client; upgrade the server to 0.8.0 first"* ]]
  [ ! -e ran ]
  [ ! -e requested ]
}
