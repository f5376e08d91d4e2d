# `failover reload` and `restart` report what the supervisor did.
# shellcheck disable=SC2016

bats_require_minimum_version 1.5.0
load ../lib/cluster.bash

setup() {
  cluster_setup
  package web
  configure
  # The supervisor has its own copy of the program, which a test can replace.
  cp "$DEXLOCK_BIN/dex-lock" .
  on a beside web-a "$PLACE/dex-lock" failover run web
  eventually grep -q 'running, was' web-a.err
}

teardown() { cluster_teardown; }

configure() {
  printf '%s\n' 'timeout = 600' "script = $PLACE/conf/failover/web" "$@" >conf/failover/web.conf
}

@test "a refusal fails with its reason, and a success has already happened on return" {
  configure 'timeuot = 60'
  run -78 on a dex-lock failover reload web
  [[ $output == *'web: keeping the previous settings: '*timeuot* ]]
  run -78 on a dex-lock failover restart web
  [[ $output == *'web: the supervisor was not restarted: '*timeuot* ]]
  cp conf/failover/web cache
  configure "script = $PLACE/cache"
  run -78 on a dex-lock failover reload web
  [[ $output == *'cannot be changed while it is active'* ]]

  configure 'stop_timeout = 77'
  run -0 on a dex-lock failover reload web
  [[ $output == *'warning: the held lock keeps its previous timeout'* ]]
  run -0 on a dex-lock failover restart web
  grep 'reconnected to the guard' web-a.err
  [ -z "$output" ]
  [ "$(wc -l <journal-web)" -eq 1 ]
}

@test "concurrent callers each get the answer of their own package" {
  local i actions=(reload reload restart)
  package db
  supervise a db
  eventually supervisor_of a db
  echo 'timeuot = 60' >>conf/failover/db.conf
  for i in {1..30}; do on a beside "call-$i" dex-lock failover "${actions[i % 3]}" web; done
  run -78 on a dex-lock failover reload db
  for i in {1..30}; do
    [ "$(status_of "call-$i")" = 0 ]
    [ ! -s "call-$i.err" ]
  done
  [ "$(wc -l <journal-web)" -eq 1 ]
}

@test "a hung supervisor is reported, and a later reload does not cancel its restart" {
  kill -STOP "$(supervisor_of a web)"
  run -1 on a dex-lock failover restart web --wait 0.2
  [[ $output == *'did not answer in time'* ]]
  run -1 on a dex-lock failover reload web --wait 0
  kill -CONT "$(supervisor_of a web)"
  eventually grep -q 'reconnected to the guard' web-a.err
}

@test "a restart fails if the new program is missing or exits" {
  rm dex-lock
  run -1 on a dex-lock failover restart web
  [[ $output == *'is missing or not executable'* ]]
  on a dex-lock failover reload web
  cp /bin/false dex-lock
  run -1 on a dex-lock failover restart web
  [[ $output == *'the supervisor exited during the restart'* ]]
  run -1 on a dex-lock failover reload web
  [[ $output == *'no supervisor for web is running'* ]]
}

@test "a supervisor that is shutting down refuses to restart" {
  echo 'touch "$PLACE/stopping"; sleep 600' >stop-of-web-on-a
  kill -TERM "$(supervisor_of a web)"
  eventually test -e stopping
  run -1 on a dex-lock failover restart web
  [[ $output == *'it is shutting down'* ]]
}

@test "a supervisor without a socket gets a signal and the result is unconfirmed" {
  rm host-a/state/failover/web/requests
  run -0 on a dex-lock failover reload web --wait 0
  [[ $output == *'the reload is unconfirmed'* ]]
  eventually grep -q 'reloaded the settings' web-a.err
  run -0 on a dex-lock failover restart web
  [[ $output == *'the restart is unconfirmed'* ]]
  eventually grep -q 'reconnected to the guard' web-a.err
  run -0 on a dex-lock failover reload web
  [ -z "$output" ]
}
