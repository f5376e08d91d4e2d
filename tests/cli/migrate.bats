# dex-lock migrate: a lock moves to other lock servers, and nothing is granted twice meanwhile.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
  mkdir old new
  echo "dir:$PLACE/a1 dir:$PLACE/a2 dir:$PLACE/a3" >old/lock_servers
  echo "dir:$PLACE/b1 dir:$PLACE/b2 dir:$PLACE/b3" >new/lock_servers
  export DEXLOCK_CONF=$PLACE/old
}

teardown() {
  place_teardown
}

with_new() {
  DEXLOCK_CONF=$PLACE/new "$@"
}

token_of_run() {
  dex-lock run --try job -- sh -c 'echo "$DEXLOCK_TOKEN"'
}

@test "tokens go on counting there, and the old servers tell where it is" {
  [ "$(token_of_run)" = 1 ]
  [ "$(token_of_run)" = 2 ]
  run -0 --separate-stderr dex-lock migrate --to new job
  [ -z "$output" ]
  [[ $stderr == *"can still create other locks on the old lock servers"*"--all"* ]]
  run -124 --separate-stderr dex-lock run --try job -- touch ran
  [ "${#stderr_lines[@]}" -eq 1 ]
  [[ $stderr == *"lock job has moved to group "*": dir:$PLACE/b1 dir:$PLACE/b2 dir:$PLACE/b3"* ]]
  run -1 --separate-stderr get-lock job
  [ "${#stderr_lines[@]}" -eq 1 ]
  [[ $stderr == *"moved to group "*": dir:$PLACE/b1 dir:$PLACE/b2 dir:$PLACE/b3; configure this client to use"* ]]
  [ ! -e ran ]
  [ "$(with_new token_of_run)" = 3 ]
  run -0 dex-lock migrate --to new job
  [ "$(with_new token_of_run)" = 4 ]
}

@test "a name that was never used moves with a warning, unless --all has found it" {
  dex-lock run deploy -- true
  for _ in first again; do
    run -0 --separate-stderr dex-lock migrate --json --to new delpoy deploy
    [[ $stderr == *"warning: lock delpoy has never been used on the old lock servers"*"check its name"* ]]
    [[ $stderr != *"lock deploy"* && $output != *"never been used"* ]]
  done
  run -124 dex-lock run --try delpoy -- true
  run -0 dex-lock migrate --to new --all
  [[ $output != *"never been used"* ]]
}

@test "a reservation cannot be ended while the lock is moving, and can be afterward" {
  dex-lock reserve job --as deploy
  DEXLOCK_AS=deploy get-lock --owner me job 60
  run ! dex-lock migrate --to new job
  run -78 with_new dex-lock unreserve job --as deploy
  [[ $output == *"repeat the command on the new lock servers when dex-lock migrate has finished"* ]]
  release-lock --owner me job
  dex-lock migrate --to new job
  with_new dex-lock unreserve job --as deploy
  with_new dex-lock run --try job -- true
}

@test "who waits on the old servers is told where it is, and does not wait for ever" {
  get-lock --owner me job 60
  beside waiter dex-lock run job -- touch ran
  eventually eval 'dex-lock show --json job | grep -q "\"waiters\":\[{"'
  beside mover dex-lock migrate --to new --wait 60 job
  eventually eval 'dex-lock show-lock job | grep -q "moving away"'
  release-lock --owner me job
  [ "$(status_of mover)" -eq 0 ]
  [ "$(status_of waiter)" -eq 124 ]
  grep -q 'moved to group' waiter.err
  [ ! -e ran ]
}

@test "a lock that is held is not moved; the new servers grant it to nobody meanwhile" {
  get-lock --owner me job 60
  run -1 --separate-stderr dex-lock migrate --to new job
  [ "${#stderr_lines[@]}" -eq 1 ]
  [[ $stderr == *"job was not moved: on the old lock servers: on hold, but still held by "* ]]
  get-lock --owner me job 60
  run -124 --separate-stderr with_new dex-lock run --try job -- true
  [[ $stderr == *"on hold: moving here, from group "* ]]
  run -1 --separate-stderr with_new dex-lock unfreeze job
  [[ $stderr == *"moving here"*"run dex-lock migrate to finish the move"* ]]
  run -1 with_new dex-lock freeze --note mine job
  beside waiter env DEXLOCK_CONF="$PLACE/new" dex-lock run job -- sh -c 'echo "$DEXLOCK_TOKEN"'
  beside mover dex-lock migrate --to new --wait 60 job
  release-lock --owner me job
  [ "$(status_of mover)" -eq 0 ]
  [ "$(status_of waiter)" -eq 0 ]
  [ "$(<waiter.out)" -gt 1 ] # not always 2: a hand-over that nobody claims in time counts as well
}

@test "a dead holder is waited out" {
  get-lock --owner me job 1
  run -0 dex-lock migrate --to new --wait 30 job
  [ "$(with_new token_of_run)" = 2 ]
}

@test "killed anywhere, it goes on when it is done again, and no token comes twice" {
  local last=0 token home=old away=new round
  for round in {1..40}; do
    token=$(DEXLOCK_CONF=$PLACE/$home token_of_run)
    [ "$token" -gt "$last" ]
    last=$token
    beside mover dex-lock migrate --from "$home" --to "$away" job
    # The earlier rounds are killed early, the later ones late or not at all.
    while ((round-- > 0)); do : </proc/uptime; done
    kill -KILL "${PID[mover]}" 2>/dev/null || true
    status_of mover >/dev/null
    run -0 dex-lock migrate --from "$home" --to "$away" job
    run -124 env DEXLOCK_CONF="$PLACE/$home" dex-lock run --try job -- touch ran
    [ "$home" = old ] && home=new away=old || home=old away=new
  done
  [ ! -e ran ]
}

@test "two at once, with clients of both sides: never two holders" {
  write_script work <<'END'
echo "start $DEXLOCK_TOKEN" >>"$PLACE/journal"
echo "stop $DEXLOCK_TOKEN" >>"$PLACE/journal"
END
  write_script client <<'END'
until [ -e "$PLACE/over" ]; do
  DEXLOCK_CONF=$1 dex-lock run --try job -- work 2>/dev/null || [ $? -eq 124 ] || exit 1
done
END
  dex-lock run job -- work
  beside ours client "$PLACE/old"
  eventually eval '[ "$(wc -l <journal)" -gt 20 ]'
  run dex-lock migrate --to new job
  [[ $status -eq 0 || $output == *"on hold, but still held"* ]] # In both cases, the new side cannot start over at token 1.
  beside theirs client "$PLACE/new"
  beside one dex-lock migrate --to new --wait 60 job
  beside two dex-lock migrate --to new --wait 60 job
  [ "$(status_of one)" -eq 0 ]
  [ "$(status_of two)" -eq 0 ]
  local lines
  lines=$(wc -l <journal)
  eventually eval '[ "$(wc -l <journal)" -gt $((lines + 20)) ]'
  touch over
  [ "$(status_of ours)" -eq 0 ]
  [ "$(status_of theirs)" -eq 0 ]
  judge journal
}

@test "another hold, wrong words and the same servers are refused in one message" {
  dex-lock freeze --note disks job
  run -1 --separate-stderr dex-lock migrate --to new job
  [[ $stderr == *"on the old lock servers it is frozen, on hold: disks" ]]
  [ "$(with_new token_of_run)" = 1 ]
  run -64 --separate-stderr dex-lock migrate --to old job
  [[ $stderr == *"refer to the same lock servers"* ]]
  run -64 --separate-stderr dex-lock migrate job
  [ -n "$stderr" ]
  run -78 --separate-stderr dex-lock migrate --to nowhere job
  [[ $stderr == *"--to nowhere: not a directory"* ]]
  run -64 --separate-stderr dex-lock migrate --to new 'no name'
  [ "${#stderr_lines[@]}" -eq 1 ]
  echo "unix:$PLACE/nobody" >new/lock_servers
  run -1 --separate-stderr within 60 dex-lock migrate --to new job
  [ "${#stderr_lines[@]}" -eq 2 ] # One message, with an indented line for the server.
  [[ ${stderr_lines[1]} == "  unix:$PLACE/nobody: cannot be reached"* ]]
}

@test "a move may be given up, the old side first" {
  get-lock --owner me job 60
  run -1 dex-lock migrate --to new job
  dex-lock unfreeze job
  with_new dex-lock unfreeze --force job
  release-lock --owner me job
  [ "$(token_of_run)" = 2 ]
  run -64 --separate-stderr dex-lock freeze --note "moving here, from group of mine" job
  run -64 dex-lock freeze --force job
}

@test "all locks move: one that was never used is held on one side only" {
  [ "$(token_of_run)" = 1 ]
  get-lock --owner me held 60
  beside mover dex-lock migrate --all --to new --wait 60
  eventually grep -q 'switch your clients to the new configuration' mover.err
  run -125 --separate-stderr dex-lock run --try unused -- touch ran
  [[ $stderr == *"refuses new lock names"*"to group "*": dir:$PLACE/b1 dir:$PLACE/b2 dir:$PLACE/b3"* ]]
  run -77 get-lock unused
  run -125 within 60 dex-lock run unused -- touch ran
  run -0 with_new dex-lock run --try unused -- true
  run -124 with_new dex-lock run --try held -- touch ran
  get-lock --owner me held 60 # is still renewed
  release-lock --owner me held
  [ "$(status_of mover)" -eq 0 ]
  [ ! -e ran ]
  [ "$(with_new token_of_run)" = 2 ]
  run -0 with_new dex-lock run --try held -- true
  run -0 dex-lock migrate --all --to new
  [ "$(with_new token_of_run)" = 3 ]
}

@test "--all moves the free locks before it waits for a held one" {
  [ "$(token_of_run)" = 1 ]
  get-lock --owner me backup 600
  beside mover dex-lock migrate --all --to new --wait 600
  eventually grep -q 'switch your clients to the new configuration' mover.err
  with_new dex-lock run --wait 30 job -- true
  release-lock --owner me backup
  [ "$(status_of mover)" -eq 0 ]
}

@test "a client with the old list is told that one of its servers was retired" {
  for one in 1 2 3; do serve "$one" --listen "unix:$PLACE/s$one"; done
  echo "unix:$PLACE/s1 unix:$PLACE/s2 unix:$PLACE/s3" >old/lock_servers
  [ "$(token_of_run)" = 1 ]
  dex-lock migrate --all --to new
  kill -KILL -- "-${PID[1]}"
  status_of 1 >/dev/null
  serve empty --listen "unix:$PLACE/s1"
  with_new dex-lock retire "unix:$PLACE/s1"
  run ! dex-lock status
  [[ $output == *"$PLACE/s1 was retired with dex-lock retire"* ]]
}

@test "a frozen lock that cannot move yet is granted to nobody on the new servers" {
  get-lock --owner me job 600
  dex-lock freeze job --note 'disk swap'
  run -1 dex-lock migrate --all --to new
  [[ $output == *"job was not moved"*"disk swap"* ]]
  run -124 with_new dex-lock run --try job -- touch ran
  [ ! -e ran ]
  release-lock --owner me job
  dex-lock unfreeze job
  dex-lock migrate --all --to new
  [ "$(with_new token_of_run)" = 2 ]
}

@test "status warns about native servers whose locks have been migrated" {
  three_sockets
  dex-lock run job -- true
  dex-lock migrate --all --to new
  run -0 dex-lock status
  [[ $output == *"refuses new lock names because its locks are migrating to group"* ]]
}

@test "all locks move from native servers, also while one is down" {
  for one in 1 2 3; do serve "$one" --listen "unix:$PLACE/s$one"; done
  echo "unix:$PLACE/s1 unix:$PLACE/s2 unix:$PLACE/s3" >old/lock_servers
  [ "$(token_of_run)" = 1 ]
  kill -KILL -- "-${PID[3]}"
  run -0 dex-lock migrate --all --to new
  serve 3 --listen "unix:$PLACE/s3"
  run -125 --separate-stderr dex-lock run --try unused -- touch ran
  [[ $stderr == *"refuses new lock names"*"to group "* ]]
  run -124 dex-lock run --try job -- touch ran
  [ "$(with_new token_of_run)" = 2 ]
  [ ! -e ran ]
}

@test "that all move may be given up" {
  [ "$(token_of_run)" = 1 ]
  get-lock --owner me held 60
  run -1 dex-lock migrate --all --to new
  dex-lock migrate --give-up
  dex-lock run --try unused -- true
  run -64 dex-lock migrate --all --to new job
  run -64 --separate-stderr dex-lock migrate --to new
  [[ $stderr == *"--all"* ]]
}

@test "tokens go on rising where the old servers had been replaced before" {
  [ "$(token_of_run)" = 1 ]
  echo "dir:$PLACE/a1 dir:$PLACE/a2 dir:$PLACE/a4" >old/lock_servers
  dex-lock reconfigure --yes
  local before
  before=$(token_of_run)
  [ "$before" -gt 1000000000000 ]
  [ "$(with_new dex-lock run --try other -- sh -c 'echo "$DEXLOCK_TOKEN"')" = 1 ]
  run -0 dex-lock migrate --to new job
  [ "$(with_new token_of_run)" -gt "$before" ]
}

@test "a move that has to raise the tokens needs every new server" {
  with_new init-lock
  token_of_run
  echo "dir:$PLACE/a1 dir:$PLACE/a2 dir:$PLACE/a4" >old/lock_servers
  dex-lock reconfigure --yes
  mv b3 away
  touch b3
  run -1 dex-lock migrate --to new job
  [[ $output == *"every lock server must be reachable to raise the tokens"* ]]
}
