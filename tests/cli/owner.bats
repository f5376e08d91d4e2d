# Who holds a lock that get-lock has taken: the program that calls it.

bats_require_minimum_version 1.5.0
load place.bash

setup() {
  place_setup
}

teardown() {
  place_teardown
}

@test "two scripts on one host are two owners, though one program started both" {
  write_script hold <<'END'
get-lock x || exit
echo held
until [ -e enough ]; do sleep 0.02; done
END
  write_script try <<'END'
get-lock x
exit $?
END
  beside holder hold
  eventually grep -qx held holder.out
  run -1 try
  run -1 get-lock x
}

@test "subshells, command substitutions and pipelines belong to their script" {
  write_script subshells <<'END'
token=$(get-lock --print-token x) || exit 11
(get-lock x) || exit 12
(: && (get-lock x; exit $?)) || exit 13
[ "$(get-lock --print-token x)" = "$token" ] || exit 14
echo y | get-lock x || exit 15
get-lock x &
wait $! || exit 16
release-lock x | cat
[ "$(get-lock --print-token --owner other x)" -gt "$token" ] || exit 17
END
  run -0 subshells
}

@test "wrappers in front of get-lock change nothing" {
  write_script wrapped <<'END'
token=$(get-lock --print-token x) || exit 11
for wrapper in "env A=b" "timeout 60" nice nohup "setsid -w" "env nice timeout 60"; do
  [ "$($wrapper get-lock --print-token x)" = "$token" ] || { echo "$wrapper"; exit 12; }
done
END
  run -0 wrapped
}

@test "a script that a holder starts is no holder" {
  write_script child <<'END'
get-lock x
exit $?
END
  write_script parent <<'END'
get-lock x || exit 11
child && exit 12
env child && exit 13
(child) && exit 14
get-lock x || exit 15
END
  run -0 parent
}

@test "under ksh93, scripts without a #! line are separate owners or cause a warning" {
  command -v ksh93 || skip "ksh93 is missing"
  # The first call does not end before the second one has.
  echo 'get-lock "$1" 600; echo $? >>"$1"; until [ "$(wc -l <"$1")" = 2 ]; do /bin/sleep 0.05; done' | tee a >b
  chmod +x a b
  touch x
  ksh93 -c './a x & ./b x & exec sh -c "until [ -e done ]; do sleep 0.05; done"' 3>&- &
  eventually sh -c '[ "$(wc -l <x)" = 2 ]'
  touch "done"
  [ "$(sort x | xargs)" = "0 1" ]
  run -0 --separate-stderr ksh93 -c './a y & ./a y'
  [[ $(sort y | xargs) == "0 1" || $stderr == *"without a #! line"* ]]
}

@test "under ksh93, a subshell that opens a file still belongs to its script" {
  command -v ksh93 || skip "ksh93 is missing"
  echo 'get-lock x && ( ( exec 3</etc/passwd; get-lock x; echo $? ) | cat; : ) & wait' >script
  run -0 ksh93 script
  [ "$output" = 0 ]
}

@test "scripts with the same DEXLOCK_OWNER are one owner, with others they are others" {
  write_script try <<'END'
get-lock --print-token x
exit $?
END
  DEXLOCK_OWNER=job/1 run -0 try
  [ "$output" -eq 1 ]
  DEXLOCK_OWNER=job/1 run -0 try
  [ "$output" -eq 1 ]
  DEXLOCK_OWNER=job/2 run -1 try
  DEXLOCK_OWNER=job run -1 try
  DEXLOCK_OWNER=job:1 run -1 try
  run -1 try
  DEXLOCK_OWNER=job/1 run -0 release-lock x
  DEXLOCK_OWNER=job/2 run -0 try
  [ "$output" -eq 2 ]
}

@test "--owner counts more than DEXLOCK_OWNER" {
  DEXLOCK_OWNER=a run -0 get-lock --owner b x
  DEXLOCK_OWNER=a run -1 get-lock x
  run -0 get-lock --owner b x
}

@test "a call whose caller has ended has no owner and says what to do" {
  write_script orphan <<'END'
{
  while kill -0 $$; do sleep 0.02; done
  get-lock x 2>orphan.said
  echo $? >orphan.new
  mv orphan.new orphan.status
} >/dev/null 2>&1 </dev/null 3>&- 4>&- &
END
  orphan
  eventually test -e orphan.status
  [ "$(<orphan.status)" -eq 64 ]
  [ "$(wc -l <orphan.said)" -eq 1 ]
  grep -q 'DEXLOCK_OWNER' orphan.said
  grep -q 'dex-lock run' orphan.said
  run -0 get-lock --print-token x
  [ "$output" -eq 1 ]
}

@test "directly under run a call has no owner, in a script under run it has" {
  needs_real_processor "the name of the parent program"
  run -64 dex-lock run x -- get-lock y
  [[ $output == *"DEXLOCK_OWNER"* ]]
  write_script try <<'END'
get-lock y
exit $?
END
  run -0 dex-lock run x -- try
}

@test "two hosts with the same name are two owners" {
  one_store
  export DEXLOCK_OWNER=job
  run -0 on_host a get-lock --print-token x
  [ "$output" -eq 1 ]
  run -1 on_host b get-lock x
  run -0 on_host b release-lock x
  run -0 on_host a get-lock --print-token x
  [ "$output" -eq 1 ]
  run -0 on_host a release-lock x
  run -0 on_host b get-lock --print-token x
  [ "$output" -eq 2 ]
  run -1 on_host a get-lock x
}

@test "calls of one owner at the same moment agree and never make two holders" {
  write_script many <<'END'
for i in 1 2 3 4 5 6 7 8; do
  get-lock --print-token x >token.$i &
done
wait
release-lock x &
release-lock x &
get-lock --print-token x >late.1 &
get-lock --print-token x >late.2 &
wait
release-lock x
END
  within 120 many
  [ "$(cat token.* | sort -u)" = 1 ]
  [ "$(cat token.* | wc -l)" -eq 8 ]
  run -0 get-lock --print-token x
  for late in late.*; do
    [ -z "$(<"$late")" ] || [ "$(<"$late")" -lt "$output" ]
  done
}

# is_released_after COMMAND...: the lock x is free after it.
is_released_after() {
  "$@" || return
  if ! get-lock --owner next x; then
    echo "still held after: $*"
    return 1
  fi
  release-lock --owner next x
}

@test "the last command of a shell releases what the shell has got, though it may run in its place" {
  local shell
  for shell in sh dash bash zsh mksh ksh93 yash posh fish "busybox sh"; do
    if command -v "${shell%% *}"; then
      # shellcheck disable=SC2086  # two words
      is_released_after $shell -c 'get-lock x && true; release-lock x'
    fi
  done
}

@test "release-lock finds its owner through exec and wrappers, and as a line of a Makefile" {
  local last wrapper
  for last in "exec release-lock x" "env release-lock x" "nice release-lock x" "timeout 60 release-lock x" \
    "exec timeout 60 env release-lock x"; do
    is_released_after bash -c "get-lock x && true; $last"
    is_released_after sh -c "get-lock x && true; $last"
  done
  for wrapper in env nice "timeout 60" "setsid -w"; do
    # shellcheck disable=SC2086  # several words
    is_released_after $wrapper bash -c 'get-lock x && true; release-lock x'
  done
  if command -v make; then
    printf 'SHELL = /bin/bash\nall:\n\t@get-lock x && true; release-lock x\n' >Makefile
    is_released_after make
    printf 'all:\n\t@get-lock x\n\t@release-lock x\n' >Makefile
    is_released_after make
  fi
}

@test "a last command in the place of a shell that never had the lock releases nothing and is silent" {
  get-lock --owner a x
  run -0 --separate-stderr bash -c 'get-lock x && touch worked; release-lock x'
  [ -z "$output$stderr" ]
  [ ! -e worked ]
  get-lock --owner a x
}

@test "a stop script is told who holds what a start script has got, and how to release it" {
  write_script start <<'END'
get-lock x 600
END
  write_script stop <<'END'
release-lock x
END
  start
  run -0 --separate-stderr stop
  [ "${#stderr_lines[@]}" -eq 1 ]
  [[ $stderr == *"held by "*" start, token 1"*"--owner NAME"*"DEXLOCK_OWNER"* ]]
  run -1 get-lock --owner me x
  dex-lock break x --token 1
  export DEXLOCK_OWNER=service
  start
  run -0 --separate-stderr stop
  [ -z "$stderr" ]
  get-lock --owner me x
}

@test "a shell that was started for get-lock alone: it is held as ever, and said that nobody can release it" {
  command -v dash || skip "no shell here that starts its last command as a child"
  run -0 --separate-stderr dash -c 'get-lock x 600'
  [ "${#stderr_lines[@]}" -eq 1 ]
  [[ $stderr == *"the lock cannot be renewed or released"*"--owner NAME"*"DEXLOCK_OWNER"* ]]
  run -1 --separate-stderr dash -c 'get-lock x 600'
  [ -z "$stderr" ]
  run -0 --separate-stderr dash -c 'release-lock x'
  [[ $stderr == *"held by "*"--owner NAME"* ]]
  run -0 --separate-stderr dash -c 'get-lock --owner me y'
  [ -z "$stderr" ]
}

@test "release-lock is silent where nobody holds the lock, and to who has given it up already" {
  run -0 --separate-stderr release-lock x
  [ -z "$stderr" ]
  get-lock x
  release-lock x
  get-lock --owner next x
  run -0 --separate-stderr release-lock x
  [ -z "$stderr" ]
}
