# Finds the keepers of $DEXLOCK_STATE, and their sessions.
#
#   keepers                  prints their process IDs
#   one_keeper, no_keeper
#   kept_sessions            prints the process IDs of their ssh clients, without those that only print settings
#   has_kept_sessions COUNT
#   keeper_socket            prints the path of the socket

keepers() {
  local pid
  for pid in $(pgrep -f '^[^ ]*dex-lock keeper'); do
    if grep -qszFx "DEXLOCK_STATE=$DEXLOCK_STATE" "/proc/$pid/environ"; then echo "$pid"; fi
  done
}

one_keeper() {
  [ "$(keepers | wc -l)" -eq 1 ]
}

no_keeper() {
  [ -z "$(keepers)" ]
}

kept_sessions() {
  local keeper
  for keeper in $(keepers); do pgrep -P "$keeper" -f ' exec env ' || true; done
}

has_kept_sessions() {
  [ "$(kept_sessions | wc -l)" -eq "$1" ]
}

keeper_socket() {
  find "$DEXLOCK_STATE" -type s -name 'keeper-*' | grep .
}
