# The dashboard and check on the README's setup, which is three SSH servers with nothing installed.
bats_require_minimum_version 1.5.0

setup() {
  load ../../lib/ssh_locks.bash
  load ../../lib/platform.bash
  locks_setup
  cd "$BATS_TEST_TMPDIR" || return
  init-lock x
}

teardown() {
  if [ -n "${background-}" ] && kill "$background"; then wait "$background" || true; fi
  locks_teardown
}

has_page_with_data() {
  curl -fsS --noproxy '*' --max-time 60 --unix-socket http http://localhost/ >page && ! grep -q 'No data yet' page
}

# bats test_tags=plain
@test "the first page has all servers despite slow logins, and a scheduled job's earlier runs" {
  needs_preloading libfaketime
  for days in 3 2 1; do
    run "-$((days == 2))" "$BATS_TEST_DIRNAME/../../lib/fake-time" -f "-${days}d" \
      dex-lock run --timeout 10m --schedule @daily backup -- test "$days" != 2
  done
  for server in 1 2 3; do server_profile "$server" <<<'sleep 1'; done
  dex-lock dashboard --listen "unix:$PWD/http" --patience 60 3>&- &
  background=$!
  wait_for "$SSHD_PATIENCE" has_page_with_data
  grep -q 'class="good">3 of 3' page
  [ "$(grep -o '<g class="good"><title>succeeded on' page | wc -l)" -eq 2 ]
  grep -q '<g class="bad"><title>failed with exit status 1 on' page
}

@test "check needs no saved state to see that the servers have had no heartbeat from a package for an hour" {
  unshare --uts true || skip "another host name needs root"
  mkdir conf/failover clock
  # shellcheck disable=SC2016
  printf '%s\n' '#!/bin/sh' "cd '$PWD'" 'case $1 in start) touch up ;; stop) rm -f up ;; status) test -e up ;; esac' >conf/failover/web
  chmod +x conf/failover/web
  echo 'pace = 0.5' >conf/failover/web.conf
  unshare --pid --fork --mount-proc --kill-child dex-lock failover run web 3>&- &
  background=$!
  wait_for "$SSHD_PATIENCE" on_host monitor dex-lock check failover/web
  # The servers compare their clocks with the time of the last heartbeat's file.
  printf '%s\n' '#!/bin/sh' 'exec /bin/date -d "+1 hour" "$@"' >clock/date
  chmod +x clock/date
  for server in 1 2 3; do server_profile "$server" <<<"PATH=$PWD/clock:\$PATH"; done
  # The holder's own machine would use its monotonic clock instead. A new heartbeat disproves the servers' clocks.
  run -0 on_host first unshare --uts sh -c 'hostname monitor && dex-lock check failover/web --patience 60'
  [ "$output" = "OK - failover/web: running on $(hostname -s)" ]
  kill -KILL "$background"
  wait "$background" || true
  background=
  run -2 on_host new unshare --uts sh -c 'hostname monitor && dex-lock check failover/web --patience 20'
  [[ $output == *'no host runs this package'* ]]
  run -0 on_host other unshare --uts sh -c 'hostname monitor && dex-lock metrics'
  [[ $output == *'name="web",kind="down"'* ]]
}
