# dex-lock restored and dex-lock database on a real PostgreSQL server.
bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash
load ../../lib/json.bash
load ../../lib/served.bash
load ../../lib/holders.bash
load ../../lib/postgresql.bash

setup_file() { postgresql_setup_file; }
teardown_file() { postgresql_teardown_file; }

setup() {
  postgresql_setup
  commands_setup "$URL?max_timeout=6s"
}

teardown() {
  [ -z "${PLACE-}" ] || cluster_teardown
  postgresql stop "$BATS_TEST_TMPDIR"/{standby,primary}
}

sql() {
  postgresql sql "$SERVER" -c "$1"
}

own_token() {
  within "$PATIENCE" dex-lock run --timeout 6 job -- printenv DEXLOCK_TOKEN
}

@test "restored recreates a missing table or root, and the hosts keep their group" {
  local token
  on_host other own_token
  own_token
  sql 'DROP TABLE dex_lock'
  run -78 dex-lock database --yes --lossless-failover no
  run ! dex-lock restored --yes
  [[ $output == *"pass --above"* ]]
  dex-lock restored --yes --above 3000000000000
  token=$(on_host other own_token)
  [ "$token" -gt 3000000000000 ]
  sql "DELETE FROM dex_lock WHERE key = 'root'"
  dex-lock restored --yes
  [ "$(own_token)" -gt "$token" ]
}

@test "only restored recreates the table of a named group, and it leaves another group alone" {
  export DEXLOCK_GROUP=0123456789abcdef01234567
  run -125 own_token
  run -78 dex-lock database --yes --lossless-failover yes
  run ! sql 'SELECT FROM dex_lock'
  dex-lock restored --yes --above 5
  DEXLOCK_GROUP=other run -78 dex-lock restored --yes --above 5
  [[ $output == *"belong to group $DEXLOCK_GROUP"* ]]
}

@test "inspection changes no row, and doctor finds a missing registry row" {
  local before words
  own_token
  configured "$URL"
  before=$(sql 'TABLE dex_lock ORDER BY key')
  for words in status doctor list 'show job' 'history job' 'value job' 'once job' 'check --succeeded-within 1d job' \
    'prune --idle 0 --dry-run'; do
    # shellcheck disable=SC2086  # It has several words.
    run dex-lock $words
    [ "$status" -le 2 ]
    [[ $output != *registry* ]]
  done
  [ "$(sql 'TABLE dex_lock ORDER BY key')" = "$before" ]
  sql "DELETE FROM dex_lock WHERE key LIKE 'entry/%'"
  [[ $(dex-lock doctor) == *"is missing or incomplete, so the lock job"* ]]
}

shows_remaining_wait() {
  [[ $(dex-lock "$@") == *"all locks are blocked for about "*" more"* ]]
}

@test "status and show report the remaining wait, which cannot be shortened" {
  own_token
  run -64 dex-lock database
  run -64 dex-lock database --lossless-failover maybe
  dex-lock database --yes --failover-wait 1h
  dex-lock restored --yes
  [[ $(dex-lock status) == *"blocked until one client has waited 1 h; that wait starts when"* ]]
  [[ $(dex-lock prune --idle 0 --dry-run 2>&1) == *"blocked until one client has waited 1 h"*"count as held until then"* ]]
  on_host waiter beside waiter dex-lock run --timeout 6 job -- true
  eventually shows_remaining_wait status
  shows_remaining_wait show other
  run ! dex-lock database --yes --failover-wait 6s
  [[ $output == *"such a wait is in progress"* ]]
}

# Any second argument is a text that the same reading must contain.
dashboard_problems_are() {
  local reading
  reading=$(curl -fsS --unix-socket "$PLACE/dash.sock" http://localhost/api/status.json) &&
    [[ $reading == *"${2-}"* ]] &&
    [ "$(json '[p["kind"] + ":" + p["severity"] for p in d["problems"]]' <<<"$reading")" = "$1" ]
}

check_with_warnings() {
  dex-lock check job --succeeded-within 1d --warnings --patience 60
}

@test "check, the metrics and the dashboard raise an alert until the wait after a failover has ended" {
  local primary=$BATS_TEST_TMPDIR/primary standby_url
  SERVER=$BATS_TEST_TMPDIR/standby
  URL=$(postgresql start "$primary" 0)
  configured "$URL?max_timeout=6s"
  own_token
  standby_url=$(postgresql standby "$SERVER" 0 "$primary")
  configured "${URL%/app},${standby_url#*@}?max_timeout=6s"
  beside dash dex-lock dashboard --patience 60 --listen "unix:$PLACE/dash.sock"
  eventually dashboard_problems_are '[]'
  postgresql halt "$primary" fast
  postgresql promote "$SERVER"
  run -1 check_with_warnings
  [[ $output == "WARNING - "*"all locks are blocked until one client has waited 6 s"*"dex-lock doctor"* ]]
  dex-lock check job --succeeded-within 1d --patience 60
  run -0 dex-lock metrics
  grep -qxF 'dexlock_problem{subject="server",name="",kind="blocked",severity="warning"} 1' <<<"$output"
  # The placeholder for a possible earlier holder lapses, but no job has crashed.
  eventually dashboard_problems_are '["blocked:warning"]' '"lapsed":true'
  own_token
  eventually dashboard_problems_are '[]'
  check_with_warnings
  run -0 dex-lock metrics
  [[ $output != *'dexlock_problem{'* ]]
}

@test "a broken lock does not end the alert after a restore, but the advice of doctor does" {
  own_token
  dex-lock restored --yes
  run -1 get-lock job 5
  [[ $output == *"all locks are blocked for about"* ]]
  dex-lock break job --token "$(dex-lock show --json job | json 'd["lock"]["holders"][0]["token"]')"
  own_token
  run -1 check_with_warnings
  [[ $(dex-lock doctor) == *"dex-lock run NAME -- true with an unused NAME"* ]]
  within "$PATIENCE" dex-lock run --timeout 6 unused -- true
  check_with_warnings
}

is_renewed_in_second_generation() {
  [[ $(sql "SELECT value FROM dex_lock WHERE key = 'lock/job'") == "dex-lock-1 2 "* ]]
}

@test "a holder keeps its lock in a switchover that is declared lossless" {
  local primary=$BATS_TEST_TMPDIR/primary standby_url
  SERVER=$BATS_TEST_TMPDIR/standby
  URL=$(postgresql start "$primary" 0)
  standby_url=$(postgresql standby "$SERVER" 0 "$primary")
  postgresql sql "$primary" -c "ALTER SYSTEM SET synchronous_standby_names = '*'" -c 'SELECT pg_reload_conf()'
  configured "${URL%/app},${standby_url#*@}?max_timeout=1h"
  dex-lock database --yes --lossless-failover yes
  [[ $(dex-lock doctor) == *"failover is declared lossless"* ]]
  start_holder holder --timeout 40 job
  postgresql halt "$primary" fast
  postgresql promote "$SERVER"
  [ "$(next_token --try other)" -gt 268435456 ]
  eventually is_renewed_in_second_generation
  run -124 next_token --try job
  end_holder holder
  [ "$(next_token --try job)" -gt 268435456 ]
}

@test "a restore forgets a value, a finished job, a freeze and a release" {
  local token
  token=$(get-lock --owner first --print-token job 5)
  sql 'CREATE TABLE backup AS TABLE dex_lock'
  release-lock --owner first job
  dex-lock run --timeout 5 --once today job -- dex-lock value job --set newest
  dex-lock freeze job
  sql 'DELETE FROM dex_lock; INSERT INTO dex_lock TABLE backup'
  on_new_host dex-lock list | grep -E "^job +(held|lapsed) +$token "
  on_new_host dex-lock restored --yes
  (($(next_token --timeout 5 --once today job) > token + 1))
  [ -z "$(on_new_host dex-lock value job)" ]
}
