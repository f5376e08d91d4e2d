# shellcheck shell=bash
# The dashboard runs until it is stopped, so it runs beside the page's shell, on a free port.

dex-lock() {
  beside dashboard dex-lock "$@" --listen "$listen" --patience "$PATIENCE"
  eventually grep -q http "$PLACE/dashboard.err" "$PLACE/dashboard.out"
  cat "$PLACE/dashboard.err" "$PLACE/dashboard.out"
}

curl() {
  eventually has_read_locks "$@" && cat "$PLACE/response"
}

has_read_locks() {
  command curl "$@" >"$PLACE/response" && grep -q '^dexlock_lock_held' "$PLACE/response"
}

listen=127.0.0.1:$("$TOP/tests/lib/free-port")
stands_for 127.0.0.1:7480 "$listen"
export no_proxy=127.0.0.1
one_store
command dex-lock run --timeout 5m backup -- true
