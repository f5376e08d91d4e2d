# How each command ends when it cannot do what it was asked to do.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/served.bash
load ../lib/json.bash

# A cell has the exit status, and J if stdout must be a JSON object. Otherwise --json must print nothing. A command that
# fails must say why, unless the cell has a q. A dash means that the situation does not apply.
#
#   down     No server is running.
#   denied   The server's permissions do not cover the lock.
#   login    The server rejects the client's certificate.
#   unused   The name has never been used.
#   full     Stdout is on a full disk.
#   held     Another owner holds the lock.
TABLE='
down denied login unused full held command
124  125    125   0      0    124  run --try NAME -- true
1    0      77    0      0    0    init-lock --owner me NAME
1    77     77    0      74   1q   get-lock --owner me --print-token NAME 600
0    0      0     0      0    0    release-lock --owner me NAME
1    77     77    -      0    -    release-lock --owner me to-release
1J   1J     1J    0J     74   0J   show --json NAME
0    0      0     0      74   0    show-lock NAME
1J   1J     1J    0J     74   0J   list --json NAME
1J   1J     1J    0J     74   0J   history --json NAME
1J   0J     1J    -      74   -    status --json
1J   0J     1J    -      74   -    doctor --json --clock-time 0
3J   3J     3J    3J     3    -    check --json NAME
0    0      0     -      74   -    metrics
75   77     77    0J     74   0J   once --json NAME
75   77     77    1J     74   1J   once --json NAME key
75   77     77    0      0    -    once NAME key --reset
75   77     77    0      0    -    once NAME --schedule @daily
75   77     77    1J     74   1J   value --json NAME
75   77     77    0      0    -    ask NAME
75   77     77    0J     74   124  reserve --json --try --as key NAME
75   77     77    0      0    0    unreserve --as key NAME
1J   77     77    1J     74   1J   break --json --token 7 NAME
1J   1J     1J    1J     74   1J   handover --json --owner me NAME
1J   77     77    -      74   -    handover --json --owner me to-hand-over
1J   77     77    0J     74   0J   freeze --json NAME
1J   77     77    0J     74   0J   unfreeze --json NAME
1    0J     1     -      74   -    reconfigure --json --yes
1J   77     77    0J     74   -    migrate --json --to target NAME
1    78     1     0      74   0    prune --dry-run NAME
1    1      1     0J     74   -    failover status --json
1    77     77    1      -    -    failover start NAME
1    77     77    1      -    -    failover stop NAME
1    1      1     1      -    -    failover forget NAME
0    0      0     -      74   -    manual --completion bash
'

setup() {
  place_setup
  authority ca
  certificate server ca IP:127.0.0.1
  certificate web1 ca
  echo 'web1 *' >permissions
  local address
  address=tls://127.0.0.1:$(free_port)
  serve a --listen "$address" --tls-certificate server.pem --tls-key server.key --tls-authority ca.pem \
    --permissions permissions
  configured "$address"
  shown web1
  eventually init-lock
  get-lock --owner me to-release 600 0 20
  get-lock --owner me to-hand-over 600 0 20
  mkdir target
  echo "dir:$PLACE/target-store" >target/lock_servers
}

teardown() {
  place_teardown
}

# check_cell SITUATION CELL NAME ARGUMENT...: prints what is wrong.
check_cell() {
  local situation=$1 cell=$2 name=$3 out=$3.stdout status=0 wrong=
  shift 3
  [ "$situation" != full ] || out=/dev/full
  [ "$situation" != held ] || on_host other get-lock --owner other "$name" 600 0 20
  within "$PATIENCE" dex-lock "${@/#NAME/$name}" >"$out" 2>"$name.stderr" </dev/null || status=$?
  [ "$status" = "${cell%[Jq]}" ] || wrong+=" exited with $status;"
  if [[ $cell == *J ]]; then
    grep -qx '{"format":1,.*}' "$out" || wrong+=' printed no JSON;'
  elif [[ $* == *--json* && -s $out ]]; then
    wrong+=' printed to stdout;'
  fi
  [[ $status == 0 || $cell == *q || -s $out || -s $name.stderr ]] || wrong+=' gave no reason;'
  [ -z "$wrong" ] || echo "$*: expected $cell, but$wrong $(<"$name.stderr")"
}

# Each row has its own lock. Without servers, the rows mainly wait, so they run concurrently.
check_column() {
  local column=0 number=0 row pids=()
  while read -ra row; do
    if [ "${row[6]-}" = command ]; then
      until [ "${row[column]}" = "$1" ]; do column=$((column + 1)); done
    elif [ "${row[column]:--}" != - ]; then
      number=$((number + 1))
      check_cell "$1" "${row[column]}" "job$number" "${row[@]:6}" >>wrong &
      if [ "$1" = down ]; then pids+=($!); else wait $!; fi
    fi
  done <<<"$TABLE"
  for number in "${pids[@]}"; do wait "$number"; done
  cat wrong
  [ ! -s wrong ]
}

state_is_unknown() {
  run -1 --separate-stderr dex-lock show --json job
  [ "$(json '[d["lock"][key] for key in ("held", "holders", "last_token")]' <<<"$output")" = '[null, null, null]' ]
  # shellcheck disable=SC2154
  [[ $stderr == *'the state of job is unknown'*"$1"* ]]
  run -0 show-lock job
  [ "${lines[0]}" = 'lock job' ]
}

@test "no server is running" {
  kill "${PID[a]}"
  status_of a
  check_column down
  state_is_unknown 'Connection refused'
  run -1 dex-lock doctor --clock-time 0
  [[ $output == *'Connection refused; check that the server is running'* ]]
}

@test "access to the lock is denied" {
  echo 'web1 other/' >permissions
  kill -HUP "${PID[a]}"
  eventually grep -q reloaded a.err
  check_column denied
  state_is_unknown web1
}

@test "the login is refused" {
  authority stranger
  certificate web2 stranger
  shown web2
  check_column login
  state_is_unknown certificate
  for command in status list 'history job' 'doctor --clock-time 0'; do
    # shellcheck disable=SC2086
    run -1 dex-lock $command
    [[ $output == *"correct this client's login"* && $output != *reachable* ]]
  done
  for command in 'failover status' 'unreserve --as key --all' 'value job'; do
    # shellcheck disable=SC2086
    run ! dex-lock $command
    [[ $output == *certificate* && $output != *reachable* ]]
  done
}

# bats test_tags=long
@test "release-lock reports a refused login, even if a later attempt gets no answer" {
  get-lock --owner me short 30 0 5
  authority stranger
  certificate web2 stranger
  shown web2
  beside release release-lock --owner me short
  eventually grep -qi 'authority' a.err
  sleep 0.5 # The server may log the refusal before it sends it.
  kill -STOP "${PID[a]}"
  local status
  status=$(status_of release)
  kill -CONT "${PID[a]}"
  [ "$status" -eq 77 ]
}

@test "the name has never been used" {
  check_column unused
}

@test "stdout is full" {
  check_column full
}

@test "another owner holds the lock" {
  check_column held
}
