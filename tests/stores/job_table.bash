# A table of `dex-lock run` options and of events that can happen to a lock.
#
# A row is one option or a pair of options, such as "once+try". Each row has its own lock, and each run has an empty
# state directory, as in a new container. An event is applied to several rows at the same time. The locks of a row with
# the option "as" are reserved for its key before the event. Every row must leave its outcome in the lock.
#
#   all_cases           prints the single options, which come from the help of `run`
#   all_rows REGEX      prints the matching options and pairs of options that `run` accepts
#   check EVENT ROW...  applies an event to these rows; the event_* functions below say what is expected
#
# Load this file after store.bash.
# shellcheck shell=bash disable=SC2154  # place.bash and store.bash set these variables.

# Each flag of `run` is a case with its own name, such as "try". An option with a value needs a case here.
# LOCK stands for the lock of the row. The time of --wait is shorter than the timeout of a dead holder.
declare -gA OPTION=(
  [once]="--once key" [order]="--replace --order 7" [max0]="--waiting-max 0" [max1]="--waiting-max 1"
  [wait]="--wait 2" [of]="--of 2" [also]="--also LOCK-extra" [any]="--any LOCK-spare"
  [fence]="--fence-previous true" [minhold]="--min-hold 0.1" [maxrun]="--max-run 600" [wanted]="--on-wanted true"
  [signals]="--signals-to command" [as]="--as owner" [permits]="--of 3 --permits 2"
  [schedule]="--schedule @yearly" [grace]="--schedule @yearly --grace 2h"
)
# The table leaves out these options. Other tests cover them.
declare -ga LEFT_OUT=(
  --help --timeout --conflict-exit-code --verbose --stop-timeout --signal --watchdog --no-cgroup --explain
  --done-exit-code --before --on-acquire --on-degraded --on-lost --hook-timeout
)
DEAD_TIMEOUT=3
BATCH=6

has() {
  [[ +$1+ =~ \+($2)\+ ]]
}

# Sets ARGS to the options and the lock of ROW.
arguments() { # ROW LOCK
  local option text=
  for option in ${1//+/ }; do text+=" ${OPTION[$option]:---$option}"; done
  read -ra ARGS <<<"${text//LOCK/$2}"
  ARGS=("$2" "${ARGS[@]}")
}

# Fails if an option with a value has no case and is not left out.
all_cases() {
  local option value name found
  while read -r option value; do
    [[ " ${LEFT_OUT[*]} " != *" $option "* ]] || continue
    if [ -z "$value" ]; then
      echo "${option#--}"
      continue
    fi
    found=false
    for name in "${!OPTION[@]}"; do
      if [[ ${OPTION[$name]} == *"$option "* ]]; then echo "$name" && found=true; fi
    done
    "$found" || { echo "add $option to OPTION or LEFT_OUT in job_table.bash" >&2 && return 1; }
  done < <(dex-lock run --help | sed -nE 's/^  (-., |    )(--[a-z-]+)( [A-Z]+| [a-z]+[|][a-z|]+)?( .*)?$/\2\3/p')
}

# The parser decides which pairs conflict.
all_rows() {
  local names i j row status
  mapfile -t names < <(all_cases | sort -u)
  for ((i = 0; i < ${#names[@]}; i++)); do
    for ((j = i; j < ${#names[@]}; j++)); do
      row=${names[i]}
      ((i == j)) || row+=+${names[j]}
      [[ $row =~ $1 ]] || continue
      arguments "$row" "probe-$row"
      status=0
      DEXLOCK_CONF='' DEXLOCK_SERVERS=dir:$PLACE/probe on_host probe dex-lock run "${ARGS[@]}" -- true 2>/dev/null || status=$?
      [ "$status" -eq 64 ] || echo "$row"
    done
  done
}

# Prints the exit status of ROW when it cannot have the lock, or nothing if it waits.
impatient_status() { # ROW
  if has "$1" try; then
    echo 124
  elif has "$1" max0 && ! lacks queue && [ "$EVENT" != outage ]; then
    if has "$1" wait; then echo '119|124'; else echo 119; fi
  elif has "$1" wait; then
    echo 124
  fi
}

# Prints the locks that must be unavailable to block ROW.
locks_of() { # ROW
  echo "$EVENT-$1"
  if has "$1" any; then echo "$EVENT-$1-spare"; fi
}

# Starts ROW on a new host. Its command adds the name of its lock to the file ROW.ran.
start_row() { # ROW
  local id=$EVENT-$1
  arguments "$1" "$id"
  has "$1" quiet || ARGS=(--verbose "${ARGS[@]}")
  rm -rf "$PLACE/host-$id"
  # shellcheck disable=SC2016
  on_host "$id" beside "$id" dex-lock run "${ARGS[@]}" -- sh -c 'echo "$DEXLOCK_NAME" >>"$0"' "$id.ran"
}

failed() { # ROW TEXT
  echo "$KIND, $EVENT, $1: $2" >&2
  cat "$EVENT-$1.err" >&2
  return 1
}

is_waiting_or_ended() {
  grep -q 'waiting: ' "$1.err" || ! runs "$1"
}

# --quiet does not hide an outage.
keeps_quiet() { # ROW
  if has "$1" quiet && [ "$EVENT" != outage ] && [ -s "$EVENT-$1.err" ]; then
    failed "$1" "it was not quiet"
  fi
}

is_refused() { # LOCK
  local status=0
  on_host "outsider-$1" dex-lock run --try "$1" -- true 2>"outsider-$1.err" || status=$?
  [ "$status" -eq 124 ]
}

# Starts the rows. Each one must wait or give up, and must not run its command.
are_blocked() {
  local row expected
  for row; do start_row "$row"; done
  for row; do
    expected=$(impatient_status "$row")
    if [ -n "$expected" ]; then
      [[ $(status_of "$EVENT-$row") =~ ^($expected)$ ]] || failed "$row" "it did not exit with $expected"
      [ "$EVENT" != outage ] || [ -s "$EVENT-$row.err" ] || failed "$row" "it did not report the outage"
    else
      if has "$row" quiet; then
        # The row prints nothing. It has had time to make its request once a later client has been refused.
        is_refused "$EVENT-$row" || failed "$row" "a later client was not refused"
      else
        eventually is_waiting_or_ended "$EVENT-$row" || failed "$row" "it does not report that it waits"
      fi
      runs "$EVENT-$row" || failed "$row" "it did not wait"
    fi
    keeps_quiet "$row"
    [ ! -e "$EVENT-$row.ran" ] || failed "$row" "it ran too early"
  done
}

# A row that gives up is started again on another new host, as its scheduler would do.
has_succeeded() { # ROW
  local id=$EVENT-$1
  ! runs "$id" || return 1
  if has "$1" 'try|wait|max0' && [[ $(<"$id.status") =~ ^(119|124)$ ]]; then
    start_row "$1"
    return 1
  fi
}

# With --min-hold, the release that stores the outcome comes after the exit of `run`.
has_outcome() { # LOCK
  on_host monitor dex-lock check "$1" --succeeded-within 1h >/dev/null
}

keeps_reservation() { # ROW
  local lock
  for lock in $(locks_of "$1"); do
    is_refused "$lock" || failed "$1" "an outsider was not refused"
    grep -q 'reserved as owner' "outsider-$lock.err" || failed "$1" "its reservation has ended"
  done
}

# Each row must run its command exactly once.
get_through() {
  local row id
  for row; do
    id=$EVENT-$row
    eventually has_succeeded "$row" || failed "$row" "it never got the lock"
    [ "$(<"$id.status")" -eq 0 ] || failed "$row" "it exited with $(<"$id.status")"
    [ "$(wc -l <"$id.ran")" -eq 1 ] || failed "$row" "it did not run exactly once"
    keeps_quiet "$row"
    eventually has_outcome "$(<"$id.ran")" || failed "$row" "its outcome was not stored"
    if has "$row" also; then eventually has_outcome "$id-extra" || failed "$row" "its second lock has no outcome"; fi
    if has "$row" as && [ "$EVENT" != reservation ]; then keeps_reservation "$row"; fi
  done
}

# Reserves the locks of the rows that have the option "as".
reserve_own_locks() {
  local row
  for row; do
    if has "$row" as; then on_host planner for_locks 'reserve --quiet --as owner' "$row"; fi
  done
}

# Takes LOCK on another host. A holder with a short timeout can lose it on a busy machine, and is then started again.
# If the lock is reserved for its row, the holder is another job with the same key.
is_held() { # LOCK TIMEOUT
  local key=()
  [ ! -s "holder-$1.out" ] || return 0
  if has "${1//-/+}" as; then key=(--as owner); fi
  if [ -z "${PID[holder-$1]-}" ] || ! runs "holder-$1"; then
    on_host "holder-$1" beside "holder-$1" dex-lock run --no-cgroup --timeout "$2" "${key[@]}" "$1" -- \
      sh -c 'echo held; exec sleep 1d'
  fi
  return 1
}

hold_all() { # TIMEOUT ROW...
  local timeout=$1 row lock
  shift
  LOCKS=()
  for row; do mapfile -t -O "${#LOCKS[@]}" LOCKS < <(locks_of "$row"); done
  for lock in "${LOCKS[@]}"; do is_held "$lock" "$timeout" || true; done
  for lock in "${LOCKS[@]}"; do eventually is_held "$lock" "$timeout"; done
}

signal_holders() {
  local lock
  for lock in "${LOCKS[@]}"; do
    if runs "holder-$lock"; then kill "-$1" "${PID[holder-$lock]}" 2>/dev/null || true; fi
  done
  for lock in "${LOCKS[@]}"; do status_of "holder-$lock" >/dev/null; done
}

for_locks() { # COMMAND ROW...
  local command row lock
  read -ra command <<<"$1"
  shift
  for row; do
    for lock in $(locks_of "$row"); do dex-lock "${command[@]}" "$lock"; done
  done
}

# The locks are reserved for a key that none of the rows has.
event_reservation() {
  on_host planner for_locks 'reserve --quiet --as other' "$@"
  are_blocked "$@"
  on_host cleaner for_locks 'unreserve --quiet --as other' "$@"
  get_through "$@"
}

event_freeze() {
  for_locks freeze "$@"
  are_blocked "$@"
  for_locks unfreeze "$@"
  get_through "$@"
}

event_outage() {
  stop_servers
  are_blocked "$@"
  start_servers
  get_through "$@"
}

# A client without saved state must not mistake a live holder for a dead one.
event_live() {
  hold_all 250 "$@"
  are_blocked "$@"
  signal_holders TERM
  get_through "$@"
}

leave_dead_holders() {
  hold_all "$DEAD_TIMEOUT" "$@"
  signal_holders KILL
}

take_over() {
  local row
  for row; do start_row "$row"; done
  get_through "$@"
}

event_dead() {
  leave_dead_holders "$@"
  take_over "$@"
}

# The outer lock must be usable from inside another run, and a run must not wait for the run around it.
event_nesting() {
  local row id
  write_script nested <<'END'
exclusive=$1 lock=$DEXLOCK_NAME
shift
if $exclusive; then
  dex-lock run "inner-$lock" -- sh -c 'dex-lock value "$0" --set 1 && dex-lock ask "$0" --answer later' "$lock" || exit
  [ "$(dex-lock value "$lock")" = 1 ] || exit
  dex-lock run "$@" -- false
  status=$?
  [ $status -eq 124 ] || [ $status -eq 119 ] || exit 1
fi
END
  for row; do
    id=$EVENT-$row
    arguments "$row" "$id"
    eventually nest "$row" "$id" || failed "$row" "it never got the lock"
    [ "$NESTED" -eq 0 ] || failed "$row" "it exited with $NESTED"
  done
}

nest() { # ROW LOCK
  local exclusive=true inner=("${ARGS[@]}")
  if has "$1" 'shared|of|permits'; then exclusive=false; fi
  # An inner run on the same pool would rightly take the other lock.
  if has "$1" any; then inner=(--try "$2" --also "$2-spare"); fi
  NESTED=0
  on_host "$2" within "$PATIENCE" dex-lock run "${ARGS[@]}" -- nested "$exclusive" "${inner[@]}" 2>"$2.err" || NESTED=$?
  [ "$NESTED" -ne 124 ] || ! has "$1" wait
}

in_batches() { # FUNCTION ROW...
  local function=$1
  shift
  while (($# > 0)); do
    "$function" "${@:1:BATCH}"
    shift $(($# < BATCH ? $# : BATCH))
  done
}

check() {
  local row rows=() table=$BATS_SUITE_TMPDIR/rows
  EVENT=$1
  shift
  if [ -n "${TEST_OPTION_PAIRS-}" ]; then
    [ -s "$table" ] || all_rows "$TEST_OPTION_PAIRS" >"$table"
    [ -s "$table" ] || { echo "no pair of options matches $TEST_OPTION_PAIRS" >&2 && return 1; }
    mapfile -t rows <"$table"
    set -- "${rows[@]}"
  fi
  rows=()
  for row; do
    if ! has "$row" fifo || ! lacks queue; then rows+=("$row"); fi
  done
  set -- "${rows[@]}"
  eventually dex-lock run --try first -- true
  [ "$EVENT" = reservation ] || reserve_own_locks "$@"
  if [ "$EVENT" = membership ]; then
    in_batches leave_dead_holders "$@"
    change_members
    in_batches take_over "$@"
  else
    in_batches "event_$EVENT" "$@"
  fi
}
