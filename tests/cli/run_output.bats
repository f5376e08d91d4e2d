# dex-lock run: whoever reads the output of the command to its end hears that end in time, whatever
# `run` has still to do. It is stopped here, so that it can do nothing at all.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
  mkfifo output
  beside reader cat output
}

teardown() {
  place_teardown
}

# The command may print before run has closed its own copy of the pipe.
has_closed_output() {
  [ ! "/proc/${PID[holder]}/fd/1" -ef output ]
}

@test "who reads the output hears the end of the command, not of run" {
  beside holder sh -c 'exec dex-lock run x -- sh -c "echo begun; until [ -e go ]; do sleep 0.05; done" >output'
  eventually grep -qx begun reader.out
  eventually has_closed_output
  kill -STOP "${PID[holder]}"
  touch go
  [ "$(status_of reader)" -eq 0 ]
  runs holder
  kill -CONT "${PID[holder]}"
  [ "$(status_of holder)" -eq 0 ]
}

# The command of a paused run must be killed in the last 0.12 seconds of its lease.
# bats test_tags=timed
@test "who reads the output hears the end of a command whose lock is lost" {
  beside holder sh -c 'exec dex-lock run --timeout 3 x -- sh -c "echo begun; exec sleep 1000" >output'
  eventually grep -qx begun reader.out
  eventually has_closed_output
  kill -STOP "${PID[holder]}"
  [ "$(status_of reader)" -eq 0 ]
  kill -CONT "${PID[holder]}"
  [ "$(status_of holder)" -eq 121 ]
  grep -q 'x is lost' holder.err
}

@test "with --min-hold the end is heard as well" {
  beside holder sh -c 'exec dex-lock run --min-hold 1 x -- sh -c "echo begun; until [ -e go ]; do sleep 0.05; done" >output'
  eventually grep -qx begun reader.out
  eventually has_closed_output
  kill -STOP -- "-${PID[holder]}"
  touch go
  [ "$(status_of reader)" -eq 0 ]
  kill -CONT -- "-${PID[holder]}"
  [ "$(status_of holder)" -eq 0 ]
}

@test "what a hook says beside the command belongs to the output" {
  beside holder sh -c 'exec dex-lock run --on-wanted "echo wanted; touch go" x -- sh -c "until [ -e go ]; do sleep 0.05; done" >output'
  eventually held
  dex-lock ask x || [ $? -eq 1 ] # held still
  [ "$(status_of reader)" -eq 0 ]
  [ "$(<reader.out)" = wanted ]
}

held() {
  dex-lock show-lock x | grep -q 'is held'
}

@test "what a hook says after the command belongs to the output" {
  beside holder sh -c 'exec dex-lock run --timeout 8 --stop-timeout 60 --on-lost "echo told" x -- sh -c "echo begun; exec sleep 1000" >output'
  eventually grep -qx begun reader.out
  rm -rf "$PLACE/state/store"
  [ "$(status_of holder)" -eq 121 ]
  [ "$(status_of reader)" -eq 0 ]
  [ "$(<reader.out)" = $'begun\ntold' ]
}

@test "run still says on standard error that nobody has confirmed the release" {
  one_store
  beside holder sh -c 'exec dex-lock run x -- sh -c "echo begun; until [ -e go ]; do sleep 0.05; done" >output'
  eventually grep -qx begun reader.out
  freeze_store "$PLACE/store"
  touch go
  [ "$(status_of reader)" -eq 0 ]
  [ "$(status_of holder)" -eq 0 ]
  [ -s holder.err ]
}
