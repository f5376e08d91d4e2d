# list and doctor with more lock names than fit into one slice, one batch or a connection's queue.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
}

teardown() {
  place_teardown
}

# fill SERVER FIRST LAST [SUFFIX]: stores free locks with these numbers on one server.
fill() {
  python3 - "$@" <<'END'
import re, socket, sys
first, last, suffix = int(sys.argv[2]), int(sys.argv[3]), "".join(sys.argv[4:])
peer = socket.socket(socket.AF_UNIX)
peer.connect(sys.argv[1] + ".sock")
replies = peer.makefile("r")
where = re.search(r"active=(\S+)", replies.readline()).group(1)
for start in range(first, last + 1, 500):
    numbers = range(start, min(start + 500, last + 1))
    peer.sendall("".join(f"{i} accept {where} n/{i:07}{suffix} 1.1.7.7.0 - open 1;n=1;o=a\n" for i in numbers).encode())
    assert all(" accepted " in replies.readline() for _ in numbers)
END
}

names() {
  dex-lock list --patience 120 "$@" | awk 'NR > 1 { print $1 }'
}

@test "names from several slices and servers are all listed, once and in order" {
  three_sockets
  init-lock
  fill a 1 2000
  fill b 1900 2300
  diff <(names) <(seq -f 'n/%07g' 2300)
  [ "$(names 'n/00022*' | wc -l)" -eq 100 ]
  run -0 dex-lock doctor --clock-time 0 --patience 120
  [[ $output == *"a.sock: 2000 locks, 2000 read"* ]]
}

# bats test_tags=long
@test "a list of names that is larger than a connection's queue arrives in full" {
  serve a --listen "unix:$PLACE/a.sock"
  configured "unix:$PLACE/a.sock"
  init-lock
  fill a 1 60000 "$(printf 'x%.0s' {1..180})"
  [ "$(names | wc -l)" -eq 60000 ]
  run -0 dex-lock doctor --clock-time 0
  [[ $output == *"60000 locks, 60000 read"* ]]
}

dashboard_shows() {
  curl -sS --max-time "$PATIENCE" --unix-socket dashboard.sock "http://localhost/${2-}" >page && grep -qF "$1" page
}

@test "the dashboard shows held locks first, and says how many locks it leaves out" {
  serve a --listen "unix:$PLACE/a.sock"
  configured "unix:$PLACE/a.sock"
  get-lock --owner me zebra 600
  fill a 1 600
  beside dashboard dex-lock dashboard --listen "unix:$PLACE/dashboard.sock"
  eventually dashboard_shows "Free locks <small>500 of 600;"
  grep -q '>zebra<' page
  run -1 grep -q '>n/0000600<' page
  dashboard_shows '>n/0000600<' '?q=n%2F00006'
}
