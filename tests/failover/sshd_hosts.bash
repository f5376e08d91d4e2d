# Lock servers for the hosts of hosts.bash that are nothing but an sshd, a shell and a directory each: s1 on a, s2 on
# b, s3 on c. To be loaded after hosts.bash.

load ../lib/sshd.bash
load ../lib/missing.bash

lock_servers() {
  local i host why
  why=$("$SSHD_FIXTURE" available) || skip_missing "$why"
  SSHD_DIR=$PLACE/sshd
  mkdir -m 700 "$SSHD_DIR"
  for i in 1 2 3; do
    TEST_SERVER_ADDRESS=$NETWORK.$i _sshd create "$i" 22 "AuthorizedKeysFile $SSHD_DIR/client_key.pub"
    TEST_SERVER_ADDRESS=$NETWORK.$i _sshd add-host "$i" "s$i" "$SSHD_DIR"
    sshd_starts "$(_host "$i")"
  done
  for host in a b c; do eventually grep -q '^Server listening on' "$PLACE/sshd-$host.err"; done
  export DEXLOCK_CONF=$PLACE/conf
  write_conf "$DEXLOCK_CONF" s1 s2 s3
  dex-lock init-lock
}

sshd_starts() { # HOST
  beside "sshd-$1" _in_words "$1" "$SSHD_FIXTURE" run "$SSHD_DIR/$(_number "$1")"
}

_host() {
  case $1 in 1) echo a ;; 2) echo b ;; 3) echo c ;; esac
}
