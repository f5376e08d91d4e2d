# The parallel jobs of one script are rivals. Most tests run against both clients and the direct mode, under two shells, or
# eight in the long run.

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

# Runs standard input as a script that must succeed. In it, `await NAME` waits for `reach NAME`.
passes() {
  {
    echo 'reach() { : >"$L.$1"; }; await() { until [ -e "$L.$1" ]; do sleep 0.05; done; }'
    cat
  } | script jobs
  run -0 --separate-stderr within "$PATIENCE" ./jobs
}

# The remaining rules do not depend on the shell or on the store.
compiled() {
  SH=$(command -v bash) L=job "$1"
}

siblings() {
  passes <<'END'
{ get && token=$(get --print-token); reach held; await tried; [ "$(get --print-token)" = "$token" ] && release-lock "$L"; } &
first=$!
await held
{ get; [ $? = 1 ] && release-lock "$L" && init-lock "$L" 2>/dev/null && ! get; } &
wait $! || status=11
# Some shells run this release in place of the subshell, where it looks like the script's own and prints a warning.
(get && reach twice; release-lock "$L" 2>/dev/null) &
wait $!
get && status=12
reach tried
wait $first || status=13
exit ${status:-0}
END
  [ ! -e "$L.twice" ]
  [ -z "$stderr" ]
  is_free
}

@test "other jobs and the script neither get nor release a job's hold" {
  everywhere siblings
}

older_job() {
  passes <<'END'
(await held; get && reach twice; release-lock "$L") &
token=$(get --print-token)
reach held
wait
[ "$(get --print-token)" = "$token" ] && release-lock "$L" || exit 11
(await again; get && reach twice; release-lock "$L") &
get
reach again
wait
END
  [ ! -e "$L.twice" ]
  run ! is_free
}

@test "a job that is already running does not share what the script acquires" {
  everywhere older_job
}

background_renewal() {
  passes <<'END'
renews() {
  { [ "$(get --print-token)" = "$token" ] || reach failed; reach "$1"; await "$1.over"; get || reach failed; } &
  await "$1"
  [ "$2" = alone ] || get || reach failed
  reach "$1.over"
  wait
  release-lock "$L"
}
token=$(get-lock --print-token "$L" 600 0 60) && renews direct together
token=$(get --print-token; exit $?) && renews function alone
{ token=$(get-lock --print-token "$L" 600 0 60) && renews job together; } &
wait
END
  [ -e "$L.job" ]
  [ ! -e "$L.failed" ]
  [ -z "$stderr" ]
  is_free
}

@test "a script or a job renews its lock in the background" {
  everywhere background_renewal
}

pipelines() {
  passes <<'END'
{ get && echo in; } | cat >/dev/null
printf '1\n2\n' | while read -r _; do get || reach failed; done
release-lock "$L"
get || exit 11
printf '1\n2\n' | while read -r _; do get || reach failed; done
release-lock "$L"
{ get || reach failed; reach held; await tried; release-lock "$L"; reach released; } |
  { await held; get && reach failed; reach tried; await released; }
END
  [ ! -e "$L.failed" ]
  [ -z "$stderr" ]
  is_free
}

@test "a hold passes through pipelines, whose parts are rivals" {
  everywhere pipelines
}

successor() {
  passes <<'END'
jobs_of() {
  { get || reach failed; : ; } &
  wait
  { get || reach failed; reach "$1.held"; await "$1.tried"; release-lock "$L"; } &
  await "$1.held"
  { get && reach failed; reach "$1.tried"; } &
  wait
}
jobs_of script
jobs_of subshell &
wait
END
  [ ! -e "$L.failed" ]
  is_free
}

@test "only one job takes the place of a job that has exited" {
  everywhere successor
}

crowd() {
  passes <<'END'
work() {
  until get; do
    [ $? = 1 ] || { reach failed; return; }
    sleep 0.2
  done
  mkdir "$L.inside" && get && rmdir "$L.inside" && echo "$1" >>"$L.done" || reach failed
  release-lock "$L" || reach failed
}
for job in 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20; do work $job & done
work script
wait
END
  [ ! -e "$L.failed" ]
  [ "$(sort -u "$L.done" | wc -l)" -eq 21 ]
  is_free
}

@test "twenty jobs that start together and their script take turns" {
  everywhere crowd dash
}

expired_hold() {
  local began=$EPOCHSECONDS
  passes <<'END'
{ get-lock "$L" 6 2 || reach failed; reach held; await released; get && reach failed; get || reach failed; release-lock "$L"; } &
await held
{ until get 2>>"$L.said"; do sleep 0.2; done; date +%s >"$L.taken"; release-lock "$L"; reach released; } &
wait
END
  [ ! -e "$L.failed" ]
  [ ! -s "$L.said" ]
  [ $(($(<"$L.taken") - began)) -ge 8 ]
  [[ $stderr == *"lost: "* ]]
}

@test "a job gets an expired hold after its stop timeout, and the loss is reported to the job that had it" {
  everywhere expired_hold dash
}

release_by_script() {
  passes <<'END'
{ get; reach held; await tried; } &
await held
release-lock "$L"
get --verbose
reach tried
wait
release-lock "$L"
END
  [[ $stderr == *"nothing released: "*"another job of this script (process "*DEXLOCK_OWNER*"held by another job"* ]]
  is_free
}

@test "a script is warned if it releases the hold of a job that is still running" {
  everywhere release_by_script dash
}

named_jobs() {
  passes <<'END'
export DEXLOCK_OWNER=together
{ get; reach held; await tried; } &
await held
{ get; status=$?; reach tried; exit $status; } &
wait $!
END
}

@test "jobs with one owner name share a hold" {
  everywhere named_jobs dash
}

other_commands() {
  passes <<'END'
{ get; reach held; await tried; dex-lock value "$L" --set mine && show-lock "$L" >holder.txt && release-lock "$L"; } &
await held
dex-lock value "$L" --set other && reach failed
dex-lock handover "$L" && reach failed
show-lock "$L" >rival.txt
reach tried
wait $!
END
  [ ! -e "$L.failed" ]
  [[ $output$stderr == *"held by another job"* ]]
  grep -q 'held with token' holder.txt
  run ! grep 'held with token' rival.txt
}

@test "only the job that has the hold stores a value or hands the lock over" {
  compiled other_commands
}

monitor_jobs() {
  mkdir -p dex-lock/temp
  ln -s "$DEXLOCK_BIN"/../libexec/dex-lock/compat/dex-* "$PLACE/conf" dex-lock/
  passes <<'END'
PATH=$PWD/dex-lock:$PATH
{ until dex-lock "$L" 600 0 60; do :; done; reach held; await tried; dex-lock "$L" 600 0 60; } &
await held
before=$(cat dex-lock/temp/*_htsp)
dex-lock "$L" 600 0 60 && reach failed
dex-release "$L" && [ "$(cat dex-lock/temp/*_htsp)" = "$before" ] || reach failed
reach tried
wait $!
END
  [ ! -e "$L.failed" ]
  run ! is_free
}

@test "the commands for back-to-work keep jobs apart too" {
  compiled monitor_jobs
}

earlier_hold() {
  passes <<'END'
get && rm "$DEXLOCK_STATE/state/owners/$L"/*.jobs || exit 11
{ get; reach renewed; await tried; } &
await renewed
get || reach failed
reach tried
wait
END
  [ ! -e "$L.failed" ]
}

@test "a hold that version 0.8.0 has saved belongs to the whole script" {
  compiled earlier_hold
}

leftovers() {
  passes <<<'get; exit $?'
  compgen -G "$DEXLOCK_STATE/state/owners/$L/*.jobs"
  run -1 get-lock --owner next.jobs "$L"
  run -1 get-lock --owner other "$L"
  [ "$(find "$DEXLOCK_STATE/state/owners/$L" -name '*.jobs' | sed 's/.*-//')" = next.jobs ]
}

@test "the record of a script's jobs is removed after the script has exited" {
  compiled leftovers
}
