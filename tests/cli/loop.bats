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

@test "an expired lease is reported once, and not to a program that started after it" {
  write_script nightly <<<'get-lock --owner nightly y 2 0 0.1'
  eventually nightly
  eventually get-lock --print-token x 2 0 0.1 >token
  eventually clock_shows $(($(now_ms) + 2010))
  run -1 --separate-stderr get-lock x 2 0 0.1
  [ "${#stderr_lines[@]}" -eq 1 ]
  [[ $stderr == *"lost: TIMEOUT (2 s) expired "*" before this call; "* ]]
  run -0 --separate-stderr get-lock --print-token x
  [ "$output" -eq $(($(<token) + 1)) ]
  [ -z "$stderr" ]
  write_script nightly <<<'get-lock --owner nightly y 600'
  run -0 --separate-stderr nightly
  [ -z "$stderr" ]
}

@test "a renewal that fails when less than two steps are left is a loss, and each server is named" {
  local name
  three_sockets
  get-lock x 600 0 300
  kill -KILL "${PID[a]}" "${PID[b]}" "${PID[c]}"
  for name in a b c; do status_of "$name"; done
  run -1 --separate-stderr get-lock x 600 0 300
  [ "${#stderr_lines[@]}" -eq 4 ] # One message, with an indented line for each server.
  [[ ${stderr_lines[0]} == *"lost: "*"too few lock servers "*"(2 of 3 needed)" ]]
  [ "$(grep -c '^  unix:.*\.sock: ' <<<"$stderr")" -eq 3 ]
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
