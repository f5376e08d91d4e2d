# The examples for cron and systemd, and the units that are installed: as they stand there.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/nightly_job.bash
load ../lib/missing.bash

setup() {
  place_setup
  TOP=$BATS_TEST_DIRNAME/../..
}

teardown() {
  place_teardown
}

# made_here UNIT: a copy of it in $PLACE whose programs are those of this test.
made_here() {
  sed -E "s,^(Exec\w+=)(/usr/bin/)?(dex-lock|lock-server-init),\1$DEXLOCK_BIN/\3,
    s,/usr/local/bin/,$PLACE/bin/," "$1" >"$PLACE/$(basename "$1")"
}

@test "cron: of two hosts at the same minute, and of a third that is late, one makes the report" {
  local line command host
  one_store
  # shellcheck disable=SC2016
  echo 'echo "$DEXLOCK_TOKEN" >>"$PLACE/reports"' | write_script make-report
  line=$(grep -E '^[0-9*]' "$TOP/examples/cron/nightly-report")
  run -1 grep -E '(^|[^\\])%' <<<"$line"
  [[ $line == "${line%%  root*}  root  dex-lock run --schedule '${line%%  root*}' "* ]]
  command=${line#*  root  }
  TZ=$(zone_at_noon)
  export TZ
  for host in a b; do
    beside "$host" env DEXLOCK_STATE="$PLACE/host-$host" /bin/sh -c "$command"
  done
  [ "$(status_of a) $(status_of b)" = "0 0" ]
  run -0 on_host c /bin/sh -c "$command"
  [ "$(cat "$PLACE/reports")" = 1 ]
}

@test "the examples do not depend on where dex-lock is installed" {
  run -1 grep -r /bin/dex-lock "$TOP"/examples/{cron,systemd} "$TOP/docs/recipes.md"
}

@test "systemd finds nothing wrong with the examples and with the units that are installed" {
  command -v systemd-analyze >/dev/null || skip_missing "systemd-analyze is not installed"
  write_script make-report </dev/null
  write_script worker </dev/null
  local unit
  for unit in "$TOP"/examples/systemd/* "$TOP"/packaging/systemd/*; do
    made_here "$unit"
  done
  cd "$PLACE"
  run -0 env SYSTEMD_UNIT_PATH="$PLACE:" systemd-analyze verify --man=no ./*.service ./*.timer
  # It also speaks of units that the system has.
  run -1 grep -E "$PLACE|worker|nightly-report|rolling-reboot|dex-lock" <<<"$output"
  sed -i 's/^Type=exec/Tipe=exec/' worker.service
  run env SYSTEMD_UNIT_PATH="$PLACE:" systemd-analyze verify --man=no ./worker.service
  [[ $output == *Tipe* ]]
}

# exec_start UNIT: its command line.
exec_start() {
  sed -nE 's/^ExecStart=//p' "$PLACE/$1"
}

# bats test_tags=plain
@test "the timer fires exactly when its service is due, also on the nights when the clocks change" {
  command -v systemd-analyze >/dev/null || skip_missing "systemd-analyze is not installed"
  command -v faketime >/dev/null || skip_missing "faketime is not installed"
  needs_preloading libfaketime
  local calendar day due
  one_store
  # shellcheck disable=SC2016
  write_script make-report <<<'echo "$DEXLOCK_DUE" >>reports'
  made_here "$TOP/examples/systemd/nightly-report.service"
  calendar=$(sed -n 's/^OnCalendar=//p' "$TOP/examples/systemd/nightly-report.timer")
  export TZ=Europe/Helsinki # This zone skips and repeats the hour after 03:00.
  for day in 2037-03-{29,30} 2037-10-25; do
    due=$(systemd-analyze calendar --base-time "$day 00:00 UTC" "$calendar" | sed -n 's/.*(in UTC): //p')
    [[ $due == *" $day "* ]]
    date -u -d "$due" +%FT%TZ >>expected
    "$TOP/tests/lib/fake-time" "$due" sh -c "$(exec_start nightly-report.service)"
    # A host that boots in the evening catches up, and must not use the next day's run.
    on_host b "$TOP/tests/lib/fake-time" "$day 21:00 UTC" sh -c "$(exec_start nightly-report.service)"
  done
  diff expected reports
}

@test "the command of the service is stopped by the one TERM that systemd sends, and its lock is free" {
  # shellcheck disable=SC2016
  write_script worker <<'END'
trap 'echo stopped; exit 0' TERM
echo working
while :; do sleep 0.02; done
END
  made_here "$TOP/examples/systemd/worker.service"
  grep -qx KillMode=mixed "$PLACE/worker.service" # TERM for the first process alone
  one_store
  # shellcheck disable=SC2046  # words
  beside service $(exec_start worker.service)
  eventually grep -qx working "$PLACE/service.out"
  kill -TERM "${PID[service]}"
  [ "$(status_of service)" = 0 ]
  grep -qx stopped "$PLACE/service.out"
  dex-lock run --try worker true
}

@test "the check of a lock server at boot comes before sshd, and takes the store from its file" {
  local unit=$TOP/packaging/systemd/dex-lock-server-init.service
  grep -qE '^Before=.*\bssh\.service\b' "$unit"
  run -1 grep -E '^(Requires|RequiredBy|BindsTo)=' "$unit" # a damaged store locks nobody out
  made_here "$unit"
  run -0 env DIRECTORY="$PLACE/none" sh -c "$(exec_start dex-lock-server-init.service)"
  [[ $output == *"$PLACE/none: no store yet"* ]]
}
