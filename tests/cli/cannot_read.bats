# A command or a library call that cannot read a lock never reports that there was nothing to do.

bats_require_minimum_version 1.5.0
load ../lib/cluster.bash
load ../lib/looking.bash

BINDINGS=$BATS_TEST_DIRNAME/../../bindings

# Each row has something to do with the right configuration. A row that starts with "python" or "node" is a library call.
ROWS=(
  'ask job'
  'break job'
  'break job --token 1'
  'database --upgrade --yes'
  'failover forget web'
  'failover maintenance web on'
  'failover move web'
  'failover start web'
  'failover stop web'
  'freeze job'
  'get-lock --owner me free 600'
  'handover --owner me job'
  'init-lock --owner me job'
  'migrate --to new job'
  'migrate --to new --all'
  'migrate --give-up'
  'once nightly --reset'
  'once nightly monday --reset'
  'once nightly --schedule @daily'
  'once nightly --snooze 1h'
  'once nightly --snooze 0'
  'prune --idle 0 --yes'
  'prune --old-copies --yes'
  'reserve --try --as ci staging'
  'restored --above 5 --yes'
  'retire dir:former'
  'run --try -E 0 --once monday nightly -- true'
  'unfreeze frozen'
  'unfreeze frozen --json'
  'unreserve --as ci staging'
  'unreserve --as ci --all'
  'unreserve --force staging'
  'python unreserve("staging", "ci")'
  'python unreserve_all("staging")'
  'node unreserve("staging", "ci")'
  'node unreserveAll("staging")'
)
# The saved state of a host says whether an owner there holds a lock, so these have nothing to do on a new host.
HOLDERS_ROWS=('release-lock --owner me job' 'value --owner me job --set text')
# The libraries use the agent. The other actions concern only the supervisor on this host. A shorter list tells reconfigure to
# remove a server, so each test adds that row itself.
WITHOUT_ROW=(agent 'failover '{reload,restart,run} reconfigure)
NOTHING_TO_DO='was not (frozen|reserved)|is not (held|done)|no lock (was|has|matches)|nothing (to|released)|no schedule|unknown package'

setup() {
  cluster_setup
  three_sockets
  eventually init-lock
  get-lock --owner me job 600 0 20
  dex-lock freeze frozen
  dex-lock reserve --as ci staging
  dex-lock run --once monday nightly -- true
  package web
  dex-lock failover maintenance web off
  rm conf/failover/web*
  mkdir new
  echo "dir:$PLACE/new-store" >new/lock_servers
  export PYTHONPATH=$BINDINGS/python PYTHONDONTWRITEBYTECODE=1
}

teardown() {
  cluster_teardown
}

start_row() { # NAME ROW
  local call=${2#* }
  # shellcheck disable=SC2086  # A row has several words.
  case $2 in
    python*) beside "$1" python3 -c "import dexlock; dexlock.$call" ;;
    node*) beside "$1" node -e "require('$BINDINGS/node').$call" ;;
    *) beside "$1" dex-lock $2 ;;
  esac
}

# Each row runs with its own copy of the saved state in the directory STATE. The rows wait for their time limits together.
all_fail() { # STATE ROW...
  local rows=("${@:2}") at code failed=0
  for at in "${!rows[@]}"; do
    cp -a "$1" "host-$1-$at"
    on_host "$1-$at" start_row "$1-$at" "${rows[at]}"
  done
  for at in "${!rows[@]}"; do
    code=$(status_of "$1-$at")
    if [[ $code == @(0|64) ]] || ! [ -s "$1-$at.err" ] || grep -qE "$NOTHING_TO_DO|Cannot find module" "$1-$at".{out,err}; then
      printf '%s, with the state %s: status %s\n%s\n' "${rows[at]}" "$1" "$code" "$(cat "$1-$at".{out,err})"
      failed=1
    fi
  done
  return "$failed"
}

all_fail_on_any_host() { # ROW...
  local failed=0
  mkdir -m 700 empty
  all_fail state "$@" "${HOLDERS_ROWS[@]}" || failed=1
  all_fail empty "$@" || failed=1
  return "$failed"
}

@test "each command that changes something has a row" {
  for command in "${CHANGING[@]}"; do
    printf '%s \n' "${ROWS[@]}" "${HOLDERS_ROWS[@]}" "${WITHOUT_ROW[@]}" | grep "^$command "
  done
}

@test "with a wrong group ID, nothing reports success" {
  DEXLOCK_GROUP=0123456789abcdef01234567 all_fail_on_any_host "${ROWS[@]}" 'reconfigure --yes'
}

@test "with an incomplete list, only a holder's release succeeds, and it does release" {
  cp -R conf complete
  configured "unix:$PLACE/a.sock" "unix:$PLACE/b.sock"
  HOLDERS_ROWS=('value --owner me job --set text')
  all_fail_on_any_host "${ROWS[@]}"
  release-lock --owner me job
  DEXLOCK_CONF=$PLACE/complete on_new_host dex-lock run --try job -- true
}

@test "without a majority, nothing reports success" {
  kill "${PID[a]}" "${PID[b]}"
  status_of a
  status_of b
  all_fail_on_any_host "${ROWS[@]}" 'reconfigure --yes'
}
