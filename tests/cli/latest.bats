# run --latest and run --quiet, on native servers.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
  three_sockets
  write_script deploy <<'END'
echo "$1" >>started
until [ -e finish ]; do sleep 0.05; done
END
}

teardown() {
  place_teardown
}

@test "--latest lets the holder finish, and then runs only the newest waiter" {
  local version
  beside v1 dex-lock run --latest --replaceable site -- deploy v1
  eventually test -s started
  for version in v2 v3 v4; do
    on_host "$version" beside "$version" dex-lock run --verbose --latest site -- deploy "$version"
    eventually grep -q 'waiting: held' "$version.err"
  done
  [ "$(status_of v2)" -eq 120 ]
  [ "$(status_of v3)" -eq 120 ]
  touch finish
  [ "$(status_of v1)" -eq 0 ]
  [ "$(status_of v4)" -eq 0 ]
  [ "$(xargs <started)" = "v1 v4" ]
}

@test "--latest --order refuses an older build, and --latest refuses options that contradict it" {
  dex-lock run --latest --order 43 site -- true
  run -120 dex-lock run --latest --order 42 site -- true
  run -64 dex-lock run --order 44 site -- true
  run -64 dex-lock run --latest --try site -- true
  run -64 dex-lock run --latest=false --order 44 site -- true
  run -64 dex-lock run --latest --shared site -- true
  run -124 dex-lock run site -- dex-lock run --latest site -- true
}

@test "--replace without the key stops the holder only after its reservation has ended" {
  dex-lock reserve site --as ci
  beside job dex-lock run --as ci --replaceable site -- deploy job
  eventually test -s started
  beside outsider dex-lock run --verbose --replace site -- true
  eventually grep -q 'waiting: .*reserved as ci' outsider.err
  runs job
  dex-lock unreserve site --as ci
  [ "$(status_of job)" -eq 120 ]
  [ "$(status_of outsider)" -eq 0 ]
}

@test "--quiet prints nothing for a lock that is held, reserved or frozen" {
  local name
  get-lock --owner me held 600
  dex-lock reserve reserved --as ci
  dex-lock freeze frozen
  for name in held reserved frozen; do
    run -0 dex-lock run --quiet --try -E 0 "$name" -- echo ran
    [ -z "$output" ]
  done
  run -119 dex-lock run -q --waiting-max 0 held -- echo ran
  [ -z "$output" ]
  run -3 dex-lock run --quiet free -- sh -c 'echo ran; exit 3'
  [ "$output" = ran ]
}

@test "a deadlock, a moved lock and an outage are reported and fail, even with --quiet or -E 0" {
  run -124 dex-lock run job -- dex-lock run --quiet -E 0 job -- true
  [[ $output == *deadlock* ]]
  run -124 dex-lock run job -- dex-lock run -E 0 job -- true
  mkdir elsewhere
  echo "dir:$PLACE/new-store" >elsewhere/lock_servers
  dex-lock migrate job --to elsewhere
  run -125 dex-lock run --quiet --try -E 0 job -- true
  [[ $output == *moved* ]]
  run -125 dex-lock run --try -E 0 job -- true
  kill "${PID[a]}" "${PID[b]}"
  status_of a && status_of b
  run -124 dex-lock run --quiet --try -E 0 other -- true
  [[ $output == *"lock servers"* ]]
  run -124 dex-lock run --quiet --wait 0.5 -E 0 other -- true
  [[ $output == *"lock servers"* ]]
  run -124 dex-lock run --try -E 0 other -- true
}
