# Runs commands at a chosen time. Load this file after place.bash.
# shellcheck shell=bash disable=SC2154  # bats and place.bash set these variables.

AT_TIME=${BASH_SOURCE[0]%/*}/at-time
WEEKDAYS='CRON_TZ=Europe/Berlin 7 3 * * 1-5'

# Runs a command on a host without saved state, at a time in Berlin in the year 2037. January 5 is a Monday.
at_time() { # 'MM-DD HH:MM:SS' COMMAND...
  DEXLOCK_STATE=$(mktemp -d "$PLACE/host.XXXXXX") TZ=Europe/Berlin "$AT_TIME" "2037-$1" "${@:2}"
}

backup_at() { # TIME [COMMAND...]
  local time=$1
  shift
  (($# > 0)) || set -- printenv DEXLOCK_DUE
  at_time "$time" dex-lock run --schedule "$WEEKDAYS" backup -- "$@"
}
