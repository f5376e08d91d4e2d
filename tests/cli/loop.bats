# A script that calls get-lock again and again: how it hears that the lock is lost.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
}

teardown() {
  place_teardown
}

clock_shows() {
  (($(now_ms) >= $1))
}

@test "who comes back after the lease is told that it is lost, though it is free; the next call may have it" {
  get-lock x 2 0 0.1
  over=$(($(now_ms) + 2010))
  eventually clock_shows "$over"
  freeze_store "$DEXLOCK_STATE/store" # nobody is asked
  run -1 --separate-stderr get-lock x 2 0 0.1
  thaw_store
  [ "${#stderr_lines[@]}" -eq 1 ]
  [[ $stderr == *"lost: TIMEOUT (2 s) expired "*" before this call; "* ]]
  run -0 --separate-stderr get-lock --print-token x
  [ "$output" -eq 2 ]
  [ -z "$stderr" ]
}

@test "a program that begins after the lease asks for the lock at once, though its owner has lost it before" {
  write_script nightly <<'END'
get-lock --owner nightly x 2 0 0.1
END
  nightly
  over=$(($(now_ms) + 2010))
  eventually clock_shows "$over"
  run -0 --separate-stderr nightly
  [ -z "$stderr" ]
}

# Connections stay open, and nobody answers: as where a host is cut off.
@test "a renewal that hangs ends before the lease does, and counts as a loss" {
  three_sockets
  began=$(now_ms)
  get-lock x 8 0 4
  kill -STOP "${PID[a]}" "${PID[b]}" "${PID[c]}"
  run -1 --separate-stderr get-lock x 8 0 4
  ended=$(now_ms)
  [ "$ended" -lt $((began + 8000)) ]
  [ "${#stderr_lines[@]}" -eq 4 ] # One message, with an indented line for each server.
  [[ ${stderr_lines[0]} == *"lost: "*"too few lock servers "*"(2 of 3 needed)" ]]
  [ "$(grep -c '^  unix:.*\.sock: ' <<<"$stderr")" -eq 3 ]
  kill -CONT "${PID[a]}" "${PID[b]}" "${PID[c]}"
  eventually get-lock x 8 0 4
}

@test "a STEP that is as long as TIMEOUT is named, and the status stays" {
  run -0 --separate-stderr get-lock x 5 0 5
  [ "${#stderr_lines[@]}" -eq 1 ]
  [[ $stderr == *"STEP is 5 s and TIMEOUT is 5 s"* ]]
}

# example N: the Nth script of docs/scripts.md.
example() {
  awk -v wanted="$1" '/^```$/ { on = 0 } on { print } /^```sh$/ { on = ++count == wanted }' \
    "$BATS_TEST_DIRNAME/../../docs/scripts.md"
}

@test "the loop of the manual works while it has the lock, and stops its work when it has lost it" {
  example 1 | write_script loop
  echo 'echo work >>journal' | write_script back_up_a_little
  echo 'echo stop >>journal' | write_script stop_the_backup
  beside loop loop
  eventually grep -q work journal
  run -1 get-lock backup
  dex-lock break backup --token 1
  eventually grep -q stop journal
  eventually grep -q 'lost: the lock was taken away' loop.err
}

@test "the import script of the manual rebuilds the index under the same token with a longer timeout" {
  echo 'dex-lock show --json import >batch.json; exit 1' | write_script import_a_batch
  echo 'dex-lock show --json import >rebuild.json' | write_script rebuild_the_index
  example 2 | write_script import
  import
  grep -q '"token":1,.*"timeout_ms":15000' batch.json
  grep -q '"token":1,.*"timeout_ms":3600000' rebuild.json
  get-lock import
}

@test "the start and stop scripts of the manual hold the lock and release it; so does its line for cron" {
  echo 'echo started >>journal' | write_script start_web
  echo 'echo stopped >>journal' | write_script stop_web
  echo 'echo made >>journal' | write_script make_report
  example 3 | write_script start
  example 4 | write_script stop
  start
  run -1 get-lock web
  stop
  get-lock web
  bash -c "$(example 5)"
  get-lock report
  [ "$(tr '\n' ' ' <journal)" = "started stopped made " ]
}
