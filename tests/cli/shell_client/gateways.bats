# The shell client's rules, with gateways whose calls the test can lose or delay. ssh.bats uses real SSH.
bats_require_minimum_version 1.5.0
load ../../lib/place.bash
load ../../lib/served.bash
load ../../lib/shell_client.bash
load shells.bash

setup() {
  place_setup
  tcp_server first
  direct_gateways
}

teardown() {
  rm -f "$PLACE"/bin/{date,sleep} # bats uses these too.
  hash -r
  place_teardown
}

# Ends all faults, and delivers the last request that a gateway has missed.
deliver() { # GATEWAY CALL
  rm -f "$GATEWAYS"/s?/down
  grep -qx "call $2" "$GATEWAYS/$1/delayed"
  "$BATS_TEST_DIRNAME/../../lib/direct-gateway" "$1" gateway <"$GATEWAYS/$1/delayed"
}

has_ended() {
  [[ $(ps -o stat= -p "$1") != [!Z]* ]]
}

@test "every shell acquires, transfers and releases, and prints nothing else" {
  CLIENT_ENV+=(DEXLOCK_OWNER=)
  for CLIENT_SHELL in "${SHELLS[@]}"; do
    echo "$CLIENT_SHELL"
    run -0 client init-lock x
    [ -z "$output" ]
    first=$(get 2>&1)
    [ "$(get 2>&1)" -eq "$first" ]
    touch "$GATEWAYS"/s{1,2}/down
    run -1 get y
    [ "${#lines[@]}" -eq 3 ]
    rm -r "$GATEWAYS"/s{1,2}/{down,state}
    [ "$(get 2>&1)" -eq $((first + 1)) ]
    run -0 client release-lock x
    [ -z "$output" ]
  done
  is_free
}

@test "every shell gives up on an ssh that hangs, and ends it" {
  touch "$GATEWAYS/s1/hang"
  echo s1 >"$CLIENT/conf/gateways"
  for i in "${!SHELLS[@]}"; do
    # shellcheck disable=SC2086
    beside "call$i" env "${CLIENT_ENV[@]}" ${SHELLS[i]} "$SHELL_CLIENT/get-lock" "x$i" 5
  done
  for i in "${!SHELLS[@]}"; do
    status=$(status_of "call$i")
    echo "${SHELLS[i]}: $status $(<"call$i.err")"
    [ "$status" -eq 1 ]
    [[ $(<"call$i.err") == "get-lock: cannot request"*"s1: no answer within 3 s" ]]
  done
  eventually test -s "$GATEWAYS/s1/hang"
  eventually has_ended "$(head -n 1 "$GATEWAYS/s1/hang")"
}

# bats test_tags=timed,long
@test "the only gateway may use more than half of the remaining lease" {
  echo s1 >"$CLIENT/conf/gateways"
  echo 8 >"$GATEWAYS/s1/slow"
  for _ in 1 2 3; do
    client get-lock x 27 0 4
  done
}

# bats test_tags=timed,long
@test "the only gateway gets a third try after two connections have hung" {
  echo s1 >"$CLIENT/conf/gateways"
  client get-lock x 22
  touch "$GATEWAYS/s1/hang"
  beside renewal env "${CLIENT_ENV[@]}" sh "$SHELL_CLIENT/get-lock" x 22
  eventually test -s "$GATEWAYS/s1/hang"
  : >"$GATEWAYS/s1/hang"
  eventually test -s "$GATEWAYS/s1/hang"
  rm "$GATEWAYS/s1/hang"
  [ "$(status_of renewal)" -eq 0 ]
}

# script_tries FIRST SECOND runs these commands for the next two tries, with the function `gateway`. The client's timers run fast
# from the creation of the file `hurry` until the second try starts.
script_tries() {
  echo s1 >"$CLIENT/conf/gateways"
  rm -rf try1 try2 hurry
  CLIENT_ENV+=(DEXLOCK_SSH=scripted)
  write_script sleep <<<'until [ -e hurry ] && [ ! -e "$(echo client/saved-state/*/*/lock.x=*/2.in)" ]; do /bin/sleep 0.05; done'
  write_script scripted <<END
[ "\$1" != -V ] || exit 0
gateway() { "$BATS_TEST_DIRNAME/../../lib/direct-gateway" s1 gateway; }
if mkdir try1 2>/dev/null; then $1; elif mkdir try2 2>/dev/null; then $2; else gateway; fi
END
}

@test "a repeated renewal takes either reply, counts from its first try, and is followed by a transfer" {
  export CLIENT_TIMEOUT=6000
  token=$(get)
  script_tries 'touch hurry; until [ -d try2 ]; do /bin/sleep 0.05; done; gateway' 'exec /bin/sleep 300'
  [ "$(get)" -eq "$token" ]
  rm hurry # The next two calls must not repeat their requests.
  [ "$(get)" -eq $((token + 1)) ]
  [ "$(get)" -eq $((token + 1)) ]
  script_tries 'touch hurry; exec /bin/sleep 300' gateway
  write_script date <<<'[ ! -e hurry ] || set -- -d "1000 seconds" "$@"; exec /bin/date "$@"'
  [ "$(get)" -eq $((token + 1)) ]
  shift_clock 6000
  run -1 get
  [[ $output == *'ran out before this call'* ]]
}

@test "a repeated transfer that finds its own first try does not lose the lock" {
  export CLIENT_TIMEOUT=6000
  echo s2 >"$CLIENT/conf/gateways"
  token=$(get)
  script_tries 'gateway >/dev/null; touch hurry; exec /bin/sleep 300' gateway
  [ "$(get)" -eq $((token + 2)) ]
}

@test "every shell reads files with a byte order mark, carriage returns, comments and quotes" {
  printf '\357\273\277# Caf\303\251\r\n\r\n  %s # main\r\n' "$(<conf/lock_servers)" >"$CLIENT/conf/lock_servers"
  printf '\357\273\277# Don'\''t edit\r\t"s1:2222"' >"$CLIENT/conf/gateways"
  printf '%s\r\n' '-i "my key"' "-o 'A=*'" >"$CLIENT/conf/sshopt"
  for CLIENT_SHELL in "${SHELLS[@]}"; do
    echo "$CLIENT_SHELL"
    LC_ALL=C.UTF-8 get a/b
    [[ $(<"$GATEWAYS/arguments") == '<-p><2222><-i><my key><-o><A=*><-T><s1>'* ]]
  done
}

@test "every shell refuses a file with NUL bytes, and names the cause" {
  local text refusal="$CLIENT/conf/gateways contains NUL bytes, so it is not UTF-8 text; save it as UTF-8, not UTF-16"
  for text in '\377\376s\0001\000' 's\0001\000' '\000s\0001' 's1\n# \000\n'; do
    # shellcheck disable=SC2059
    printf "$text" >"$CLIENT/conf/gateways"
    for CLIENT_SHELL in "${SHELLS[@]}"; do
      echo "$CLIENT_SHELL: $text"
      run -78 get
      [ "$output" = "get-lock: $refusal" ]
    done
  done
  run -78 client init-lock
  [ "$output" = "init-lock: $refusal" ]
  [ ! -e "$GATEWAYS/arguments" ]
  printf '%s\n' 's1 # \0' >"$CLIENT/conf/gateways"
  get
}

@test "a holder whose gateways all hang learns of the loss before its lease ends" {
  began=$SECONDS
  get
  touch "$GATEWAYS"/s{1,2}/hang
  # Of the last 30 seconds of the lease, half are reserved for the caller.
  shift_clock $((564 - (SECONDS - began)))
  began=$SECONDS
  run -1 get
  [[ $output == *"lost: no gateway renewed the lock x in time"* ]]
  ((SECONDS - began < 36))
}

@test "a late call, or one after the clock was set back, reports a loss" {
  token=$(get)
  shift_clock 600
  run -1 get
  [[ $output == *"lost: TIMEOUT (600 s) ran out"* ]]
  [ "$(get)" -eq $((token + 1)) ]
  shift_clock 0
  run -1 get
  [[ $output == *"lost: the clock was set back"* ]]
  [ "$(get)" -eq $((token + 2)) ]
}

@test "a clock that stands still does not hide another holder" {
  write_script date <<<'exec /bin/date -d 2030-08-09 "$@"'
  eventually client get-lock x 5
  within "$PATIENCE" dex-lock run x -- true
  run -1 client get-lock x 5
}

@test "a delayed release does not end the next hold" {
  get
  touch "$GATEWAYS"/s{1,2}/down
  run -1 client release-lock x
  rm "$GATEWAYS"/s?/down
  token=$(get)
  deliver s1 release
  deliver s2 release
  is_taken
  [ "$(get)" -eq "$token" ]
}

@test "a delayed acquisition does not disturb the hold" {
  touch "$GATEWAYS/s1/down"
  token=$(get)
  [[ $(deliver s1 restart) == *" busy "* ]]
  [ "$(get)" -eq "$token" ]
}

@test "a client recognizes its own unanswered request, through any gateway" {
  touch "$GATEWAYS/s1/mute"
  [ "$(get)" -eq 2 ]
  client release-lock x
  touch "$GATEWAYS/s2/mute"
  run -1 get
  is_taken
  rm "$GATEWAYS/s1/mute"
  client release-lock x
  is_free
}

@test "a request that arrives after the next one does not block its own client" {
  echo s1 >"$CLIENT/conf/gateways"
  touch "$GATEWAYS/s1/down"
  run -1 get
  rm "$GATEWAYS/s1/down"
  get-lock --owner rival x 300
  run -1 get
  dex-lock freeze x
  release-lock --owner rival x
  dex-lock unfreeze x
  [[ $(deliver s1 restart) =~ " held "|" busy " ]]
  eventually get
  client release-lock x
  is_free
}

@test "an old gateway is refused, and its grant is released" {
  touch "$GATEWAYS/s1/old"
  run -78 get
  [ "$output" = 'get-lock: the gateway s1 is older than 0.8.0; upgrade dex-lock there as docs/upgrading.md describes' ]
  is_free
  rm "$GATEWAYS/s1/old"
  get
}

@test "a release with another configuration does not forget an unanswered request" {
  touch "$GATEWAYS"/s{1,2}/mute
  run -1 get
  DEXLOCK_SERVERS=other run -78 client release-lock x
}

@test "a host without random numbers lets the gateway draw the ID" {
  write_script od <<<'exit 1'
  write_script hexdump <<<'exit 1'
  check_transfer touch "$GATEWAYS/s1/down"
}

@test "after a full disk, release-lock still frees the lock" {
  get
  write_script mv <<<'exit 1'
  run -74 get
  run -74 client release-lock x
  [[ $output == *"may still be held"* ]]
  rm bin/mv
  client release-lock x
  is_free
}

@test "the directory of a killed call does not block an owner after its process ID is reused" {
  get
  state=$(echo "$CLIENT"/saved-state/*/*/lock.x)
  beside stranger sleep 1d
  eventually grep -qx sleep "/proc/${PID[stranger]}/comm"
  mkdir "$state=1.$$" "$state=${PID[stranger]}"
  get
}

@test "a dead master on the user's own ControlPath costs a holder only one attempt" {
  write_script openssh <<END
[ "\$1" != -V ] || exec echo OpenSSH_9.2
case "\$*" in *'-S none'*) ;; *) [ ! -e "$PLACE/dead" ] || { echo >>"$PLACE/dead" && exit 255; } ;; esac
exec "$BATS_TEST_DIRNAME/../../lib/direct-gateway" "\$@"
END
  CLIENT_ENV+=(DEXLOCK_SSH=openssh)
  echo s1 >"$CLIENT/conf/gateways"
  echo '-o ControlPath=~/.ssh/socket' >"$CLIENT/conf/sshopt"
  get
  touch dead
  token=$(get)
  [ "$(get)" -eq "$token" ]
  client release-lock x
  client init-lock y
  [ "$(wc -l <dead)" -eq 1 ]
}

@test "DEXLOCK_SSH may have arguments" {
  CLIENT_ENV+=("DEXLOCK_SSH=env A=b $BATS_TEST_DIRNAME/../../lib/direct-gateway")
  get
}

@test "a gateway's own login problem is not blamed on the client's key" {
  write_script failing <<<'echo "dex-lock: s3: Permission denied (publickey)" >&2; exit 77'
  CLIENT_ENV+=(DEXLOCK_SSH=failing)
  run -77 get
  [[ $output == *"gateway's own account"* && $output != *sshopt* ]]
}

@test "without /proc, ps shows the wrappers, and a shell's last command finds its hold" {
  mkdir copy
  sed 's|/proc/sys/kernel/random/boot_id|/missing|g' "$SHELL_CLIENT/get-lock" | tee copy/get-lock >copy/release-lock
  chmod +x copy/*
  env "${CLIENT_ENV[@]}" DEXLOCK_OWNER= PATH="$PWD/copy:$PATH" bash -ec \
    'timeout 600 get-lock x 600 0 60; echo x 600 0 60 | xargs get-lock; release-lock x'
  is_free
}

@test "both clients know the same wrappers and service managers" {
  for name in $(sed -n '/kWrappers =/,/kStarterBeginnings =/p' "$BATS_TEST_DIRNAME/../../../src/client/host/program_role.cpp" |
    grep -o '"[^"]*"' | tr -d '"()' | cut -c -15); do
    sed -n '/^find_role/,/^}/p' "$SHELL_CLIENT/get-lock" | grep -qwF -- "$name"
  done
}

@test "a delayed renewal or transfer neither disturbs nor revives the hold" {
  get
  cp -R "$GATEWAYS/s2" "$GATEWAYS/s3"
  echo s3 >>"$CLIENT/conf/gateways"
  touch "$GATEWAYS"/s{1,2}/down
  token=$(get)
  run -1 deliver s1 renew
  [[ $output == *"did not confirm"* ]]
  [[ $(deliver s2 transfer) == *" lost "* ]]
  [ "$(get)" -eq "$token" ]
  client release-lock x
  run -1 deliver s1 renew
  [[ $(deliver s2 transfer) == *" lost "* ]]
  is_free
}

@test "a hold survives lost replies to a renewal and to a transfer" {
  cp -R "$GATEWAYS/s2" "$GATEWAYS/s3"
  echo s3 >>"$CLIENT/conf/gateways"
  check_transfer touch "$GATEWAYS"/s{1,2}/mute
}

@test "a second call of the owner is refused, and a killed call does not cost the lock" {
  token=$(get)
  touch "$GATEWAYS/s1/hang"
  beside call env "${CLIENT_ENV[@]}" "$SHELL_CLIENT/get-lock" x 600 0 60
  eventually test -s "$GATEWAYS/s1/hang"
  run -1 get
  [[ $output == *"still in progress"* ]]
  kill -KILL -- "-${PID[call]}"
  status_of call
  rm "$GATEWAYS/s1/hang"
  [ "$(get)" -gt "$token" ]
}

@test "Ctrl-C ends the caller's loop and the call" {
  touch "$GATEWAYS/s1/hang"
  beside loop env --default-signal=INT "${CLIENT_ENV[@]}" bash -c 'until "$0" x 600 0 60; do :; done' "$SHELL_CLIENT/get-lock"
  eventually test -s "$GATEWAYS/s1/hang"
  kill -INT -- "-${PID[loop]}"
  [ "$(status_of loop)" -eq 130 ]
}

@test "a broken lock is reported as lost, although it is free" {
  token=$(get)
  dex-lock break x --token "$token"
  run -1 get
  [[ $output == *"lost: "* ]]
  is_free
  [ "$(get)" -gt "$token" ]
}

@test "a frozen lock stays with its holder, even through another gateway" {
  get
  dex-lock freeze x --note "new disks"
  touch "$GATEWAYS/s1/down"
  get
  client release-lock x
  run -1 client get-lock --verbose x 600 0 60
  [[ $output == *"new disks"* ]]
  dex-lock unfreeze x
  get
}

@test "a gateway with no lock servers, or with other ones, refuses" {
  rm -r "$GATEWAYS/s1/conf"
  sed s/127.0.0.1/localhost/ conf/lock_servers >"$GATEWAYS/s2/conf/lock_servers"
  run -78 get
  [[ $output == *"s1: "*"no lock servers"*"s2: this gateway would use other locks"* ]]
  rm "$CLIENT/conf/lock_servers"
  run -78 get
  [[ $output == *"no lock servers are configured"* ]]
}

@test "a gateway of another group refuses" {
  tcp_server second
  cp conf/lock_servers "$GATEWAYS/s2/conf"
  run -78 client init-lock
  [[ $output == *"s2: this gateway uses the locks of group"* ]]
}

name_group() {
  run -0 client init-lock --verbose
  [[ $output =~ 'have group '([0-9a-f]+)';' ]]
  group=${BASH_REMATCH[1]}
  echo "$group" >"$CLIENT/conf/group"
}

@test "a configured group is required although neither the client nor the gateway has state" {
  echo s1 >"$CLIENT/conf/gateways"
  name_group
  rm -r "$GATEWAYS/s1/state"
  tcp_server second
  tee "$GATEWAYS/s1/conf/lock_servers" "$CLIENT/conf/lock_servers" <conf/lock_servers
  run -78 get
  [[ $output == *"the client's configuration names group"*"$CLIENT/conf/group names group $group"* ]]
  run -0 client init-lock --new-group
  [[ $output =~ "names group $group".*'put '([0-9a-f]+)' there' ]]
  echo "${BASH_REMATCH[1]}" >"$CLIENT/conf/group"
  [ "$(get)" -eq 1 ]
}

@test "dex-show forms no group on empty servers" {
  ln -s "$SHELL_CLIENT/../compat/dex-show" "$CLIENT"
  SHELL_CLIENT=$CLIENT run -0 client dex-show x
  [[ $output == *'it has no holder' ]]
  run dex-lock status --json
  [[ ${output// /} == *'"group":null'* ]]
  get
}

@test "a comment in another encoding than that of the locale is skipped, or refused with the cause" {
  local locale_and_text
  for locale_and_text in 'C B\303\274ro' 'C.UTF-8 B\374ro'; do
    printf '# %b\ns1 s2\n' "${locale_and_text#* }" >"$CLIENT/conf/gateways"
    for CLIENT_SHELL in "${SHELLS[@]}"; do
      LC_ALL=${locale_and_text% *} run get
      if [ "$CLIENT_SHELL" = yash ]; then
        [[ $status == 78 && $output == *'conf/gateways has characters that yash cannot read'* ]]
      else
        [[ $status == 0 && $output == 1 ]]
      fi
    done
  done
}

@test "a group ID is read as people save it, and the variable comes first" {
  name_group
  printf '\357\273\277# Production\r\n "%s" \r\n' "${group^^}" >"$CLIENT/conf/group"
  for CLIENT_SHELL in "${SHELLS[@]}"; do LC_ALL=C.UTF-8 get; done
  CLIENT_SHELL="sh"
  DEXLOCK_GROUP=abc run -78 get y
  [[ $output == *'DEXLOCK_GROUP names group abc'* ]]
  DEXLOCK_GROUP='' run -78 get y
  mv "$CLIENT"/conf/{group,Group.txt}
  run -78 get y
  [[ $output == *'rename it to group'* ]]
  for text in '' "$group $group" "group=$group"; do
    echo "$text" >"$CLIENT/conf/group"
    run -78 get y
    [[ $output == *'conf/group must contain one group ID'* ]]
  done
  DEXLOCK_GROUP=" $group"$'\r' get y
}

@test "a directory needs a single gateway, and a hold survives the loss of that gateway's state" {
  one_store
  tee "$GATEWAYS"/s{1,2}/conf/lock_servers "$CLIENT/conf/lock_servers" <conf/lock_servers
  run -78 get
  [[ $output == *"list only one gateway"* ]]
  echo s1 >"$CLIENT/conf/gateways"
  check_transfer rm -r "$GATEWAYS/s1/state"
}

@test "a hold survives a membership change" {
  token=$(get)
  old=$(<conf/lock_servers)
  tcp_server second
  dex-lock reconfigure --yes --from "$old"
  [ "$(get)" -ge "$token" ]
  cp conf/lock_servers "$GATEWAYS/s2/conf"
  kill "${PID[first]}"
  check_transfer touch "$GATEWAYS/s1/down"
}

@test "a script and its subshells are one owner, and show names it" {
  write_script uname <<<'echo router'
  write_script backup <<'END'
set -e
token=$(get-lock --print-token x 600 0 60; :)
(get-lock --print-token x 600 0 60; :) | grep -qx "$token"
echo $$
END
  pid=$(env "${CLIENT_ENV[@]}" DEXLOCK_OWNER= PATH="$SHELL_CLIENT:$PATH" backup)
  run -0 dex-lock show x
  [[ $output == *"$(id -un)@router"*"$pid"*backup* ]]
  run -1 env "${CLIENT_ENV[@]}" DEXLOCK_OWNER= PATH="$SHELL_CLIENT:$PATH" backup
}

@test "a hold survives a new host name, on a host without id" {
  mkdir copy
  sed "s|:-/tmp}|:-$PLACE}|" "$SHELL_CLIENT/get-lock" >copy/get-lock
  SHELL_CLIENT=$PLACE/copy
  CLIENT_ENV+=(DEXLOCK_STATE=)
  write_script id <<<'exit 127'
  token=$(get)
  write_script uname <<<'echo renamed'
  [ "$(get)" -eq "$token" ]
  [ "$(echo dex-lock-sh*)" = "dex-lock-sh.$EUID" ]
}

@test "another configuration, or an owner that differs only in case, leaves a hold alone" {
  token=$(get)
  DEXLOCK_SERVERS=other run -78 get
  DEXLOCK_SERVERS=other run -78 client init-lock x
  # This imitates a file system that ignores case.
  directory=$(echo "$CLIENT"/saved-state/*/*.script)
  ln -s "$directory" "${directory%script}Script"
  run -78 client get-lock --owner Script x
  [[ $output == *capitalization* ]]
  [ "$(get)" -eq "$token" ]
}

@test "invalid arguments reach no gateway" {
  for name in '' 'a b' '$(touch made)' 'a;b' '*' $'a\ncall release'; do
    run -64 get "$name"
  done
  for timeout in 4 -1 1+9 2d 99999999999 '' 6M '1h 30' 30m1h '1d 1s' 1w; do
    run -64 client get-lock x "$timeout"
  done
  [ ! -e "$GATEWAYS/arguments" ]
}

@test "durations may have words, capitals and several units, and are rounded to the safe side" {
  client get-lock x '1H 30 minutes 2.5 s' 1500ms 1min
  run -0 show-lock x
  [[ $output == *'timeout 5402000 ms + 2000 ms'* ]]
}

@test "the caller's shell options do not change the result" {
  CLIENT_ENV+=(SHELLOPTS=errexit:noclobber:allexport:pipefail:keyword BASHOPTS=failglob:nullglob)
  CLIENT_SHELL=bash check_transfer touch "$GATEWAYS/s1/down"
}

@test "configuration that the full client refuses is refused" {
  local text
  for text in 'IdentityFile /k' 'ssh -i /k' '–i /k' '"-i /k"' -i -qN; do
    echo "$text" >"$CLIENT/conf/sshopt"
    run -78 get
    [[ $output == *"$CLIENT/conf/sshopt"* ]]
  done
  echo '-K 30 -W 65536' >"$CLIENT/conf/sshopt"
  printf '#!/bin/sh\necho "Dropbear v2022.83: $*" >&2\nexit 1\n' >dropbear
  chmod +x dropbear
  (CLIENT_ENV+=("DEXLOCK_SSH=$PWD/dropbear") && run -1 get && [[ $output == *'-K 30 -W 65536'* ]])
  rm "$CLIENT/conf/sshopt"
  echo 2001:db8::1 >"$CLIENT/conf/gateways"
  run -78 get
  [[ $output == *'in brackets'* ]]
  mv "$CLIENT/conf/gateways" "$CLIENT/conf/Gateway.txt"
  run -78 get
  [[ $output == *'Gateway.txt is ignored because of its name; rename it to gateways'* ]]
}

@test "a list that differs from the gateway's is reported once" {
  get
  echo tcp://127.0.0.1:1 >"$CLIENT/conf/lock_servers"
  sed -i 's| tcp://.*| tcp://127.0.0.1:1|' "$CLIENT"/saved-state/*/groups
  run -0 get
  [[ $output == *'will be refused after its next reboot'* ]]
  run -0 get
  [ "${#lines[@]}" -eq 1 ]
}
