# verify-port --client runs the shell client against a stand-in for ssh, and then against real gateways if you name some.

# shellcheck disable=SC2154,SC2317  # verify-port and common.sh set the variables, and check() calls the functions.
commands=$here/bin
[ -d "$commands" ] || commands=$here/../bindings/sh/bin
real_conf='' real_ssh=${DEXLOCK_SSH-}
if [ $# -gt 1 ] && ! real_conf=$(cd "$2" && pwd); then
  echo "verify-port: cannot enter $2; name the directory that contains lock_servers and gateways" >&2
  exit 64
fi

# returns STATUS COMMAND ARGUMENT... runs a command of the client, and sets $token to its output.
returns() {
  expected=$1 name=$2
  shift 2
  ${VERIFY_SHELL:+"$VERIFY_SHELL"} "$commands/$name" "$@" >token
  same "$name exits with $?" "$name exits with $expected" && token=$(cat token)
}

# The stand-in grants every request and logs it. A file makes a gateway fail or hang.
write_stand_in() {
  cat >ssh <<'END'
#!/bin/sh
case "$*" in -V) exit 0 ;; *first.invalid*) gateway=first ;; *) gateway=second ;; esac
[ ! -f $gateway.down ] || exit 255
[ ! -f $gateway.hung ] || exec sleep 60
while read key value; do
  case $key in call) call=$value ;; timeout) lease=$value ;; stop_timeout) stop=$value ;; esac
done
echo $gateway $call >last_call
case $call in check | release) verdict=done ;; *) verdict=held ;; esac
echo dex-lock-stop $stop
echo dex-lock-gateway-1 $verdict abcdefabcdefabcdefabcdef 0123456789abcdef01234567 281474976710657 $lease end
END
  chmod +x ssh
  mkdir conf
  echo 'first.invalid "second.invalid" # a comment' >conf/lock_servers
}

last_call_was() { same "$(cat last_call)" "$1"; }

holds_a_lock() {
  returns 0 init-lock a && : >second.down &&
    returns 0 get-lock --print-token a 300 0 20 && same "$token" 281474976710657 &&
    returns 0 get-lock a 300 0 20 && last_call_was 'first renew' &&
    returns 0 release-lock a && last_call_was 'first release'
}

changes_gateway() {
  returns 0 get-lock b 300 0 20 && mv second.down first.down &&
    returns 0 get-lock b 300 0 20 && last_call_was 'second transfer'
}

# A busy machine may need several attempts for a lease this short.
reports_a_gap() {
  for _ in 1 2 3 4 5 6 7 8 9 10; do
    returns 0 get-lock c 5 || continue
    sleep 5
    returns 1 get-lock c 5
    return
  done
  return 1
}

gives_up_on_ssh() {
  : >second.hung
  sleep 40 &
  limit=$!
  returns 1 get-lock d 5
  result=$?
  kill -9 "$limit" || { echo 'get-lock waited for ssh' && result=1; }
  wait "$limit"
  return "$result"
}

excludes_another_owner() {
  set -- "verify-port.$$" 300 0 20
  returns 0 get-lock --print-token --owner one "$@" && first=$token &&
    returns 1 get-lock --owner two "$@" && returns 0 get-lock --owner one "$@" && returns 0 release-lock --owner one "$1" &&
    returns 0 get-lock --print-token --owner two "$@" && [ "$token" != "$first" ]
  result=$?
  for owner in one two; do returns 0 release-lock --owner "$owner" "$1" || result=1; done
  return "$result"
}

gateways_answer() { returns 0 init-lock "verify-port.$$"; }

enter_scratch "${TMPDIR:-/tmp}"
write_stand_in
unset DEXLOCK_GROUP DEXLOCK_OWNER DEXLOCK_SERVERS
DEXLOCK_CONF=$place/conf DEXLOCK_STATE=$place DEXLOCK_SSH=$place/ssh
export DEXLOCK_CONF DEXLOCK_STATE DEXLOCK_SSH
check "a script acquires, renews and releases a lock" holds_a_lock
[ "$failed" -eq 0 ] || exit 1
check "a holder moves to the next gateway when one fails" changes_gateway
check "a call after the end of the lease reports the loss" reports_a_gap
check "get-lock returns although ssh hangs" gives_up_on_ssh
if [ -z "$real_conf" ]; then
  echo "skip  ssh and real gateways; name a configuration directory to check them"
else
  DEXLOCK_CONF=$real_conf DEXLOCK_SSH=$real_ssh
  check "a real gateway answers" gateways_answer
  check "a lock held through a real gateway excludes another owner" excludes_another_owner
fi
