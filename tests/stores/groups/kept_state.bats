# Reservations and outcomes survive prune, migrate and reconfigure, and history shows the outcomes.

bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash
load ../../lib/json.bash
load ../../lib/sshd.bash
load ../../lib/members.bash
load ../../lib/kept_state.bash

setup() {
  cluster_setup
  export DEXLOCK_KEEPER_IDLE=0
}

teardown() {
  sshd_teardown
  cluster_teardown
}

with_new() {
  DEXLOCK_CONF=$PLACE/new "$@"
}

plain_ssh_servers() { # COUNT
  sshd_setup "$1"
  touch ssh
  listed conf s1
}

reconfigure_to() { # NAME...
  listed new "$@"
  operator dex-lock reconfigure --yes
  export DEXLOCK_CONF=$PLACE/new
}

@test "history shows the outcomes in a directory, as its last column" {
  dex-lock run nightly -- true
  run -3 dex-lock run nightly -- sh -c 'exit 3'
  run -143 dex-lock run nightly -- sh -c 'kill $$'
  get-lock --owner me nightly 300
  release-lock --owner me nightly
  run -0 --separate-stderr dex-lock history nightly
  [[ ${lines[0]} == *" WHO "*" OUTCOME  (times in "*")" && ${lines[1]} != *exit* ]]
  [[ ${lines[3]} == *" released "*"  exit 3 on $(uname -n | cut -d. -f1)"*", started 2"*", took "*s ]]
  run -0 dex-lock history --json nightly
  [ "$(json '[hold["outcome"]["succeeded"] for hold in d["holds"][1:]]' <<<"$output")" = '[false, false, true]' ]
  [ "$(json 'all(hold["from_ms"] <= run["started_ms"] and 0 <= run["duration_ms"] < 600000
                 for hold in d["holds"] if (run := hold["outcome"]))' <<<"$output")" = true ]
}

@test "a plain SSH server shows the last run" {
  plain_ssh_servers 1
  dex-lock run nightly -- true
  run -3 dex-lock run nightly -- sh -c 'exit 3'
  [ "$(exit_statuses nightly)" = '[3]' ]
  get-lock --owner me nightly 600
  release-lock --owner me nightly
  [ "$(exit_statuses nightly)" = '[null, 3]' ]
}

@test "a directory keeps a reservation, a freeze and an outcome when native servers join it" {
  up a b
  listed conf d1
  check_kept_through reconfigure_to a b d1
}

# bats test_tags=long
@test "a group of plain SSH servers keeps a reservation, a freeze and an outcome when it grows" {
  plain_ssh_servers 3
  check_kept_through reconfigure_to s1 s2 s3
}

# bats test_tags=long
@test "64 reservations move to a plain SSH server and survive reconfigure there" {
  local host
  for host in {1..64}; do dex-lock reserve reboot --as "host-$host" --of 64; done
  sshd_setup 3
  touch ssh
  listed first s1
  dex-lock migrate --to first reboot
  listed new s1 s2 s3
  operator dex-lock reconfigure --yes --from s1
  export DEXLOCK_CONF=$PLACE/new
  run -124 dex-lock reserve --try reboot --as late --of 64
  [[ $output == *"61 more reserved"* ]]
  dex-lock unreserve reboot --as host-64
  dex-lock reserve --try reboot --as late --of 64
}

@test "migrate --all moves reservations, and a frozen lock keeps its reservation until it can move" {
  listed new d1
  reserve_after_failed_run staging
  reserve_after_failed_run frozen
  dex-lock freeze frozen --note 'new disks'
  run -1 dex-lock migrate --all --to new
  [[ $output == *"new disks"* ]]
  with_new is_reserved_for_pipeline staging
  [ "$(with_new latest_outcome staging | json 'd["exit_status"]')" -eq 3 ]
  run -124 with_new dex-lock run --try --as pipeline frozen -- true
  dex-lock unfreeze frozen
  dex-lock migrate --all --to new
  with_new is_reserved_for_pipeline frozen
}

@test "migrate does not replace a reservation on the new servers, unless it has expired" {
  listed new d1
  dex-lock run staging -- true
  dex-lock run expired -- true
  with_new dex-lock reserve expired --as other --for 1s
  with_new dex-lock reserve staging --as other --note 'load test'
  run -1 dex-lock migrate --to new staging
  [[ $output == *"on the new lock servers it is reserved"*"load test"*"unreserve --force"* ]]
  dex-lock run --try staging -- true
  eventually dex-lock migrate --to new expired
  run -1 dex-lock migrate --all --to new
  [[ $output == *"staging: on the new lock servers it is reserved"*"unreserve --force"* ]]
  [[ $output != *"switch your clients"* ]]
  with_new dex-lock unreserve staging --force
  dex-lock migrate --all --to new
  with_new dex-lock run --try staging -- true
}

# The mover has read the old lock, and its copy is on the way to the new server.
@test "a reservation cannot be ended while it is being copied, and arrives on the new servers" {
  up a
  delaying proxy a brief # Every request about a lock starts with this word.
  listed new proxy
  touch proxy.sock.resume
  dex-lock reserve staging --as pipeline
  get-lock --owner me --as pipeline staging 600
  beside mover dex-lock migrate --to new --wait 600 staging
  eventually eval 'dex-lock show staging | grep -q "moving away"'
  rm proxy.sock.resume
  release-lock --owner me staging
  eventually test -e proxy.sock.delayed
  run -78 dex-lock unreserve staging --as pipeline
  [[ $output == *"repeat the command on the new lock servers"* ]]
  touch proxy.sock.resume
  [ "$(status_of mover)" -eq 0 ]
  run -124 with_new dex-lock run --try staging -- true
  with_new dex-lock unreserve staging --as pipeline
  with_new dex-lock run --try staging -- true
}
