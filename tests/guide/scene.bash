# The functions that a scene can call, in addition to those of ../lib/place.bash. README.md explains scenes.
#
#   stands_for SHOWN REAL     replaces SHOWN with REAL in commands, and REAL with SHOWN in their output
#   varies PATTERN            lets text that matches this Python pattern stand for any other text that matches it
#   system_configuration      makes /etc/dex-lock stand for an empty directory, which is $DEXLOCK_CONF
#   three_servers             configures the native servers a, b and c, as tcp://lock1:23411 to tcp://lock3:23411
#   one_more_server NAME N    starts another one as tcp://lockN:23411, and sets $address
#   holding NAME ARGUMENT...  starts `dex-lock run ARGUMENT... -- NAME` as `beside` does, and waits until NAME runs
#   let_go NAME               makes that command exit with 0, and waits until the lock is released
#   finish                    a scene defines this function if it starts something that `beside` does not know

# shellcheck source=../lib/place.bash
source "${BASH_SOURCE[0]%/*}/../lib/place.bash"

TOP=$(cd "${BASH_SOURCE[0]%/*}/../.." && pwd)
export TZ=UTC LC_ALL=C.UTF-8 DEXLOCK_KEEPER_IDLE=0
: >"$PLACE/stands_for"
: >"$PLACE/varies"
trap 'set +e; finish; place_teardown' EXIT

finish() {
  :
}

sudo() {
  "$@"
}

stands_for() {
  printf '%s\t%s\n' "$1" "$2" >>"$PLACE/stands_for"
}

varies() {
  printf '%s\n' "$1" >>"$PLACE/varies"
}

system_configuration() {
  mkdir -p "$PLACE/conf"
  export DEXLOCK_CONF=$PLACE/conf
  stands_for /etc/dex-lock "$DEXLOCK_CONF"
}

one_more_server() {
  address=tcp://127.0.0.1:$("$TOP/tests/lib/free-port")
  serve "$1" --listen "$address"
  stands_for "tcp://lock$2:23411" "$address"
  stands_for "/srv/locks$2" "$PLACE/store-$1"
}

three_servers() {
  local name addresses=()
  system_configuration
  for name in a b c; do
    one_more_server "$name" $((${#addresses[@]} + 1))
    addresses+=("$address")
  done
  configured "${addresses[@]}"
}

holding() {
  local name=$1
  shift
  rm -f "$PLACE/$name.go" "$PLACE/$name.runs"
  write_script "$name" <<END
touch "$PLACE/$name.runs"
until [ -e "$PLACE/$name.go" ] || [ ! -d "$PLACE" ]; do sleep 0.2; done
END
  beside "$name" dex-lock run "$@" -- "$name"
  eventually test -e "$PLACE/$name.runs"
}

let_go() {
  touch "$PLACE/$1.go"
  status_of "$1" >/dev/null
}
