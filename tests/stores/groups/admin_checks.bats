# An administrative command checks first, and never leaves the group worse off.
bats_require_minimum_version 1.5.0
load ../../lib/place.bash
load ../../lib/json.bash
load ../../lib/sshd.bash
load ../../lib/members.bash

setup() {
  place_setup
  export DEXLOCK_CONF=$PLACE/conf DEXLOCK_KEEPER_IDLE=0
}

teardown() {
  if [ -e ssh ]; then sshd_teardown; fi
  if mountpoint -q disk; then umount -l disk; fi
  place_teardown
}

has_voters() {
  init-lock && [ "$(dex-lock status --json | json 'sum(one["votes"] for one in d["servers"])')" = "$1" ]
}

# The frozen lock stops the migration after the old servers have been closed.
begin_migration() {
  listed conf "$@"
  listed elsewhere d9
  eventually has_voters $#
  dex-lock freeze report
  run -1 dex-lock migrate --all --to elsewhere
}

# Starts the native server `a` on a disk of its own, as the only member of the group.
small_server() {
  mkdir disk
  mount -t tmpfs -o size=32m tmpfs disk || skip "only root can mount a small disk"
  beside a "$FIXTURES/native" run "$PLACE/disk/store" --listen "$(address a)"
  listed conf a
  eventually init-lock
}

leave_free() { # KILOBYTES
  rm -f disk/filler
  fallocate -l "$(($(df --output=avail -k disk | tail -n 1) - $1))K" disk/filler
}

@test "status, doctor and reconfigure name a closed server of every kind" {
  touch ssh
  sshd_setup 1
  up a
  begin_migration a d1 s1
  listed new a d1 d2
  for command in "dex-lock status" "dex-lock doctor" "operator dex-lock reconfigure --yes"; do
    run $command
    [ "$(grep -c 'refuses new lock names' <<<"$output")" = 3 ]
    [[ $output == *"no client uses its destination"*"migrate --give-up"* ]]
  done
  [ "$status" = 78 ]
  dex-lock migrate --give-up
  run -0 dex-lock status
  [[ $output != *"refuses new lock names"* ]]
  operator dex-lock reconfigure --yes
}

@test "migrate --give-up names the servers that stay closed, and reconfigure waits for them" {
  up a b c d e
  begin_migration a b c d e
  lost d
  lost e
  run -1 dex-lock migrate --give-up
  [[ $output == *"new lock names work again"*d.sock*e.sock* ]]
  up d e
  listed new c d e
  run -78 operator dex-lock reconfigure --yes
  [[ $output == *"nothing was changed"*d.sock*e.sock* ]]
  within "$PATIENCE" dex-lock run backup -- true
  dex-lock migrate --give-up
  operator dex-lock reconfigure --yes
  operator dex-lock run backup -- true
}

@test "migrate --give-up reopens a server that has missed a membership change" {
  up a b c
  begin_migration a b c
  lost c
  run -1 dex-lock migrate --give-up
  listed new a b d1
  operator dex-lock reconfigure --yes
  up c
  listed new a b c
  run -78 operator dex-lock reconfigure --yes
  operator dex-lock migrate --give-up
  operator dex-lock reconfigure --yes
  eventually has_voters 3
}

@test "migrate --give-up reopens the last server, so that the group can be rebuilt from it" {
  up a b c
  begin_migration a b c
  lost b
  lost c
  run -1 dex-lock migrate --give-up
  listed new a
  group=$(dex-lock status --json | json 'd["group"]')
  operator dex-lock reconfigure --yes --from-minority "$group" --longest-timeout 1
  operator dex-lock run backup -- true
}

@test "prune on a nearly full disk leaves the locks working, and frees the space later" {
  small_server
  "$BATS_TEST_DIRNAME/../../lib/make-locks" "$PLACE/a.sock" 3000
  dex-lock run kept -- dex-lock value kept --set 42
  for free in 96 128 160 192; do
    leave_free "$free"
    run -0 dex-lock prune --idle 0 --yes
    [[ $output == *"disk space was not freed"* ]]
    within "$PATIENCE" dex-lock run kept -- true
  done
  rm disk/filler
  run -0 dex-lock prune --idle 0 --yes
  [[ $output != *"not freed"* ]]
  [ "$(dex-lock value kept)" = 42 ]
}

@test "reconfigure refuses to seal old servers whose disks are full" {
  small_server
  dex-lock run job -- true
  leave_free 128
  listed new d1
  run ! operator dex-lock reconfigure --yes --from "$(address a)"
  [[ $output == *"nothing was changed"*"free up some space"* ]]
  within "$PATIENCE" dex-lock run job -- true
  rm disk/filler
  operator dex-lock reconfigure --yes --from "$(address a)"
}
