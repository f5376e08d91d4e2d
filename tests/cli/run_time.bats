# What run says of its time before it starts, and to its command.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/json.bash

setup() {
  place_setup
  one_store
}

teardown() {
  place_teardown
}

@test "--explain says what will happen when, before anything starts" {
  needs_linux "every guarantee"
  run -0 --separate-stderr dex-lock run --explain --timeout 10 --stop-timeout 5 --signal INT job -- true
  diff - <(echo "$stderr") <<'END'
dex-lock: timeline if renewals fail, counted from the last successful renewal (one is sent every 2 s):
dex-lock:   9 s: INT is sent to COMMAND and its descendants
dex-lock:   10 s: the lock is lost
dex-lock:   14.25 s: KILL is sent to any remaining processes
dex-lock:   15 s: another client can acquire the lock
END
  run -0 --separate-stderr dex-lock run --explain job -- true
  [[ $stderr == *" 27 s: TERM"*" 28.8 s: KILL"*" 30 s: the lock is lost"*" 30 s: another client"* ]]
}

@test "a command can ask how long it has at least" {
  write_script asks <<'EOF'
dex-lock remaining
dex-lock remaining --need 1
dex-lock remaining --need 40 || echo "too little: $?"
EOF
  run -0 dex-lock run job -- asks
  [[ ${lines[0]} =~ ^2[0-6]\.[0-9]{3}$ ]]
  [[ ${lines[1]} =~ ^2[0-6]\. ]]
  [ "${lines[3]}" = "too little: 1" ]
}

@test "a command works for longer than the timeout as long as its lock is renewed" {
  run -0 dex-lock run --timeout 6 job -- sh -c 'sleep 15; dex-lock remaining >/dev/null && echo "$?"'
  [ "$output" = 0 ]
}

@test "once the lock is lost, or run is gone, nothing remains" {
  write_script stubborn <<'EOF'
trap '' TERM
echo "$DEXLOCK_DEADLINE_FILE" >"$PLACE/file"
while :; do dex-lock remaining >"$PLACE/left" 2>&1; sleep 0.02; done
EOF
  beside holder dex-lock run --timeout 2 --stop-timeout 20 job -- stubborn
  eventually test -s file
  rm -rf "$PLACE/store"
  eventually grep -qx 0.000 left
  kill -KILL "${PID[holder]}"
  DEXLOCK_DEADLINE_FILE=$(<file) run -1 dex-lock remaining
  [ "$output" = 0.000 ]
}

@test "remaining tells another user that it cannot know" {
  [ "$EUID" -eq 0 ] || skip "needs root"
  as_other=(setpriv --reuid 65534 --regid 65534 --clear-groups)
  "${as_other[@]}" dex-lock --version >/dev/null || skip "others may not run the program here"
  run -77 --separate-stderr dex-lock run job -- "${as_other[@]}" dex-lock remaining
  [ "$output" = "" ]
  [[ $stderr == *"dex-lock run was started by another user"* ]]
}

@test "remaining says what it is for where it is of no use, and refuses nonsense" {
  run -64 --separate-stderr dex-lock remaining
  [[ $stderr == *"call this from a command started by dex-lock run"* ]]
  run -64 dex-lock remaining --need soon
  run -64 dex-lock remaining job
  head -c 100 /dev/urandom >noise
  DEXLOCK_DEADLINE_FILE=$PLACE/noise run -1 dex-lock remaining
  DEXLOCK_DEADLINE_FILE=/dev/full run -1 dex-lock remaining
}

@test "-E is the status of what could not get the lock, and of nothing else" {
  get-lock --owner me job
  run -3 dex-lock run -E 3 --try job -- true
  run -0 dex-lock run --conflict-exit-code 0 --wait 0.1 job -- true
  release-lock --owner me job
  run -7 dex-lock run -E 3 job -- sh -c 'exit 7'
  run -64 dex-lock run -E 256 job -- true
  run -64 dex-lock run -E x job -- true
}

@test "remaining --json tells a program how long it may go on" {
  run -1 dex-lock run --timeout 30 job -- sh -c 'dex-lock remaining --json; dex-lock remaining --need 40 --json'
  [ "$(json 'd["format"], 20000 < d["left_ms"] <= 27000, d["enough"]' <<<"${lines[0]}")" = "(1, True, True)" ]
  [ "$(json '20000 < d["left_ms"] <= 27000, d["enough"]' <<<"${lines[1]}")" = "(True, False)" ]
  [ "$(DEXLOCK_DEADLINE_FILE=/dev/null dex-lock remaining --json)" = '{"format":1,"left_ms":0,"enough":false}' ]
  DEXLOCK_DEADLINE_FILE=/dev/null run -74 sh -c 'dex-lock remaining --json >/dev/full'
}

@test "while a command takes its time to stop after --max-run, run rests" {
  write_script slow_to_stop <<'EOF'
ticks() { awk '{ print $14 + $15 }' "/proc/$(cat "$PLACE/holder.pid")/stat"; }
trap 'ticks >before; sleep 3; ticks >after; exit' TERM
while :; do sleep 0.1; done
EOF
  beside holder dex-lock run --stop-timeout 60 --max-run 0.5 job -- slow_to_stop
  [ "$(status_of holder)" -eq 123 ]
  [ $(($(<after) - $(<before))) -lt $(($(getconf CLK_TCK) * 3 / 2)) ]
}
