# How scripts own locks. Every test runs against both clients and the direct mode, under two shells, or eight in the
# long run.

bats_require_minimum_version 1.5.0
# bats file_tags=plain
load ../lib/place.bash
load ../lib/served.bash
load ../lib/missing.bash
load ../lib/script_shells.bash

setup() {
  script_shells_setup
}

teardown() {
  place_teardown
}

frees_the_lock() { # COMMAND...
  rm -f held
  "$@"
  rm held
  is_free
}

subshells_and_children() {
  script child <<<'get; exit $?'
  script parent <<'END'
token=$(get --print-token) || exit 11
(: && (get; exit $?)) || exit 12
echo y | get || exit 13
get &
wait $! || exit 14
./child && exit 15
(env ./child) && exit 16
[ "$(get --print-token)" = "$token" ] || exit 17
END
  run -0 ./parent
  run -1 ./child
}

@test "subshells belong to their script, and the scripts that it starts do not" {
  everywhere subshells_and_children
}

wrappers() {
  script wrapped <<'END'
get || exit 11
env nice timeout 600 get-lock "$L" 600 0 60 || exit 12
flock flock-file get-lock "$L" 600 0 60 || exit 13
echo "$L" 600 0 60 | xargs get-lock || exit 14
setsid -w get-lock "$L" 600 0 60 || exit 15
timeout 600 release-lock "$L"
END
  run -0 ./wrapped
  is_free
}

@test "wrappers do not change the owner" {
  everywhere wrappers
}

other_users() {
  script wrapped <<'END'
get || exit 11
runuser -u root -- get-lock "$L" 600 0 60 || exit 12
su -m -s /bin/bash -c 'get-lock "$L" 600 0 60' || exit 13
su -m -s /bin/bash -c 'release-lock "$L"'
END
  run -0 ./wrapped
  is_free
}

@test "su and runuser do not change the owner" {
  [ "$EUID" -eq 0 ] || skip "needs root"
  everywhere other_users dash bash
}

named_like_a_wrapper() {
  mkdir -p named
  for name in time cron; do
    script "named/$name" <<<'get; exit $?'
    L=$L-$name run -0 "named/$name"
    L=$L-$name run -1 "named/$name"
  done
}

@test "a script that has the name of a wrapper or a service is an ordinary owner" {
  everywhere named_like_a_wrapper
}

last_command() {
  frees_the_lock "$SH" -c 'get-lock "$L" 10m 0 60 && touch held; release-lock "$L"'
  frees_the_lock "$SH" -c 'get-lock "$L" 10m 0 60 && touch held; exec timeout 600 env release-lock "$L"'
  script job <<<$'get && touch held\nrelease-lock "$L"'
  frees_the_lock ./job
}

@test "release-lock works as the last command of a shell" {
  everywhere last_command
}

callers_hold() {
  script inner <<<$'get && touch twice\nrelease-lock "$L"\nrelease-lock "$L"'
  script outer <<'END'
token=$(get --print-token) || exit 11
./inner || exit 12
"$SH" -c 'get-lock "$L" 600 0 60 && touch twice; release-lock "$L"' || exit 13
[ "$(get --print-token)" = "$token" ]
END
  run -0 ./outer
  [ -z "$output" ]
  [ ! -e twice ]
}

@test "a last release-lock leaves the hold of the calling script alone" {
  everywhere callers_hold
}

refused_arguments() {
  script outer <<'END'
token=$(get --print-token) || exit 11
for wrong in soon --unknown; do
  "$SH" -c 'get-lock "$L" "$0" && touch twice; release-lock "$L"' "$wrong"
  [ "$(get --print-token)" = "$token" ] || exit 12
done
END
  run -0 ./outer
}

@test "a shell whose get-lock was refused does not release the hold of its caller" {
  everywhere refused_arguments bash ksh93
}

recipe_of_make() {
  printf 'SHELL = %s\nall:\n\t@get-lock $$L 600 0 60 && touch held; release-lock $$L\n' "$SH" >Makefile
  frees_the_lock make
}

@test "a line of a Makefile releases its lock" {
  everywhere recipe_of_make dash bash
}

named_owners() {
  script start <<<'get; exit $?'
  script stop <<<'release-lock "$L"; exit $?'
  DEXLOCK_OWNER=job/1 ./start
  DEXLOCK_OWNER=job/1 ./start
  DEXLOCK_OWNER=job/2 run -1 ./start
  DEXLOCK_OWNER=job/2 ./stop
  DEXLOCK_OWNER=job/1 ./stop
  DEXLOCK_OWNER=job/3 ./start
  DEXLOCK_OWNER=job/1 run -0 ./stop
  [ -z "$output" ]
}

@test "scripts with one owner name are one owner, and a second release is silent" {
  everywhere named_owners
}

another_owners_release() {
  script start <<<'get; exit $?'
  script stop <<<'release-lock "$L"; exit $?'
  run -0 ./stop
  [ -z "$output" ]
  ./start
  run -0 --separate-stderr ./stop
  [ "${#stderr_lines[@]}" -eq 1 ]
  [[ $stderr == *"nothing released"*"held by "*" start, token 1"*"--owner NAME"*"DEXLOCK_OWNER"* ]]
  run -1 ./start
}

@test "a stop script is told who holds what a start script has got, and how to release it" {
  everywhere another_owners_release
}

short_lived_shell() {
  run -0 --separate-stderr dash -c 'get-lock "$L" 600 0 60'
  [ "${#stderr_lines[@]}" -eq 1 ]
  [[ $stderr == *"the lock cannot be renewed or released"*"--owner NAME"* ]]
  run -0 dash -c 'get-lock --owner me "$L-named" 600 0 60'
  [ -z "$output" ]
}

@test "get-lock warns if its shell exits after the call" {
  everywhere short_lived_shell dash
}

supervised() {
  mkdir -p services
  cp "$(command -v timeout)" services/runsv
  run -64 services/runsv 600 get-lock "$L" 600 0 60
  [[ $output == *DEXLOCK_OWNER* ]]
  run -64 env DEXLOCK_CONF="$PLACE/conf" "$DEXLOCK_BIN/dex-lock" run outer -- env DEXLOCK_CONF="$DEXLOCK_CONF" get-lock "$L" 600 0 60
  script job <<<'get; exit $?'
  services/runsv 600 ./job
}

@test "a service manager owns nothing, but a script that it starts does" {
  needs_real_processor "the name of the parent program"
  everywhere supervised
}

orphaned() {
  script orphan <<'END'
{
  while kill -0 $$; do sleep 0.02; done
  get 2>"$L.said"
  echo $? >"$L.status"
} >/dev/null 2>&1 </dev/null 3>&- 4>&- &
END
  setsid -w ./orphan
  eventually test -s "$L.status"
  [ "$(<"$L.status")" -eq 64 ]
  grep -q DEXLOCK_OWNER "$L.said"
}

@test "a call whose caller has exited has no owner" {
  everywhere orphaned
}

without_first_line() {
  # The first call does not return before the second one has.
  echo 'get-lock "$1" 600 0 60; echo $? >>"$1"; until [ "$(wc -l <"$1")" = 2 ]; do /bin/sleep 0.05; done' | tee a >b
  echo 'get-lock "$L" 600 0 60 && (get-lock "$L" 600 0 60; exit $?)' >plain
  chmod +x a b plain
  touch "$L-x"
  "$SH" -c './a "$L-x" & ./b "$L-x" & exec timeout 180 sh -c "until grep -q 1 $L-x; do sleep 0.05; done"'
  eventually grep -q 0 "$L-x"
  run -0 --separate-stderr "$SH" -c './a "$L-y" & ./a "$L-y"'
  [ "$(sort "$L-y" | xargs)" = "0 1" ]
  [ -z "$stderr" ]
  run -0 --separate-stderr "$SH" -c './plain; echo $?; ./plain; echo $?'
  [ "${lines[*]}" = '0 1' ]
}

@test "scripts without a #! line never hold a lock together" {
  everywhere without_first_line bash ksh93 dash
}

subshell_with_a_file() {
  script job <<<'get && ( ( exec 3</etc/passwd; get; echo $? ) | cat; : ) & wait'
  run -0 ./job
  [ "$output" = 0 ]
}

@test "a subshell that opens a file still belongs to its script" {
  everywhere subshell_with_a_file bash ksh93
}

lost_lock() {
  script job <<'END'
token=$(get --print-token) || exit 11
case $L in
  direct-*) # This mode cannot break a lock, so the lease runs out instead.
    release-lock "$L" && token=$(get-lock --print-token "$L" 6) && sleep 6 ;;
  *) dex-lock break "$L" --token "$token" >/dev/null 2>&1 ;;
esac || exit 12
get && exit 13
[ "$(get --print-token)" -gt "$token" ] || exit 14
init-lock "$L" 2>/dev/null
END
  run -0 ./job
  [[ $output == *"lost: "* ]]
  is_free
}

@test "a loss is reported once, and init-lock gives up a hold" {
  everywhere lost_lock
}
