# Jobs that run once or replace each other, and the outcomes that they leave.
bats_require_minimum_version 1.5.0
load store.bash
load ../lib/kept_state.bash

@test "a job runs once, answers a request, and yields to a newer one" {
  run -7 on_new_host dex-lock run --once v1 job -- sh -c 'exit 7'
  [ "$(on_new_host dex-lock run --once v1 job -- echo ran)" = ran ]
  run -0 --separate-stderr on_new_host dex-lock run --once v1 job -- echo ran
  [ -z "$output" ]
  dex-lock once job v1
  run -1 dex-lock once job v2
  start_holder old --timeout 10 --replaceable --on-wanted 'dex-lock ask deploy --answer soon' deploy
  run -1 dex-lock ask deploy --message please --wait "$PATIENCE"
  [[ $output == *"the holder answered: soon"* ]]
  [ "$(next_token --replace deploy)" -gt "$(<old.out)" ]
  ends_with 120 old
  start_holder busy one
  [ "$(on_new_host dex-lock run one --any two -- printenv DEXLOCK_NAME)" = two ]
}

# bats test_tags=ssh
@test "a client waits for the job that is running, and then skips it" {
  start_holder first --once v42 job
  on_host second beside second dex-lock run --verbose --once v42 --waiting-max 1 job -- echo twice
  eventually grep -q 'waiting: held' second.err
  if lacks queue; then grep 'SSH servers do not keep a queue' second.err; fi
  end_holder first
  ends_with 0 second
  grep 'v42 was already done by' second.err
  [ ! -s second.out ]
  dex-lock once job v42
}

@test "history shows the outcome of each run" {
  needs history
  dex-lock run nightly -- true
  run -3 dex-lock run nightly -- sh -c 'exit 3'
  run -143 dex-lock run nightly -- sh -c 'kill $$'
  get-lock --owner me nightly 300
  release-lock --owner me nightly
  [ "$(exit_statuses nightly)" = '[null, 143, 3, 0]' ]
}

# Kills a run while it holds its lock. Fails if a busy machine made the short lease expire first.
crash_run() { # LOCK
  local lock=$1
  on_host worker beside "$lock" dex-lock run --no-cgroup --timeout 3 "$lock" -- sh -c 'echo started; exec sleep 1d'
  eventually has_started_or_ended "$lock"
  ! runs "$lock" || kill -KILL "${PID[$lock]}"
  [ "$(status_of "$lock")" -eq 137 ] && [ "$(dex-lock show --json "$lock" | json 'd["lock"]["held"]')" = true ]
}

has_started_or_ended() {
  [ -s "$1.out" ] || ! runs "$1"
}

job_reasons() { # LOCK
  on_host monitor dex-lock check "$1" --succeeded-within 1h --patience "$PATIENCE" --json | json '" ".join(d["reasons"])'
}

@test "history, check and the metrics report a crashed job" {
  dex-lock run nightly -- true
  eventually crash_run nightly
  eventually crash_run debut

  # No client has evicted the holders, and neither observer has any saved state.
  on_host nagios beside nagios dex-lock check debut --succeeded-within 1h --patience "$PATIENCE"
  on_host monitor dex-lock metrics --observe "$PATIENCE" >page
  [ "$(grep -cE '^dexlock_job_last_run_(crashed|failed)\{lock="(nightly|debut)"\} 1$' page)" -eq 4 ]
  [ "$(status_of nagios)" -eq 2 ]
  grep "pid ${PID[debut]} .* crashed" nagios.out
  [ "$(job_reasons nightly)" = crashed ]
  on_host monitor dex-lock history nightly | grep ' holding .* crashed.* until the next client takes over'

  # After the eviction, any host sees the crash immediately.
  # shellcheck disable=SC2016
  on_host monitor dex-lock run nightly -- env DEXLOCK_STATE="$PLACE/host-new" \
    sh -c 'dex-lock metrics >page && dex-lock history --json "$DEXLOCK_NAME" >holds'
  grep -xF 'dexlock_job_last_run_crashed{lock="nightly"} 1' page
  [ "$(json '[(hold["how"], hold["crashed"]) for hold in d["holds"][:2]]' <holds)" = '[["holding", false], ["expired", true]]' ]

  # That run has succeeded.
  dex-lock metrics | grep -xF 'dexlock_job_last_run_crashed{lock="nightly"} 0'
  [ "$(job_reasons nightly)" = "" ]
}
