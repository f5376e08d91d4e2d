# Locks held together with others: shared, and as permits.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
  one_store
}

teardown() {
  place_teardown
}

@test "a refused writer is told about the readers, and a writer that holds the lock is alone" {
  get-lock --owner r1 --shared job 30
  get-lock --owner r2 --shared job 30
  run -1 --separate-stderr get-lock --verbose --owner w job 30
  [[ $stderr == *"and 1 more: shared"* ]]
  get-lock --owner w other 30
  run -1 get-lock --owner r1 --shared other 30
  run -0 show-lock --owner w other
  [[ $output == *", alone, "* ]]
}

@test "run counts its permits, and show-lock and refusals print them" {
  get-lock --owner a --permits 2 --of 4 job 30
  run -0 show-lock --owner a job
  [[ $output == *"with 2 of 4 permits"* ]]
  beside holder dex-lock run --permits 2 --of 4 job -- sh -c 'echo in; exec sleep 3600'
  eventually grep -qx in holder.out
  run -124 --separate-stderr within 60 dex-lock run --try --of 4 job -- true
  [[ $stderr == *"4 of 4 permits are taken"* ]]
  kill -TERM "${PID[holder]}"
  eventually dex-lock run --try --of 4 job -- true
}

@test "calls that count the permits otherwise, or not at all, are told what the holder's option is" {
  get-lock --owner a --of 4 job 30
  run -1 --separate-stderr get-lock --verbose --owner b --of 3 job 30
  [[ $stderr == *"1 of 4 permits are taken; this call uses --of 3 but the holder uses --of 4, so the lock cannot be acquired until "* ]]
  [[ $stderr == *"; use the same option in every call"* ]]
  run -124 --separate-stderr within 60 dex-lock run --try --shared job -- true
  [[ $stderr == *"this call uses --shared but the holder uses --of 4"*"use the same option"* ]]
  run -1 --separate-stderr get-lock --verbose --owner b job 30
  [[ $stderr == *"this call uses an exclusive lock but the holder uses --of 4"* ]]
  run -1 --separate-stderr get-lock --verbose --owner b --permits 4 --of 4 job 30
  [[ $stderr != *"this call"* ]]
}

@test "who holds it in another way than it asks for is told so, and keeps it" {
  get-lock --owner a --shared job 30
  run -64 --separate-stderr get-lock --owner a job 30
  [[ $stderr == *"holds the lock in shared mode; release it before you acquire it in exclusive mode"* ]]
  run -64 get-lock --owner a --of 3 job 30
  get-lock --owner a --shared job 30
  release-lock --owner a job
  get-lock --owner a job 30
  run -64 --separate-stderr get-lock --owner a --shared job 30
  [[ $stderr == *"holds the lock in exclusive mode; release it before you acquire it in shared mode"* ]]
}

@test "a dead reader costs its lease, and only its own permit is taken over" {
  beside one dex-lock run --timeout 8 --of 2 job -- sh -c 'echo in; exec sleep 3600'
  eventually grep -qx in "$PLACE/one.out"
  get-lock --owner b --of 2 job 600
  kill -KILL -- "-${PID[one]}"
  within 60 dex-lock run --wait 50 --of 2 job -- touch ran
  [ -e ran ]
  run -0 get-lock --owner b --of 2 --print-token job 600
  [ "$output" = 2 ]
}

@test "what makes no sense is refused with 64" {
  for words in "--permits 2" "--permits 3 --of 2" "--of 0" "--permits 0 --of 2" "--shared --of 2" \
    "--permits x --of 2" "--of 9999999999"; do
    # shellcheck disable=SC2086
    run -64 --separate-stderr get-lock $words job 30
    [ "${#stderr_lines[@]}" -eq 1 ]
    # shellcheck disable=SC2086
    run -64 --separate-stderr dex-lock run $words job -- touch ran
  done
  [ ! -e ran ]
}

@test "a shared lock keeps only the outcome of the holder that releases it last" {
  beside slow dex-lock run --shared x -- sh -c 'touch began; until [ -e end ]; do sleep 0.05; done'
  eventually test -e began
  run -3 dex-lock run --shared x -- sh -c 'exit 3'
  touch end
  [ "$(status_of slow)" -eq 0 ]
  dex-lock show x | grep 'last run: token 1 succeeded'
}
