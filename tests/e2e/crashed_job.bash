# Checks that history, check and the metrics report a crashed job on the configured servers.
#
# Load this file after ../cli/place.bash and ../cli/json.bash.
# shellcheck shell=bash disable=SC2154  # bats and place.bash set these variables.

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

check_crashed_job() {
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
