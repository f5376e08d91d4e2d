# Jobs that agree with each other: once for a key, the newest wins, a line that does not grow, and a holder that hears
# that somebody else wants the lock. On native servers; ../stores/jobs.bats runs on every kind of store.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
  three_sockets
}

teardown() {
  place_teardown
}

# A deploy: says when it begins and ends, and takes its time to stop.
deploy() {
  write_script deploy <<'EOF'
echo "start $DEXLOCK_TOKEN" >>journal
trap 'sleep 0.3; echo "stop $DEXLOCK_TOKEN" >>journal; exit 7' TERM
until [ -e "done.$1" ]; do sleep 0.05; done
echo "stop $DEXLOCK_TOKEN" >>journal
EOF
}

begun() {
  [ "$(grep -c start journal)" -eq "$1" ]
}

waits() {
  grep -q 'waiting: held' "$1.err"
}

waiting_or_ended() {
  waits "$1" || ! runs "$1"
}

@test "a finished job is skipped silently, unless options ask for a message or an exit status" {
  dex-lock run --once v42 migrate -- sh -c true
  run -0 --separate-stderr dex-lock run --once v42 migrate -- echo again
  # shellcheck disable=SC2154  # run sets it
  [ "$output$stderr" = "" ]
  run -9 dex-lock run --verbose --once v42 --done-exit-code 9 migrate -- echo again
  [[ $output == *"v42 was already done by "*"sh, token "*", at 2"* ]]
  [ "$(dex-lock run --once v43 migrate -- echo next)" = next ]
}

@test "a job that fails is done by the run that waits for it" {
  beside m dex-lock run --timeout 10m --once today report -- sh -c 'echo ready; until [ -e fail ]; do sleep 0.05; done; exit 3'
  eventually grep -q ready m.out
  on_host o beside o dex-lock run --verbose --once today report -- echo "done by o"
  eventually waits o
  touch fail
  [ "$(status_of m)" -eq 3 ]
  [ "$(status_of o)" -eq 0 ]
  grep -qx "done by o" o.out
  run -0 dex-lock once report today
  [[ $output == *today*echo* ]]
}

@test "what is done is shown, and can be forgotten" {
  run -0 dex-lock run --once "a b" x -- true
  run -0 dex-lock run --once c x -- true
  run -0 dex-lock once x --json
  [[ $output == '{"format":1,"name":"x","done":[{"key":"c","token":2,'*'{"key":"a b","token":1,'* ]]
  run -0 dex-lock once x "a b" --reset
  run -1 dex-lock once x "a b"
  run -0 dex-lock once x c
  [ "$(dex-lock run --once "a b" x -- echo again)" = again ]
  run -0 dex-lock once x --reset
  run -1 dex-lock once x c
  run -0 dex-lock once never-used --reset
}

@test "whoever holds the lock stores a value with it" {
  run -1 dex-lock value import
  run -1 dex-lock value import --set 1
  [[ $output == *"is not held by the calling program"* ]]
  dex-lock run import -- sh -c 'dex-lock value import --set "row 10"; dex-lock value import >seen'
  [ "$(cat seen)" = "row 10" ]
  export DEXLOCK_OWNER=me
  get-lock import
  dex-lock value import --set "row 20"
  get-lock import
  release-lock import
  run -0 dex-lock value import --json
  [ "$output" = '{"format":1,"name":"import","value":"row 20","token":2}' ]
  run -1 dex-lock value import --set "row 30"
}

@test "a holder hears that somebody wants the lock, and answers" {
  run -0 dex-lock ask demo
  [[ $output == *"demo is not held"* ]]
  # shellcheck disable=SC2016
  beside m dex-lock run --on-wanted 'echo "$DEXLOCK_WANTED_MESSAGE" >heard; dex-lock ask demo --answer "at noon"' \
    demo -- sh -c 'until [ -e enough ]; do sleep 0.05; done'
  eventually sh -c 'dex-lock show demo | grep -q "held by"'
  run -1 dex-lock ask demo --message "demo at 3 pm" --wait 60
  [[ $output == *"held by "*"the holder answered: at noon"* ]]
  [ "$(cat heard)" = "demo at 3 pm" ]
  beside asker dex-lock ask demo --message "now?" --wait 600
  eventually grep -q now heard
  touch enough
  [ "$(status_of m)" -eq 0 ]
  run -1 dex-lock ask demo --answer "not held"
}

@test "a script hears it with its next get-lock; who does not listen gives no answer" {
  get-lock --owner me demo
  [ "$(get-lock --owner me --print-wanted demo)" = "" ]
  run -1 dex-lock ask demo --message please --wait 0.1
  [[ $output == *"the holder did not answer"* ]]
  [[ $(get-lock --owner me --print-wanted demo) == *"@"*": please" ]]
  release-lock --owner me demo
  get-lock --owner other demo
  [ "$(get-lock --owner other --print-wanted demo)" = "" ]
}

@test "a job that was told to end is not done, whatever its status" {
  beside m dex-lock run --once today x -- sh -c 'trap "exit 0" TERM; echo ready; while :; do sleep 0.05; done'
  eventually grep -q ready m.out
  kill -TERM "${PID[m]}"
  [ "$(status_of m)" -eq 0 ]
  run -1 dex-lock once x today
}

@test "without a majority neither yes nor no is said" {
  dex-lock run --once today x -- true
  kill -KILL "${PID[a]}" "${PID[b]}"
  run -75 dex-lock once x today
  run -75 dex-lock value x
}

@test "--try and --once on a frozen lock end at once" {
  dex-lock freeze x
  run -124 within 60 dex-lock run --try --once today x -- true
  [[ $output == *"lock x is frozen, on hold; to allow it to be acquired again, run dex-lock unfreeze x"* ]]
}

@test "the newest deploy wins, and begins only when the one before it has ended" {
  deploy
  beside m dex-lock run --replace site -- deploy m
  eventually begun 1
  on_host n beside n dex-lock run --replace site -- deploy n
  eventually begun 2
  [ "$(status_of m)" -eq 120 ]
  grep -q 'stopped because a newer run replaced it: .*deploy' m.err
  touch done.n
  [ "$(status_of n)" -eq 0 ]
  judge journal
}

@test "a replaceable waiter is superseded although a server has died since the grant" {
  init-lock
  beside m dex-lock run --timeout 10m site -- sh -c 'echo ready; exec sleep 1d'
  eventually grep -q ready m.out
  kill -KILL "${PID[c]}"
  on_host n beside n dex-lock run --verbose --replaceable site -- true
  eventually waiting_or_ended n
  on_host o beside o dex-lock run --replace site -- true
  [ "$(status_of n)" -eq 120 ]
}

@test "of those that come to replace, the newest is next and the others end" {
  local name
  beside m dex-lock run site -- sh -c 'echo ready; until [ -e enough ]; do sleep 0.05; done'
  eventually grep -q ready m.out
  for name in n o p; do
    on_host "$name" beside "$name" dex-lock run --verbose --replace site -- echo "$name"
    eventually waiting_or_ended "$name"
  done
  [ "$(status_of n)" -eq 120 ]
  [ "$(status_of o)" -eq 120 ]
  runs m # it is not replaceable
  touch enough
  [ "$(status_of m)" -eq 0 ]
  [ "$(status_of p)" -eq 0 ]
  [ "$(cat n.out o.out p.out)" = p ]
}

@test "of five pushes one builds, one waits and three end at once" {
  local name ended=0 built=0
  for name in m n o p q; do
    on_host "$name" beside "$name" dex-lock run --waiting-max 1 build -- sh -c 'until [ -e enough ]; do sleep 0.05; done'
  done
  three_ended() { [ "$(cat ./[m-r].status 2>/dev/null | grep -c 119)" -eq 3 ]; }
  eventually three_ended
  touch enough
  for name in m n o p q; do
    case $(status_of "$name") in
      0) built=$((built + 1)) ;;
      119) ended=$((ended + 1)) && grep -q 'the queue is full' "$name.err" ;;
    esac
  done
  [ "$built $ended" = "2 3" ]
}

@test "signals may go to the command alone, so that it finishes what it has begun" {
  write_script worker <<'EOF'
trap 'last=1' TERM
sh -c 'echo item; sleep 0.5; echo "item done"'
wait
[ -n "$last" ] && echo "worker done"
EOF
  beside m dex-lock run --signals-to command queue -- worker
  eventually grep -q item m.out
  kill -TERM "${PID[m]}"
  [ "$(status_of m)" -eq 0 ]
  grep -qx 'item done' m.out
  grep -qx 'worker done' m.out
}

@test "what does not go together is refused" {
  run -64 dex-lock run --once x --also b a -- true
  run -64 dex-lock run --once x --shared a -- true
  [[ $output == *"require an exclusive lock"* ]]
  run -64 dex-lock run --once "$(printf %0101d 0)" a -- true
  [[ $output == *"the limit is 100 bytes"* ]]
  run -64 dex-lock run --once x --min-hold 5 a -- true
  run -64 dex-lock run --once x --replace a -- true
  run -64 dex-lock run --replace --try a -- true
  run -64 dex-lock run --waiting-max -1 a -- true
  run -64 dex-lock run --replaceable --shared a -- true
  run -64 dex-lock run --on-wanted true --also b a -- true
  run -64 dex-lock once a "" --reset
  run -64 dex-lock ask a --message "$(printf 'two\nlines')"
  [[ $output == *"one line"* ]]
}

# Prints the commands of docs/jobs.md that need no schedule. ../guide/pages.bats compares their output.
recipes() {
  sed -En '/^## Run a job once/,$ s/^(\$ )?(dex-lock )/\2/p' "$BATS_TEST_DIRNAME/../../docs/jobs.md"
}

@test "the recipes of docs/jobs.md do what the page says" {
  local recipe program expected
  for program in announce.sh deploy.sh worker session make import_rows; do
    # shellcheck disable=SC2016  # for the script
    write_script "$program" <<<'echo "$(basename "$0") $*" >>"$PLACE/ran"'
  done
  sed -n '/^\$ cat import.sh/,/^\$ dex-lock/ { /^\$ /!p }' "$BATS_TEST_DIRNAME/../../docs/jobs.md" >import.sh
  while IFS= read -r -u 5 recipe; do
    recipe=$(sed -E 's,\./,,g; s/ +#.*//' <<<"$recipe")
    expected=0
    [[ $recipe != *'--order 44'* ]] || expected=120
    echo "$recipe"
    run sh -c "$recipe"
    echo "$status $output"
    [ "$status" -eq "$expected" ]
  done 5< <(recipes)
  grep -q '^announce.sh' ran
  grep -q '^deploy.sh v43' ran
  grep -q '^import_rows 0' ran
  [ "$(dex-lock value import)" = 1000 ]
}
