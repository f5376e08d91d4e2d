# Three native servers with the certificates and the permissions file of the page.

block_with() { # TEXT
  awk -v text="$1" '/^```/ { if (inside && index(block, text)) printf "%s", block; inside = !inside; block = ""; next }
    { block = block $0 "\n" }' "$TOP/docs/server.md"
}

# The page's server stays in the foreground, so this starts it in the background and prints its log so far.
dex-lock() {
  if [ "$1" = serve ]; then
    beside lock1 dex-lock "$@"
    eventually listens_or_ended lock1
    grep -v 'open files is too low' "$PLACE/lock1.err"
  else
    command dex-lock "$@"
  fi
}

start() { # NUMBER OPTION...
  serve "lock$1" --listen "${ADDRESSES[$1 - 1]}" --tls-certificate "lock$1.pem" --tls-key "lock$1.key" \
    --tls-authority ca.pem "${@:2}"
}

system_configuration
mapfile -t ADDRESSES < <("$TOP/tests/lib/free-port" 3 | sed 's|^|tls://127.0.0.1:|')
stands_for /srv/locks "$PLACE/store-lock1"
stands_for tls://0.0.0.0:7411 "${ADDRESSES[0]}"
block_with lock-ca | sed 's/DNS:$name/IP:127.0.0.1/' | sh -e 2>"$PLACE/openssl.err"

before_connect_the_clients() {
  local number
  for number in 1 2 3; do stands_for "tls://lock$number:7411" "${ADDRESSES[number - 1]}"; done
  start 2
  start 3
  configured "${ADDRESSES[@]}"
  cp web1.pem web1.key ca.pem "$DEXLOCK_CONF"
  printf 'tls_certificate web1.pem\ntls_key web1.key\ntls_authority ca.pem\n' >"$DEXLOCK_CONF/options"
  eventually init-lock
}

before_permissions() {
  local number
  varies 'tls://lock\d:7411'
  block_with 'PREFIXES OF LOCKS' >permissions
  for number in 1 2 3; do
    kill "${PID[lock$number]}"
    status_of "lock$number" >/dev/null
    start "$number" --permissions permissions
  done
}
