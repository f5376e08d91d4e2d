# Times name their zone, and the columns of tables stay where scripts expect them.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
  one_store
  export TZ=IST-5:30
  dex-lock run --once v1 job -- true
}

teardown() {
  place_teardown
}

@test "a time in a sentence is followed by its zone" {
  local words
  for words in list 'show job' 'run --verbose --once v1 job true' 'reserve job --as me --for 1w'; do
    # shellcheck disable=SC2086
    run -0 dex-lock $words
    [[ $output == *:??:??' IST'* ]]
  done
}

@test "a table names the zone after its last heading" {
  run -0 --separate-stderr dex-lock history job
  [[ ${lines[0]} == *' OUTCOME  (times in IST)' ]]
  [ "$(awk '{ print $6 }' <<<"${lines[1]}")" = released ]
  run -0 dex-lock once job
  [[ ${lines[0]} == *' WHO  (times in IST)' ]]
  [[ $(awk '{ print $5 }' <<<"${lines[1]}") == *@* ]]
}
