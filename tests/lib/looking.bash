# The table of the commands that only look. Such a command decides nothing about a holder, a value or a membership.
# ../stores/groups/looking.bats fails if a command, a failover action or a --dry-run is missing here.
# Load cluster.bash first.
# shellcheck shell=bash disable=SC2034,SC2154  # The tests read the lists, and place.bash sets PLACE and PID.

LOOKING=(
  'check job --succeeded-within 1h'
  'check --all --warnings'
  'dashboard'
  'doctor --clock-time 0'
  'failover check-conf web'
  'failover list'
  'failover metrics'
  'failover status'
  'history unused'
  'list'
  'metrics'
  'once unused'
  'prune --dry-run --idle 0 --yes'
  'prune --dry-run --done-keys --idle 0 --yes'
  'reconfigure --dry-run --yes'
  'show job'
  'show-lock unused'
  'status'
  'top'
  'value job'
  'value unused'
)
CHANGING=(agent ask break database freeze get-lock handover init-lock migrate release-lock reserve restored retire run
  unfreeze unreserve 'failover '{forget,maintenance,move,reload,restart,run,start,stop})
WITHOUT_LOCK_REQUESTS=(guard health keeper lock-server-init manual remaining serve)

look_with() { # COMMAND ARGUMENT...
  local code=0
  case $1 in
    top) "${BASH_SOURCE[0]%/*}/../cli/on-terminal" ' held' key:q dex-lock top ;;
    dashboard)
      beside dashboard dex-lock dashboard --listen "unix:$PLACE/dashboard.sock"
      eventually curl -s --noproxy '*' --unix-socket "$PLACE/dashboard.sock" http://localhost/api/status.json
      kill "${PID[dashboard]}"
      status_of dashboard
      ;;
    *)
      # A command may report a problem, but it must accept its arguments and must not crash.
      dex-lock "$@" || code=$?
      [ "$code" -ne 64 ] && [ "$code" -le 78 ]
      ;;
  esac
}

look_with_all() {
  local row
  package web
  for row in "${LOOKING[@]}"; do
    echo "dex-lock $row"
    # shellcheck disable=SC2086  # A row has several words.
    look_with $row
  done
}
