# The commands that only look, on groups that another command would change. ../../lib/looking.bash lists them.

bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash
load ../../lib/json.bash
load ../../lib/members.bash
load ../../lib/looking.bash

setup() {
  cluster_setup
}

teardown() {
  cluster_teardown
}

# Prints each server's group from its handshake, without running one of the commands under test.
memberships() { # SERVER...
  python3 - "$@" <<'END'
import re, socket, sys
for name in sys.argv[1:]:
    with socket.socket(socket.AF_UNIX) as server:
        server.connect(name + ".sock")
        print(name, re.search(r"proposed=\S+ active=\S+", server.makefile().readline())[0])
END
}

locks() {
  dex-lock list --json --patience 60 |
    json '[(one["name"], one["last_token"], one["value"], len(one["holders"])) for one in d["locks"]]'
}

@test "the table has every command, every failover action and every --dry-run" {
  printf '%s \n' "${LOOKING[@]}" "${CHANGING[@]}" "${WITHOUT_LOCK_REQUESTS[@]}" >table
  mkdir pages
  dex-lock manual --markdown pages
  rm pages/README.md
  for page in pages/*.md; do
    name=$(basename "$page" .md)
    echo "$name"
    if grep -q '^| `[^|]*--dry-run' "$page"; then echo "$name --dry-run"; fi
  done >wanted
  dex-lock complete 'dex-lock failover ' | awk 'NR > 1 { print "failover", $1 }' >>wanted
  grep -x 'prune --dry-run' wanted
  grep -x 'failover status' wanted
  while read -r name; do grep -q "^$name " table || echo "add $name to tests/lib/looking.bash"; done <wanted >missing
  diff /dev/null missing
}

@test "looking at a rehearsed recovery changes neither production nor a lock" {
  up a b c
  listed conf a b c
  eventually eval 'init-lock && ! memberships a b c | grep active=-'
  group=$(dex-lock status --json --patience 60 | json 'd["group"]')
  for name in a b c; do lost "$name"; done
  cp -R store-a store-copy
  up copy
  listed conf copy
  dex-lock reconfigure --yes --from "$(addresses copy b c)" --from-minority "$group" --longest-timeout 1
  dex-lock run idle -- true
  dex-lock run --timeout 10m job -- dex-lock value job --set kept
  eventually get-lock --owner dead job 1
  # An interrupted recovery leaves such a file, and the next reconfigure stores its addresses.
  address gone >"$DEXLOCK_STATE/state/groups/$group.lost"
  up a b c
  before=$(memberships a b c copy && locks)
  look_with_all
  # Any other call of a library would retire the former members that its list names.
  DEXLOCK_SERVERS=$(addresses copy b c) PYTHONPATH=$BATS_TEST_DIRNAME/../../../bindings/python on_new_host python3 -B -c '
import contextlib, dexlock
with contextlib.suppress(dexlock.Error):
    dexlock.inspect("job")'
  diff <(echo "$before") <(memberships a b c copy && locks)
}

@test "a read during an interrupted change of servers never reports a stored value as missing" {
  up a b
  listed conf a
  dex-lock run job -- dex-lock value job --set kept
  delaying slow a enter
  listed new b
  export DEXLOCK_CONF=$PLACE/new
  beside change dex-lock reconfigure --yes --from "$(address slow)"
  eventually test -e slow.sock.delayed
  kill -KILL "${PID[change]}"
  lost slow
  ln -sf a.sock slow.sock
  run -75 dex-lock value job
  run -0 env PYTHONPATH="$BATS_TEST_DIRNAME/../../../bindings/python" python3 -B -c 'import dexlock; print(dexlock.read_value("job").text)'
  [ "$output" = kept ]
}

@test "looking does not finish an interrupted change of servers" {
  up a b
  listed conf a
  get-lock --owner me job 600
  delaying slow a enter
  listed new b
  DEXLOCK_CONF=$PLACE/new beside change dex-lock reconfigure --yes --from "$(address slow)"
  eventually test -e slow.sock.delayed
  kill -KILL "${PID[change]}"
  # The delayed request is lost, and the address works again.
  lost slow
  ln -sf a.sock slow.sock
  before=$(memberships a b)
  look_with_all
  run -0 operator dex-lock reconfigure --dry-run
  [[ $output == *"an earlier change of servers is unfinished"* ]]
  diff <(echo "$before") <(memberships a b)
  lost a
  run -1 operator dex-lock reconfigure --dry-run
  [[ $output == *"cannot show a plan"*"without --dry-run"* ]]
  up a
  operator dex-lock reconfigure --yes
  [ "$(epoch new)" = 2 ]
}

@test "a snooze or a reset of a mistyped name creates no lock" {
  up a b c
  listed conf a b c
  run -78 dex-lock once bakcup --snooze 1h
  dex-lock once bakcup --reset
  [ "$(locks)" = '[]' ]
}
