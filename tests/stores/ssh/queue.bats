# SSH servers keep a queue if dex-lock is installed on all of them. On plain files, waiters only take turns.
bats_require_minimum_version 1.5.0

setup() {
  load ../../lib/ssh_locks.bash
  locks_setup
  cd "$BATS_TEST_TMPDIR" || return
  WAITERS=()
}

teardown() {
  kill "${WAITERS[@]}" 2>/dev/null || true
  locks_teardown
}

install_on() {
  local server
  for server; do
    echo "PATH=$DEXLOCK_BIN:\$PATH" | server_profile "$server"
  done
  init-lock x
}

@test "a group has no queue if one server stores plain files" {
  install_on 1 2
  sshd_stop 1 # Every majority now includes the server with plain files.
  run -125 within 60 dex-lock run --fifo x -- true
  [[ $output == *"keep a queue"* ]]
  get-lock x 600
  run -1 within 60 dex-lock handover x
  [[ $output == *"a handover needs a queue"* ]]
  dex-lock run --verbose --waiting-max 0 x -- touch ran 2>said 3>&- 4>&- &
  WAITERS+=($!)
  wait_for 180 grep -q 'has no effect' said
  release-lock x
  wait "${WAITERS[@]}"
  [ -e ran ]
}

@test "on plain files, a waiter is shown, and removes its ticket when it gets the lock" {
  get-lock x 600 0 20
  DEXLOCK_STATE=$PWD/host.waiter dex-lock run x -- touch ran 3>&- 4>&- &
  WAITERS+=($!)
  wait_for 180 eval 'dex-lock show x | grep -qw touch'
  wait_for 180 eval 'dex-lock list --json | grep -qw touch'
  release-lock x
  wait "${WAITERS[@]}"
  wait_for 60 eval 'dex-lock show --patience 60 --json x | grep -q "waiters.: *\[\]"'
}

@test "on plain files, only a wait recovers a dead holder's permit while another holder is alive" {
  local name expired
  for name in alive dead; do
    DEXLOCK_STATE=$PWD/host.$name dex-lock run --of 2 --timeout 6 x -- sh -c "touch $name; exec sleep 600" 3>&- 4>&- &
    WAITERS+=($!)
    wait_for 60 test -e "$name"
  done
  kill -KILL "${WAITERS[1]}"
  expired=$((SECONDS + 8))
  wait_for 60 eval "((SECONDS >= $expired))"
  run -124 on_host fresh dex-lock run --try --of 2 x -- true
  on_host patient dex-lock run --wait 120 --of 2 x -- true
}

@test "a server with dex-lock notifies a watch of a change by another login" {
  local line where
  install_on 1 2 3
  sshd_stop 3 # Every majority now includes the first server.
  coproc dex-lock acceptor --stdio "$(server_home 1)/locks" 3>&- 4>&-
  WAITERS+=($!)
  read -r -t 120 -u "${COPROC[0]}" line
  where=${line#*active=}
  echo "7 watch ${where%% *} x observer" >&"${COPROC[1]}"
  read -r -t 120 -u "${COPROC[0]}" line
  [[ $line == "7 "* && $line != *";h="* ]]
  get-lock x 600 0 20
  read -r -t 120 -u "${COPROC[0]}" line
  [[ $line == "7 "*";h="* ]]
}
