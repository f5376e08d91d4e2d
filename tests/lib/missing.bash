# Skips a case that lacks something which can be installed. With DEXLOCK_STRICT=1, the case fails instead.
#
#   skip_missing REASON [ADVICE]   ends the case; the default advice is to run tests/harness/install
#   needs_plugin NAME              does so unless dex-lock can use this kind of store
#
# Use plain `skip` for a missing privilege or kernel feature.

skip_missing() {
  local message status=0
  message=$("${BASH_SOURCE[0]%/*}/skip-missing" "$@") || status=$?
  [ "$status" -ne 77 ] || skip "${message#skipped: }"
  echo "$message" >&2
  exit 1
}

needs_plugin() {
  ! compgen -G "$DEXLOCK_BIN/../lib/dex-lock/libdexlock_$1*.so" >/dev/null || return 0
  if ! ldd "$DEXLOCK_BIN/dex-lock" &>/dev/null; then # The static program contains all other stores.
    [ "$1" != etcd ] || skip "the static program lacks etcd"
  elif [ "$1" = etcd ] && [ -n "${DEXLOCK_SANITIZED-}" ]; then
    skip "the sanitized build lacks etcd"
  else
    skip_missing "the $1 plugin is not built"
  fi
}
