# dex-lock agent: a lock becomes free only when its work has ended.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
  one_store
  cd "$PLACE" || return
}

teardown() {
  place_teardown
}

# program NAME STEP...: runs the steps of agent_program.py with a lease of an hour on the lock NAME.
program() {
  beside "$1" python3 "$BATS_TEST_DIRNAME/agent_program.py" "$@"
}

has_gone() {
  [[ $(ps -o stat= -p "$1") != [^Z]* ]]
}

agent_ends() { # NAME
  eventually test -s "$1.agent"
  eventually has_gone "$(<"$1.agent")"
}

# A client that waits for a holder to die would wait for the hour, so this only looks.
is_held() { # NAME
  [[ $(dex-lock list "$1") == *held* ]]
}

is_free() { # NAME
  ! is_held "$1" && dex-lock run --try "$1" true
}

@test "a lock is released if no work can be left" {
  program killed acquire kill
  program exited acquire-stoppable exiting exit
  program closed child pause acquire-stoppable close child
  for name in killed exited closed; do
    agent_ends "$name"
    is_free "$name"
  done
}

@test "a lock expires if its work may continue" {
  program stoppable acquire-stoppable kill
  program promised acquire-reporting close
  program parent child acquire kill
  program recent acquire child kill
  program exited acquire child exiting exit
  program orphaned acquire orphan exiting close
  program forked acquire fork kill
  program slowly acquire fork close-output kill
  for name in stoppable promised parent recent exited orphaned forked slowly; do
    agent_ends "$name"
    is_held "$name" || { echo "$name was released" && false; }
  done
  grep -q 'lock exited is left to expire, because a child process is still running' exited.err
}

# bats test_tags=timed
@test "the agent follows a program and its children within a second" {
  program served acquire servant exiting close-and-exit
  program unwound acquire-stoppable close-and-die
  program closed acquire child work close
  agent_ends closed
  is_held closed
  agent_ends served
  agent_ends unwound
  is_free served
  is_held unwound
}

@test "after a cancellation, the lock is kept until the children of its work have ended" {
  program job child pause acquire daemon child orphan release-after-children child await-release
  eventually grep -q '"waiting","id":2,"lock":1,"why":"lock job stays held until the child process .* (sleep) has exited' job.out
  eventually awk 'END { exit NR != 4 }' job.children
  kill "$(sed -n 3p job.children)"
  is_held job
  run -1 grep '"released"' job.out
  kill "$(<job.orphan)"
  eventually grep -q '"released","id":2' job.out
  is_free job
}

@test "a program that replaces itself with --outlive dies of SIGTERM" {
  program job acquire outlive
  [ "$(status_of job)" = 143 ]
  agent_ends job
  is_free job
}
