# dex-lock show, list and status: what they tell of locks and of servers.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/json.bash

setup() {
  place_setup
}

teardown() {
  place_teardown
}

# fields COMMAND... : the words of each line but the first, one blank between them
fields() {
  "$@" | tail -n +2 | tr -s ' '
}

waits() {
  [ "$(dex-lock list --json "$1" | json 'len(d["locks"][0]["waiters"])')" = "$2" ]
}

held() {
  [ "$(dex-lock list --json "$1" | json 'd["locks"][0]["held"]')" = true ]
}

# --- On this machine's own store -----------------------------------------------------------------

@test "a store that nobody has used shows no lock and is fine" {
  run -0 --separate-stderr dex-lock list
  [ "${#lines[@]}" -eq 1 ]
  [ -z "$stderr" ]
  run -0 dex-lock status
  [[ ${lines[-1]} == "1 of 1 lock servers reachable: no group yet; it is formed when you first use a lock" ]]
}

@test "a host without saved state reports an outage, and not a missing group, if no server answers" {
  mkdir conf
  echo 'a b c' >conf/lock_servers
  export DEXLOCK_CONF=$PLACE/conf DEXLOCK_SSH=false
  for command in status list doctor 'check --all'; do
    # shellcheck disable=SC2086
    run ! dex-lock $command
    [[ $output == *"0 of 3 lock servers reachable: no majority"* && $output != *"no group"* ]]
  done
}

@test "looking forms no group" {
  dex-lock status >"$PLACE/out"
  dex-lock list >>"$PLACE/out"
  dex-lock show --json x >>"$PLACE/out"
  [ "$(dex-lock status --json | json 'd["group"]')" = null ]
  get-lock --owner me x
  [ "$(dex-lock status --json | json 'd["servers"][0]["votes"]')" = true ]
}

@test "list tells held from free, with token, holder and line, and takes a pattern" {
  get-lock --owner me db/main 30
  get-lock --owner me web 30
  release-lock --owner me web
  get-lock --owner me web 30
  release-lock --owner me web
  run -0 fields dex-lock list
  [[ ${lines[0]} == "db/main held 1 "*" 0 "*"@"* ]]
  [[ ${lines[1]} == "web free 2 - 0 -" ]]
  [ "${#lines[@]}" -eq 2 ]
  run -0 fields dex-lock list 'db/*'
  [[ $output == "db/main held "* ]]
  run -0 fields dex-lock list '?eb'
  [[ $output == "web free "* ]]
  run -0 fields dex-lock list 'nothing*'
  [ -z "$output" ]
}

@test "list counts who waits, shows all who share, and the age of the heartbeat" {
  get-lock --owner a --permits 1 --of 2 job 30
  get-lock --owner b --permits 1 --of 2 job 30
  get-lock --owner a --permits 1 --of 2 job 30
  beside waiter dex-lock run --permits 1 --of 2 job -- true
  eventually waits job 1
  run -0 fields dex-lock list
  [ "${#lines[@]}" -eq 2 ]
  dex-lock list --json >"$PLACE/json"
  [ "$(json '[h["token"] for h in d["locks"][0]["holders"]]' <"$PLACE/json")" = "[1, 2]" ]
  [ "$(json 'd["locks"][0]["holders"][1]["permits"]' <"$PLACE/json")" = 1 ]
  [ "$(json '0 <= d["locks"][0]["holders"][0]["heartbeat_age_ms"] < 60000' <"$PLACE/json")" = true ]
}

@test "a frozen lock is shown as closed, held or not" {
  get-lock --owner me job 30
  dex-lock freeze job --note 'disk swap'
  run -0 fields dex-lock list
  [[ $output == "job held 1 "*" (frozen, on hold: disk swap)" ]]
  release-lock --owner me job
  run -0 fields dex-lock list
  [[ $output == "job closed 1 - 0 (frozen, on hold: disk swap)" ]]
  [ "$(dex-lock show --json job | json 'd["lock"]["closed"]')" = "on hold: disk swap" ]
}

@test "a reserved lock does not look free, whether or not it is frozen or held" {
  dex-lock reserve staging --as p1 --for 2h --note 'release 4.2'
  reservation='reserved as p1 by *@* until 2*: release 4.2'
  run -0 fields dex-lock list
  [[ $output == "staging reserved 1 - 0 "$reservation ]]
  run -0 show-lock staging
  [[ ${lines[0]} == "lock staging is "$reservation && $output == *": reserved, last token 1"* ]]
  dex-lock show --json staging | json 'd["lock"]' >lock.json
  [ "$(json 'd["held"], d["closed"], [(r["key"], r["note"]) for r in d["reservations"]]' <lock.json)" = \
    "(False, None, [('p1', 'release 4.2')])" ]
  get-lock --owner me --as p1 staging 300
  run -0 fields dex-lock list
  [[ ${lines[0]} == "staging held 2 "* && ${lines[1]} == "staging reserved "*$reservation ]]
  release-lock --owner me staging
  dex-lock freeze staging --note disks
  run -0 fields dex-lock list
  [[ ${lines[0]} == "staging closed 2 - 0 (frozen, on hold: disks)" && ${lines[1]} == *$reservation ]]
  run -0 dex-lock show staging
  [[ ${lines[0]} == "lock staging is closed and "$reservation && $output == *"on hold: disks"* ]]
  run -0 dex-lock doctor --clock-time 0
  [[ $output == *"1 read, none damaged"* ]]
}

@test "each reservation of a semaphore is shown until it expires" {
  dex-lock reserve reboot --of 3 --as web1
  dex-lock reserve reboot --of 3 --as web2
  dex-lock reserve reboot --of 3 --as web3 --for 1s
  has_two_rows() { [ "$(fields dex-lock list | wc -l)" -eq 2 ]; }
  eventually has_two_rows
  run -0 dex-lock show reboot
  [ "${lines[0]}" = "lock reboot is reserved under 2 keys" ]
  [[ $output == *"reserved as web1 (1 of 3 permits)"*"reserved as web2"* && $output != *web3* ]]
}

@test "unfreeze and break say that a reservation remains, and how to end it" {
  dex-lock reserve staging --as p1
  advice='staging remains reserved as p1 *run: dex-lock unreserve staging --force'
  run -0 dex-lock unfreeze staging
  [[ $output == *"was not frozen"*$advice ]]
  dex-lock freeze staging
  run -0 dex-lock unfreeze staging
  [[ $output == *$advice ]]
  run -1 dex-lock break staging
  [[ $output == *"is not held"*$advice ]]
  run -1 dex-lock break staging --token 9
  [[ $output == *$advice && $output != *free* ]]
  get-lock --owner me --as p1 staging 300
  run -0 dex-lock break staging --token 2
  [[ $output == *"broken: "*$advice && $output != *free* ]]
}

@test "the last run is shown, and so is a later run that was lost" {
  dex-lock run job -- true
  run -3 dex-lock run job -- sh -c 'exit 3'
  run -0 dex-lock show job
  [[ $output == *"last run: token 2 failed with exit status 3 on "*"last success: 2"* ]]
  run -0 fields dex-lock list
  [[ $output == "job free 2 - 0 - (last run: failed with exit status 3 on "*"; last success: 2"*")" ]]
  dex-lock list --json | json 'd["locks"][0]' >lock.json
  [ "$(json 'd["last_run"]["exit_status"], d["last_run_lost"]' <lock.json)" = "(3, False)" ]
  [ "$(json 'd["last_run"]["last_success_ms"] <= d["last_run"]["started_ms"]' <lock.json)" = true ]
  get-lock --owner me job 300
  dex-lock break job --token 3
  run -0 dex-lock show job
  [[ $output == *"last run: token 3 was lost, because the lock was broken"*"earlier run: token 2 failed"* ]]
  [ "$(dex-lock show --json job | json 'd["lock"]["last_run_lost"]')" = true ]
  dex-lock run job -- true
  run -0 dex-lock show job
  [[ $output == *"last run: token 4 succeeded on "* && $output != *"was lost"* ]]
}

@test "show tells the same as show-lock, and more with --json" {
  get-lock --owner me x 30
  [ "$(show-lock --owner me x | sed 's/, [0-9]* ms left//')" = \
    "$(dex-lock show --owner me x | sed 's/, [0-9]* ms left//')" ]
  dex-lock show --owner me --json x >"$PLACE/json"
  [ "$(wc -l <"$PLACE/json")" -eq 1 ]
  [ "$(json 'd["format"], d["own"]["token"], d["lock"]["holders"][0]["timeout_ms"]' <"$PLACE/json")" = \
    "(1, 1, 30000)" ]
  [ "$(json 'd["servers"][0]["lock"]["held"]' <"$PLACE/json")" = true ]
  [ "$(json '0 < d["own"]["left_ms"] <= 30000' <"$PLACE/json")" = true ]
  [ "$(dex-lock show --owner you --json x | json 'd["own"]["holds"]')" = false ]
  [ "$(dex-lock show --owner you --json nobody-used-it | json 'd["lock"]["last_token"]')" = 0 ]
}

@test "text of a holder cannot steer a terminal, and is JSON whatever it is" {
  nasty=$(printf '\033[2J\302\233"\\\377')
  ln -s "$(command -v sleep)" "$PLACE/bin/$nasty"
  beside holder dex-lock run y -- "$PLACE/bin/$nasty" 3600
  eventually held y
  dex-lock list >"$PLACE/out"
  run -1 grep -q "$(printf '[\033\302]')" "$PLACE/out"
  show-lock y >"$PLACE/out"
  dex-lock show y >>"$PLACE/out"
  dex-lock list --json >>"$PLACE/out"
  run -1 grep -q "$(printf '[\033\302]')" "$PLACE/out"
  dex-lock list --json | json '"\x1b[2J\x9b\"\\" in d["locks"][0]["holders"][0]["who"]' | grep -qx true
}

@test "bad arguments are refused before anything is asked" {
  refused() {
    run -64 --separate-stderr "$@"
    [ -z "$output" ]
    [ "${#stderr_lines[@]}" -eq 1 ]
  }
  refused dex-lock list a b
  refused dex-lock list ''
  refused dex-lock list --patience never
  refused dex-lock status x
  refused dex-lock show x y
  refused dex-lock show --json ../x
  refused dex-lock show --json --owner= x
  refused dex-lock status --nothing
  for command in show list status; do
    run -0 dex-lock "$command" --help
  done
}

@test "what cannot be printed is told by the status" {
  for command in list status "show --json"; do
    # shellcheck disable=SC2086
    run -74 sh -c 'dex-lock "$@" >/dev/full' sh $command
  done
}

@test "a configuration that is wrong is named" {
  configured "unix:relative"
  for command in list status "show --json"; do
    # shellcheck disable=SC2086
    run -78 dex-lock $command
  done
}

lapsed() {
  [ "$(dex-lock list --json job | json 'd["locks"][0]["holders"][0]["lapsed"]')" = true ]
}

held_on() {
  [ "$(dex-lock list --json job | json 'd["locks"][0]["holders"][0]["lapsed"]')" = false ]
}

lapsed_in_words() {
  run -0 fields dex-lock list
  [[ $output == "job lapsed 1 "*"(no sign of life for "*" s, may be taken over)" ]]
  run -0 show-lock job
  [[ $output == *"  token 1: no sign of life for "*" s, may be taken over" ]]
}

# A heartbeat, so that its age is known at the first look.
has_beat() {
  [ "$(dex-lock list --json job | json 'd["locks"][0]["holders"][0]["heartbeat"] is not None')" = true ]
}

@test "a killed holder whose lease is over is not shown as if it held on: by the age of its heartbeat" {
  beside holder dex-lock run --timeout 8 job -- sleep 600
  eventually has_beat
  held_on
  kill -KILL "${PID[holder]}"
  rm -rf "$PLACE/state/seen"
  eventually lapsed
  lapsed_in_words
  run -0 dex-lock list --json job
  [ "$(json 'd["locks"][0]["holders"][0]["heartbeat_age_ms"] >= 8000' <<<"$output")" = true ]
  [ "$(json 'd["locks"][0]["held"]' <<<"$output")" = true ]
  get-lock --owner me job 30
  held_on
}

# --- With three servers --------------------------------------------------------------------------

@test "three servers: each is shown, with its times, its store and its group" {
  three_sockets
  get-lock --owner me job 30
  run -0 dex-lock status
  [[ ${lines[-1]} == "3 of 3 lock servers reachable: a majority" ]]
  [ "$(grep -c ': up, voting$' <<<"$output")" -eq 3 ]
  dex-lock status --json >"$PLACE/json"
  [ "$(json 'd["voting"], d["needed"], d["epoch"]' <"$PLACE/json")" = "(3, 2, 1)" ]
  [ "$(json 'all(s["answer_us"] > 0 and s["free_bytes"] <= s["bytes"] for s in d["servers"])' \
    <"$PLACE/json")" = true ]
  [ "$(json 'sorted(s["incarnation"] for s in d["servers"]) == d["servers"][0]["members"]' \
    <"$PLACE/json")" = true ]
}

@test "the newest record counts, also where one server was away; its end is no end" {
  three_sockets
  get-lock --owner me job 30
  kill -KILL "${PID[a]}"
  eventually test -s "$PLACE/a.status"
  release-lock --owner me job
  get-lock --owner you job 30
  serve a --listen "unix:$PLACE/a.sock"
  kill -KILL "${PID[b]}"
  eventually test -s "$PLACE/b.status"
  run -0 --separate-stderr dex-lock list
  [[ $stderr == *"$PLACE/b.sock: "* ]]
  run -0 --separate-stderr dex-lock list --json
  [ "$(json '[h["token"] for h in d["locks"][0]["holders"]]' <<<"$output")" = "[2]" ]
  [ "$(json 'd["locks"][0]["shown_by"]' <<<"$output")" = 1 ]
  [ "$(json 'len(d["troubles"])' <<<"$output")" = 1 ]
}

@test "without a majority it shows what there is, says so, and fails" {
  three_sockets
  get-lock --owner me job 30
  kill -KILL "${PID[a]}" "${PID[b]}"
  eventually test -s "$PLACE/a.status"
  eventually test -s "$PLACE/b.status"
  run -1 dex-lock status
  [[ ${lines[-1]} == "1 of 3 lock servers reachable: no majority, "*"at least 2 of 3 must be reachable"* ]]
  run -1 --separate-stderr dex-lock list
  [[ $output == *"job "*"held"* ]]
  [[ ${stderr_lines[-1]} == *"no majority"* ]]
  kill -KILL "${PID[c]}"
  eventually test -s "$PLACE/c.status"
  run -1 dex-lock status
  [[ ${lines[-1]} == "0 of 3 "* ]]
}

@test "a server that hangs is given up, and the others are shown" {
  three_sockets
  get-lock --owner me job 30
  kill -STOP "${PID[b]}"
  run -0 within 60 dex-lock status --patience 0.5
  [[ $output == *"b.sock: unreachable"*"within 0.5 s"* ]]
  [[ ${lines[-1]} == "2 of 3 lock servers reachable: a majority" ]]
  run -0 --separate-stderr within 60 dex-lock list --patience 0.5
  [[ $output == *"job "*"held"* ]]
  kill -CONT "${PID[b]}"
}

@test "one store under two names is no list of servers" {
  serve a --listen "unix:$PLACE/a.sock" --listen "unix:$PLACE/b.sock"
  serve c --listen "unix:$PLACE/c.sock"
  configured "unix:$PLACE/a.sock" "unix:$PLACE/b.sock" "unix:$PLACE/c.sock"
  run -1 dex-lock status
  [[ $output == *"are the same store"* ]]
  run -78 --separate-stderr dex-lock list
  [ -z "$output" ]
}

@test "a holder elsewhere that is dead lapses by what this host has seen, not at the first look" {
  three_sockets
  on_host other get-lock --owner me job 2
  on_host other get-lock --owner me job 2
  held_on
  eventually lapsed
  lapsed_in_words
  run -0 dex-lock show --json job
  [ "$(json 'd["lock"]["holders"][0]["unchanged_ms"] >= 2000' <<<"$output")" = true ]
  # Another host has not looked yet.
  run -0 fields on_host third dex-lock list
  [[ $output == "job held 1 "* ]]
  # Of two servers one that is away leaves a majority of witnesses; of one none.
  kill -KILL "${PID[a]}"
  eventually test -s "$PLACE/a.status"
  lapsed
  kill -KILL "${PID[b]}"
  eventually test -s "$PLACE/b.status"
  held_on
}

@test "a holder that renews never lapses" {
  three_sockets
  beside holder dex-lock run --timeout 8 job -- sleep 600
  eventually held job
  until=$(($(now_ms) + 9000))
  while (($(now_ms) < until)); do
    held_on
  done
}
