# What show, list, status and history tell of servers on which nothing is installed.
bats_require_minimum_version 1.5.0

setup() {
  load ../../lib/ssh_locks.bash
  load ../../lib/json.bash
  locks_setup
  init-lock x
}

teardown() {
  locks_teardown
}

long_name() {
  printf 'l/%0180d' "$1"
}

@test "all locks are listed by name, long ones too, and files that are none are passed over" {
  get-lock db/main 30
  get-lock "$(long_name 1)" 30
  release-lock "$(long_name 1)"
  for group in "$(server_home 1)"/locks/*.e1; do
    mkdir "$group/not%zz"
  done
  run -0 dex-lock list --patience 60 --json
  [ "$(json '[(l["name"], l["held"], l["shown_by"] > 1) for l in d["locks"]]' <<<"$output")" = \
    "[[\"db/main\", true, true], [\"$(long_name 1)\", false, true]]" ]
  [ "$(json 'd["troubles"]' <<<"$output")" = "[]" ]
  run -0 dex-lock list --patience 60 'db/*' --json
  [ "$(json 'len(d["locks"])' <<<"$output")" = 1 ]
}

@test "commands that only look make no directory on servers that have none" {
  sshd_wait_idle 1 2 3
  rm -r "$SSHD_DIR"/[123]/home/locks
  mkdir "$BATS_TEST_TMPDIR/new"
  export DEXLOCK_STATE=$BATS_TEST_TMPDIR/new
  run -0 dex-lock status
  [[ $output == *"no group yet; it is formed when you first use a lock"* ]]
  run -0 dex-lock show --patience 60 x
  [[ $output == *"s2: free"* ]]
  run -0 dex-lock list --patience 60
  run -2 dex-lock check x --succeeded-within 26h --patience 120
  run -0 --separate-stderr dex-lock doctor --clock-time 0
  run ls -d "$SSHD_DIR"/[123]/home/locks
  [ "$status" -ne 0 ]
  get-lock x 600 0 20
  sshd_wait_idle 1 2
  rm -r "$SSHD_DIR"/[12]/home/locks
  run -1 dex-lock status
  [[ $output == *"2 of 3 lock servers have lost their stores (s1, s2)"* ]]
  run ls -d "$SSHD_DIR"/[12]/home/locks
  [ "$status" -ne 0 ]
}

@test "stores that are made while a command looks are not taken for lost ones" {
  local home looker
  sshd_wait_idle 1 2 3
  rm -r "$SSHD_DIR"/[123]/home/locks
  home=$(server_home 3)
  touch "$home/first" # only the first login waits
  echo "! mv '$home/first' '$home/waits' 2>/dev/null || until [ -e '$home/go' ]; do sleep 0.1; done" |
    server_profile 3
  on_host other dex-lock status >"$BATS_TEST_TMPDIR/seen" 2>&1 &
  looker=$!
  wait_for 60 test -e "$home/waits"
  on_host new get-lock x 600 0 20
  touch "$home/go"
  wait "$looker"
  grep -q '3 of 3 lock servers' "$BATS_TEST_TMPDIR/seen"
  run ! grep 'have lost their stores' "$BATS_TEST_TMPDIR/seen"
}

@test "status shows files, how they are synced, and the room on the disk" {
  get-lock x 600 0 20
  run -0 dex-lock status --json
  [ "$(json 'all(s["store"] == "files" and s["votes"] and s["sync"] != "none" for s in d["servers"])' \
    <<<"$output")" = true ]
  [ "$(json 'all(0 < s["free_bytes"] <= s["bytes"] for s in d["servers"])' <<<"$output")" = true ]
  [ "$(df -Pk "$(server_home 1)" | awk 'NR == 2 { print $2 }')" = \
    "$(json 'd["servers"][0]["bytes"] // 1024' <<<"$output")" ]
}

@test "a server without df and /proc is up all the same" {
  mkdir "$BATS_TEST_TMPDIR/bin"
  printf '#!/bin/sh\nexit 1\n' >"$BATS_TEST_TMPDIR/bin/df"
  chmod +x "$BATS_TEST_TMPDIR/bin/df"
  echo "PATH=$BATS_TEST_TMPDIR/bin:\$PATH" | server_profile 2
  run -0 dex-lock status --json
  [ "$(json 'd["servers"][1]["free_bytes"], d["servers"][1]["inodes"], d["reachable"]' <<<"$output")" = \
    "(None, None, 3)" ]
}

@test "servers that are dark, stopped, or hang after the login are given up and named" {
  hold_on_all_servers x
  sshd_dark 1
  run -0 within 60 dex-lock status --patience 7
  [[ ${lines[-1]} == "2 of 3 lock servers reachable: a majority" ]]
  [[ $output == *"s1: unreachable"* ]]
  sshd_light 1
  echo 'exec sleep 1d' | server_profile 3
  sshd_stop 2
  run -1 within 60 dex-lock status --patience 7
  [[ $output == *"s2: unreachable"*"s3: unreachable"* ]]
  run -1 --separate-stderr within 60 dex-lock list --patience 7
  [[ $output == *"x "*"held"* ]]
}

@test "a damaged lock on one server is named, and shown as the others know it" {
  hold_on_all_servers x
  for content in "$(server_home 1)"/locks/*/x/c.*; do
    : >"$content"
  done
  run -0 --separate-stderr dex-lock list --patience 60
  [[ $output == *"x "*"held"* ]]
  [[ $stderr == *"s1: "*"damaged"* ]]
  run -0 dex-lock show --patience 60 --json x
  [ "$(json 'd["servers"][0]["lock"], d["servers"][1]["lock"]["held"]' <<<"$output")" = "(None, True)" ]
}

@test "history is not kept there, and says so; the record tells of the present and the last holder" {
  get-lock x 600 0 20
  release-lock x
  get-lock x 600 0 20
  run -0 --separate-stderr dex-lock history --patience 60 --json x
  [ "$(json '[(h["token"], h["how"], h["from_ms"]) for h in d["holds"]]' <<<"$output")" = \
    '[[2, "holding", null], [1, "released", null]]' ]
  [[ $stderr == *"s1: this server does not keep a history"* ]]
}
