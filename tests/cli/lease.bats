# A lease ends by its holder's clock before anybody else may have the lock, and never much later.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/json.bash

setup() {
  place_setup
}

teardown() {
  place_teardown
}

is_past() {
  (($(now_ms) > $1))
}

@test "the night after a host died in a nightly job, another host runs it at its first try" {
  local began servers
  for servers in one_store three_sockets; do
    "$servers"
    on_host "dead_$servers" get-lock job 1
    began=$(now_ms)
    eventually is_past $((began + 1500))
    run -0 --separate-stderr on_host "$servers" within "$PATIENCE" dex-lock run --try job -- echo made
    [ "$output" = made ]
  done
}

has_renewed() {
  [ "$(dex-lock list --json job | json 'd["locks"][0]["holders"][0]["heartbeat"] is not None')" = true ]
}

# bats test_tags=long
@test "the night after a host died that had renewed its lock, another host runs the job at its first try" {
  local began servers
  for servers in one_store three_sockets; do
    "$servers"
    beside "at_$servers" env DEXLOCK_STATE="$PLACE/dead" dex-lock run --timeout 2 --stop-timeout 0 job -- sleep 1d
    eventually has_renewed
    kill -KILL "-${PID[at_$servers]}"
    began=$(now_ms)
    eventually is_past $((began + 2500))
    run -0 --separate-stderr on_host "$servers" within "$PATIENCE" dex-lock run --try job -- echo made
    [ "$output" = made ]
  done
}

@test "a job that tries once waits for no live holder that works in the store of the lock server itself" {
  local began
  serve a --listen "unix:$PLACE/a.sock"
  configured "dir:$PLACE/store-a"
  beside holder env DEXLOCK_STATE="$PLACE/live" dex-lock run --timeout 8 --stop-timeout 0 job -- \
    sh -c 'echo works; exec sleep 1d'
  eventually grep -q works holder.out
  began=$(now_ms)
  eventually is_past $((began + 9000))
  configured "unix:$PLACE/a.sock"
  run -124 on_host other within "$PATIENCE" dex-lock run --try job -- echo made
}

@test "scripts that run the loop of the documentation exclude each other, tokens grow" {
  # LOOP JOURNAL NAME TIMEOUT TIMEOUT2 STEP: three times the lock, four calls each time.
  write_script loop <<'END'
journal=$1; shift
init-lock "$1" "$2" "$3" || exit
for round in 1 2 3; do
  until token=$(get-lock --print-token "$@"); do sleep "$4"; done
  echo "start $token" >>"$journal"
  calls=0
  while get-lock "$@"; do
    echo "at $token" >>"$journal"
    calls=$((calls + 1))
    [ $calls -lt 3 ] || break
    sleep "$4"
  done
  [ $calls -eq 3 ] || { echo "lost $token"; exit 1; }
  echo "stop $token" >>"$journal"
  release-lock "$1"
done
END
  beside one loop journal x 30 0 0.05
  beside two loop journal x 30 0 0.05
  [ "$(status_of one)" -eq 0 ]
  [ "$(status_of two)" -eq 0 ]
  judge journal
  [ "$(grep -c start journal)" -eq 6 ]
}

@test "the judge of journals sees what is wrong" {
  printf '%s\n' 'start 1' 'at 1' 'stop 1' 'start 3' 'gone 3' 'start 4' >good
  judge good
  printf '%s\n' 'start 1' 'start 2' >overlap
  run ! judge overlap
  printf '%s\n' 'start 2' 'stop 2' 'start 2' >repeated
  run ! judge repeated
  printf '%s\n' 'start 1' 'gone 1' 'start 2' 'at 1' >late
  run ! judge late
  printf '%s\n' 'start 1' 'at' >torn
  run ! judge torn
  : >empty
  run ! judge empty
}
