# The checks of verify-port --server and --client share this file. They must run on ksh88 and on a small BusyBox, so they
# do without mktemp, ps, tr, `date +%s` and fractions of a second.

# shellcheck disable=SC2034  # The other files use these variables.
set -f
LC_ALL=C
export LC_ALL
place='' code=0

# enter_scratch PARENT creates $place, which is removed at the end.
enter_scratch() {
  if ! cd "$1" || ! mkdir -m 700 "dex-lock-port.$$"; then
    echo "verify-port: cannot create a directory in $1; check that it exists and that you can write to it" >&2
    exit 73
  fi
  place=$(pwd)/dex-lock-port.$$
  cd "$place" || exit 73
  uname -srm
}

# ksh88 would run a trap that a function has set when that function returns.
trap 'code=$?; cd /; [ -z "$place" ] || rm -rf "$place"; exit "$code"' EXIT
trap 'exit 130' INT TERM HUP

# same ACTUAL EXPECTED
same() {
  [ "$1" != "$2" ] || return 0
  printf 'expected: %s\nreceived: %s\n' "$2" "$1"
  return 1
}
