# check, the metrics with the shipped rules, and the dashboard report the same problems.

bats_require_minimum_version 1.5.0
load ../lib/cluster.bash
load ../lib/served.bash
load ../lib/json.bash

setup() {
  cluster_setup
  TOP=$BATS_TEST_DIRNAME/../..
  dex-lock run --timeout 10m --schedule @yearly healthy -- true
  beside dash dex-lock dashboard --listen "unix:$PLACE/dash.sock"
}
teardown() { cluster_teardown; }

get() { curl -fsS --noproxy '*' --max-time "$PATIENCE" --unix-socket dash.sock "http://localhost$1"; }
shows() { get / | grep -F -- "$1" >/dev/null; }
kinds() { json '" ".join(p["name"] + ":" + p["kind"] for p in d["problems"])'; }

all_report() { # NAME:KIND
  [ "$(dex-lock check --all --warnings --json | kinds)" = "$1" ] && [ "$(get /api/status.json | kinds)" = "$1" ]
}

# Evaluates the shipped rules on the current metrics, and expects exactly these alerts. The clock of promtool starts at 0.
fires() { # [ALERT]...
  dex-lock metrics >page
  python3 - "$TOP/examples/prometheus" "$@" >cases.json <<'END'
import json, sys, time
samples = [line.rsplit(" ", 1) for line in open("page") if line.startswith(("dexlock_job", "dexlock_problem"))]
series = [{"series": name, "values": f"{float(value) - time.time() * ('_time_seconds' in name):.0f}+0x10"}
          for name, value in samples]
query = {"expr": 'group by (alertname) (ALERTS{alertstate="firing"})', "eval_time": "10m",
         "exp_samples": [{"labels": f'{{alertname="{name}"}}', "value": 1} for name in sys.argv[2:]]}
print(json.dumps({"rule_files": [f"{sys.argv[1]}/{name}.yml" for name in ("missed-job", "failover")],
                  "tests": [{"interval": "1m", "input_series": series, "promql_expr_test": [query]}]}))
END
  promtool test rules cases.json
}

@test "a package that is down everywhere raises an alert, until an operator stops it" {
  run -3 dex-lock check failover/web
  PACKAGE_TIMEOUT=20 package web # check waits until it sees a renewal.
  supervise a web
  eventually is running a web
  run -0 dex-lock check failover/web --patience 60
  [ "$output" = 'OK - failover/web: running on a' ]
  fires
  dex-lock once healthy --reset
  run -0 dex-lock check --all --patience 60
  [ "$output" = 'OK - no lock has a schedule; failover/web: running on a' ]
  dex-lock once healthy --schedule @yearly
  echo 'exit 9' >start-of-web-on-a
  kill "$(cat up-web-a)"
  eventually all_report web:down
  run -2 dex-lock check failover/web
  run -1 dex-lock check --all
  [[ $output == *'failover/web: no host runs this package'* ]]
  fires DexLockPackageDown
  shows 'class="bad">down<'
  script -qec 'dex-lock show failover/web' /dev/null | grep 'Problem: no host runs this package'
  dex-lock once healthy --reset
  run -1 dex-lock check --all
  [[ $output == *'no lock has a schedule'*'failover/web: no host runs this package'* ]]
  dex-lock once healthy --schedule @yearly
  dex-lock failover stop web
  dex-lock check failover/web
  dex-lock check --all --warnings
  fires
}

# bats test_tags=plain
@test "a snoozed job is shown everywhere, and raises no alert" {
  needs_preloading libfaketime
  run -7 "$TOP/tests/lib/fake-time" -f -3d dex-lock run --timeout 10m --schedule @daily backup -- sh -c 'exit 7'
  eventually all_report backup:late
  fires DexLockJobLate
  dex-lock once backup --snooze 2h
  eventually all_report backup:snoozed
  run -0 dex-lock check --all --warnings
  [[ $output == 'OK - on time: 1 of 2 scheduled jobs; snoozed: backup (snoozed by '*' until '*'; late: '* ]]
  [ "$(dex-lock check backup --json | json 'd["state"], sorted(d["snooze"])')" = "('ok', ['until_ms', 'who'])" ]
  shows "snoozed by $(id -un)@"
  fires
  run -2 dex-lock check backup --succeeded-within 1d --patience 60
  [[ $output == *'snoozed by '* ]]
  dex-lock once backup --snooze 0
  run -2 dex-lock check backup
}

@test "a moved job is unknown until its schedule is removed" {
  dex-lock run --timeout 10m --schedule @yearly backup -- true
  mkdir new
  echo "dir:$PLACE/new-store" >new/lock_servers
  dex-lock migrate --to "$PLACE/new" backup
  eventually all_report backup:moved
  run -3 dex-lock check --all
  [[ $output == *'on time: 1 of 2 scheduled jobs; moved: backup (the job has moved'* ]]
  run -3 dex-lock check backup
  fires DexLockJobMoved
  grep '^dexlock_problem.*moved.*severity="unknown"' page
  dex-lock once backup --reset
  dex-lock check --all --warnings
}

@test "a retired job is no problem, and a new job says that it has not run" {
  run -7 dex-lock run --timeout 10m --schedule @yearly old -- sh -c 'exit 7'
  eventually shows 'id="problems"'
  dex-lock once old --reset
  dex-lock once new --schedule @yearly
  eventually shows 'class="plain">no run yet<'
  not shows 'id="problems"'
}
