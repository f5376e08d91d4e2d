# Reservations on native servers. Each `on_host` name is a host with no saved state from the others.
# shellcheck disable=SC2154  # `run --separate-stderr` sets stderr.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/json.bash

setup() {
  place_setup
  three_sockets
}

teardown() {
  place_teardown
}

@test "a reservation outlives its process, admits only its key, and is ended from any host" {
  run --separate-stderr -0 on_host a dex-lock reserve staging --as ci-7 --for 2h --note 'release 4.2'
  [ -z "$output" ]
  run -124 dex-lock run --try staging -- touch ran
  [[ $output == *"reserved as ci-7 by "*@*" until 2"*": release 4.2" ]]
  run -124 dex-lock run --as ci-8 --try --shared staging -- touch ran
  run -1 get-lock --owner me --verbose staging
  [[ $output == *"reserved as ci-7"* ]]
  DEXLOCK_AS=ci-7 on_host c dex-lock run staging -- true
  DEXLOCK_AS=ci-7 get-lock --owner me staging
  release-lock --owner me staging

  run -0 on_host d dex-lock unreserve staging --as ci-8
  [[ $output == *"staging is reserved as ci-7 by "*"nothing was changed" ]]
  run -124 dex-lock run --try staging -- touch ran
  DEXLOCK_AS=ci-7 on_host d dex-lock unreserve staging
  dex-lock run --as ci-7 --try staging -- true
  dex-lock run --try staging -- true
  [ ! -e ran ]
  dex-lock unreserve never-used --as ci-7
}

@test "an overdue renewed reservation stays until it has been watched, which get-lock does across calls" {
  run -64 dex-lock reserve staging --as ci --renewed
  run -64 dex-lock reserve staging --as ci --renewed --for 2d
  until=$(on_host a dex-lock reserve staging --as ci --renewed --for 2s --json | grep -o '"until_ms":[0-9]*')
  eventually sh -c "[ \$(date +%s%3N) -gt ${until#*:} ]"
  on_host b dex-lock prune --idle 1s --yes
  on_host b dex-lock show --json staging | grep -qF "$until"
  run -1 on_host c get-lock --owner me staging
  [[ $output == *'takes over after 2 s without a renewal'* ]]
  eventually on_host c get-lock --owner me staging
}

@test "reserve waits in the queue, and the key's owner goes ahead of the remaining waiters" {
  get-lock --owner me staging 600
  beside first dex-lock run --verbose staging -- sh -c 'echo first >>order'
  eventually grep -q waiting first.err
  eventually has_waiters 1
  beside reserver dex-lock reserve --verbose staging --as ci
  eventually has_waiters 2
  beside last dex-lock run staging -- sh -c 'echo last >>order'
  eventually has_waiters 3
  release-lock --owner me staging
  [ "$(status_of reserver)" -eq 0 ]
  eventually grep -q 'waiting: .*reserved as ci' last.err
  dex-lock run --as ci staging -- sh -c 'echo owner >>order'
  run -0 dex-lock unreserve staging --force
  [[ $output == *"staging is no longer reserved as ci by "* ]]
  [ "$(status_of last)" -eq 0 ]
  [ "$(xargs <order)" = "first owner last" ]
}

has_waiters() {
  [ "$(dex-lock show staging --json | json 'len(d["lock"]["waiters"])')" -eq "$1" ]
}

@test "unreserve mentions the waiting reserves of its own key only" {
  dex-lock reserve staging --as first
  dex-lock reserve spare --as first
  beside single dex-lock reserve staging --as ci
  beside pool dex-lock reserve --any staging spare --as matrix
  eventually has_waiters 2
  run -0 on_host other dex-lock unreserve staging --as ci
  [[ $output == *"still waiting to reserve staging as ci: "*" pid "* && $output != *--any* ]]
  run -0 dex-lock unreserve --all --as matrix
  [[ $output == *"still waiting to reserve staging as matrix: "* ]]
  run -0 dex-lock unreserve staging --as third
  [[ $output != *waiting* ]]
}

@test "unreserve --all ends the reservations of one key, and needs only a majority" {
  run -0 dex-lock unreserve --all --as ci
  [ "$output" = "dex-lock: no lock was reserved as ci" ]
  dex-lock reserve staging --as ci
  dex-lock reserve slots --of 2 --as ci
  dex-lock reserve slots --of 2 --as ci-2
  run -64 dex-lock unreserve --as ci
  run -64 dex-lock unreserve --all
  run -64 dex-lock unreserve --all --force
  run -64 dex-lock unreserve --all staging --as ci
  kill "${PID[a]}" && status_of a
  run -0 on_host other dex-lock unreserve --all --as ci
  [[ $output == *"slots is no longer reserved as ci"*"staging is no longer reserved as ci" ]]
  [ "$(dex-lock list --json | json '[r["key"] for lock in d["locks"] for r in lock["reservations"]]')" = '["ci-2"]' ]
  kill "${PID[b]}" && status_of b
  run -75 dex-lock unreserve --all --as ci-2
  [[ $output == *"a reservation may remain"* ]]
}

until_ms() {
  dex-lock reserve staging --as ci --json "$@" | json 'd["reservation"]["until_ms"]'
}

@test "reserving again extends a reservation, even under its own job, and never shortens it" {
  first=$(until_ms --for 1h)
  beside job dex-lock run --as ci staging -- sh -c 'echo ready; sleep 600'
  eventually grep -q ready job.out
  second=$(until_ms --try --for 90d)
  ((second - first > 89 * 86400 * 1000))
  [ "$(until_ms --for 1m)" -eq "$second" ]
  [ "$(until_ms)" = null ]
}

@test "a waiter gets the lock when the reservation expires" {
  end=$(until_ms --for 1)
  started=$(dex-lock run staging -- date +%s%3N)
  ((started >= end))
}

@test "--of N lets N keys reserve a slot, and a key's job uses its own slot" {
  dex-lock reserve reboot --of 2 --as web1
  dex-lock reserve reboot --of 2 --as web2
  dex-lock reserve reboot --of 2 --as web2 --try
  run -124 dex-lock run --try --of 2 reboot -- true
  [[ $output == *"reserved as web1 (1 of 2 permits)"*"reserved as web2"* ]]
  run -124 dex-lock reserve --try reboot --of 3 --as web3
  [[ $output == *"this call uses --of 3 but the reservation uses --of 2" ]]
  dex-lock run --try --of 2 --as web1 reboot -- true
  beside third dex-lock reserve --verbose reboot --of 2 --as web3
  eventually grep -q waiting third.err
  on_host rebooted dex-lock unreserve reboot --as web1
  [ "$(status_of third)" -eq 0 ]
  run -124 dex-lock reserve --try reboot --of 2 --as web1
}

@test "--any prints the name of a free lock, and the same name again for the same key" {
  local key
  for key in x y z; do
    beside "$key" dex-lock reserve --any env1 env2 env3 --as "$key"
  done
  for key in x y z; do
    [ "$(status_of "$key")" -eq 0 ]
  done
  [ "$(sort ./[xyz].out | xargs)" = "env1 env2 env3" ]
  run -124 dex-lock reserve --try --any env1 env2 env3 --as d
  dex-lock unreserve env1 env2 env3 --as y
  [ "$(dex-lock reserve -q --any env1 env2 env3 --as x)" = "$(<x.out)" ]
  [ "$(dex-lock reserve -q --any env1 env2 env3 --as d)" = "$(<y.out)" ]
}

@test "simultaneous calls with one key all succeed, and a call with other permits is refused" {
  local job
  for job in 1 2 3 4; do
    on_host "$job" beside "job$job" dex-lock reserve --try staging --as matrix
  done
  for job in 1 2 3 4; do
    [ "$(status_of "job$job")" -eq 0 ]
  done
  run -64 dex-lock reserve --shared staging --as matrix
  [[ $output == *"pass the same --shared"* ]]
  run -124 dex-lock run --try --shared staging -- true
}

@test "a key keeps to the one lock of a pool that it has reserved" {
  dex-lock reserve env1 --as one
  dex-lock reserve env2 --as two
  beside first dex-lock reserve --verbose --any env1 env2 --as ci
  beside second dex-lock reserve --verbose --any env1 env2 --as ci
  eventually grep -q 'as two' first.err
  eventually grep -q 'as two' second.err
  dex-lock unreserve env2 --as two
  [ "$(status_of first) $(status_of second)" = "0 0" ]
  [ "$(cat first.out second.out | xargs)" = "env2 env2" ]
  for _ in 1 2 3; do
    [ "$(dex-lock run --as ci --any env{2..9} -- printenv DEXLOCK_NAME)" = env2 ]
  done
}

@test "a note keeps its letters in messages, and control characters stay out" {
  dex-lock reserve staging --as ci --note $'f\xc3\xbcr \xc2\x9b2J'
  run -124 env LC_ALL=C.UTF-8 dex-lock run --try staging -- true
  [[ $output == *$': f\xc3\xbcr ?2J' ]]
  run -64 dex-lock unreserve staging --as $'\xef\xbb\xbfci'
  [[ $output == *"byte order mark"* ]]
}

@test "run --also does not hold a lock that the key's owner needs while it waits for a reservation" {
  dex-lock reserve web --as ci
  beside outsider dex-lock run --verbose db --also web -- printenv DEXLOCK_TOKENS
  eventually grep -q 'reserved as ci' outsider.err
  dex-lock run --wait 60 --as ci db --also web -- true
  dex-lock unreserve web --as ci
  [ "$(status_of outsider)" -eq 0 ]
  [[ $(<outsider.out) == db=*" web="* ]]
}

@test "ask and handover say that the lock is reserved" {
  dex-lock reserve staging --as ci
  run dex-lock ask staging
  [[ $output == *"reserved as ci"* ]]
  get-lock --owner me --as ci staging 600
  run -1 dex-lock handover --owner me staging
  [[ $output == *"is reserved; release it instead"* ]]
}

@test "a freeze stops the key's owner, and neither unreserve nor unfreeze ends the other" {
  dex-lock reserve staging --as ci
  dex-lock freeze staging --note disks
  run -124 dex-lock run --try --as ci staging -- true
  [[ $output == *disks* ]]
  dex-lock unfreeze staging
  run -124 dex-lock run --try staging -- true
  dex-lock freeze staging
  dex-lock unreserve staging --force
  run -124 dex-lock run --try staging -- true
  run -124 dex-lock reserve --try staging --as ci
}

@test "an outage is reported with status 75, and a waiting reserve continues afterward" {
  dex-lock reserve staging --as ci
  kill "${PID[a]}" "${PID[b]}"
  status_of a && status_of b
  run -75 dex-lock reserve --try -E 0 other --as ci
  run -75 dex-lock unreserve staging other --as ci
  [[ $output == *"a reservation may remain; repeat this command"* ]]
  [ "$(grep -c '^dex-lock: ' <<<"$output")" -eq 2 ]
  beside reserver dex-lock reserve --verbose other --as ci
  eventually grep -q waiting reserver.err
  serve a --listen "unix:$PLACE/a.sock"
  [ "$(status_of reserver)" -eq 0 ]
  run -124 dex-lock run --try staging -- true
  run -124 dex-lock run --try other -- true
}

@test "a reserve that is terminated or runs out of time leaves nothing behind" {
  dex-lock reserve staging --as first
  run -7 dex-lock reserve staging --as late --wait 0 -E 7
  beside second dex-lock reserve staging --as second
  eventually has_waiters 1
  kill "${PID[second]}"
  [ "$(status_of second)" -eq 143 ]
  dex-lock unreserve staging --as first
  dex-lock run staging -- true
}

@test "wrong arguments are refused with their cause" {
  run -64 dex-lock reserve staging
  [[ $output == *"--as KEY or set DEXLOCK_AS"* ]]
  run -64 dex-lock unreserve staging
  [[ $output == *--force* ]]
  run -64 dex-lock run --as '' staging -- true
  run -64 dex-lock reserve a b --as ci
  run -64 dex-lock reserve staging --as ci --for 0
  run -64 dex-lock reserve staging --as ci --for ''
  run -64 dex-lock reserve staging --as ci --for 3651d
  [[ $output == *"the maximum is 3650 d" ]]
  run -64 dex-lock reserve staging --as "$(printf 'k%.0s' {1..101})"
  run -64 env DEXLOCK_AS=$'ci\r' dex-lock reserve staging
  [[ $output == *"carriage return"* ]]
  run -64 dex-lock run staging -- dex-lock reserve staging --as ci
  [[ $output == *deadlock* ]]
  dex-lock run --try staging -- true
}

@test "release-lock --owner points to break and reserve for a hold from another host" {
  get-lock --owner node7 reboot 1h
  run -0 on_host other release-lock --owner node7 reboot
  [[ $output == *"another host or boot"*"dex-lock break reboot"*"dex-lock reserve"* ]]
}
