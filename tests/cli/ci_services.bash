# The setup that the tests of the GitHub Action and the GitLab template share.
# They use a native server. To use another one, set CI_TEST_SERVERS.

load ../lib/place.bash
load ../lib/recipes.bash
load ../lib/missing.bash

ci_setup() {
  command -v node >/dev/null || skip_missing "Node.js is not installed"
  place_setup
  # These tests may themselves be running on a CI service.
  unset "${!GITHUB_@}" "${!INPUT_@}" "${!STATE_@}" "${!LOCK_@}" DEX_LOCK_ACTION_JOB_KEY
  export TOP no_proxy=127.0.0.1
  start_server
  configured "${CI_TEST_SERVERS:-unix:$PLACE/a.sock}"
}

start_server() {
  serve a --listen "unix:$PLACE/a.sock"
}

stop_server() {
  kill "${PID[a]}"
  status_of a
}

is_free() { # [LOCK]
  dex-lock run --try "${1:-staging}" -- true
}

is_reserved() {
  dex-lock show --json staging | grep -q '"reservations":\[{'
}

# Prints since_ms or until_ms of the reservation of staging.
reservation() { # FIELD
  dex-lock show --json staging | grep -o "\"$1\":[0-9]*" | sed -n '1s/.*://p'
}

has_passed() { # MILLISECONDS_SINCE_1970
  (($(date +%s%3N) > $1))
}

# Creates the program `ahead SECONDS COMMAND...`, which runs COMMAND with a dex-lock whose wall clock is fast.
# shellcheck disable=SC2016
write_ahead() {
  command -v faketime >/dev/null || skip_missing "faketime is not installed"
  mkdir ahead
  cat >ahead/dex-lock <<END
#!/bin/sh
export BATS_RUN_TMPDIR='$BATS_RUN_TMPDIR'
exec '$TOP/tests/lib/at-time' "\$(date -d "+\$AHEAD seconds" '+%F %T')" '$DEXLOCK_BIN/dex-lock' "\$@"
END
  chmod +x ahead/dex-lock
  write_script ahead <<<'export AHEAD=$1 PATH=$PLACE/ahead:$PATH; shift; exec "$@"'
}

# Creates release.tar.gz with the layout of packaging/release, serves it at $url, and sets $checksum.
# Its program appends each command to the file `calls`.
serve_archive() {
  local top=dex-lock-1.2.3-linux-x86_64
  mkdir -p "$top/bin"
  write_script archived <<<"echo \"\$1\" >>'$PLACE/calls'; exec '$DEXLOCK_BIN/dex-lock' \"\$@\""
  mv bin/archived "$top/bin/dex-lock"
  tar -czf release.tar.gz "$top"
  beside web python3 -u -m http.server --bind 127.0.0.1 0
  eventually grep -q 'http://.*/)' web.out
  # shellcheck disable=SC2034  # The tests use both.
  url=$(grep -o 'http://.*/' web.out)release.tar.gz checksum=$(sha256sum release.tar.gz | cut -c-64)
}

# Runs COMMAND without a configuration, and once for each way to select local locks.
refuses_local_locks() { # COMMAND...
  local setting
  one_store
  run ! env -u DEXLOCK_CONF "$@"
  # shellcheck disable=SC2154  # bats sets it.
  [[ $output == *'no lock servers are configured'* ]]
  for setting in DEXLOCK_LOCAL=1 "DEXLOCK_CONF=$PLACE/conf" "DEXLOCK_SERVERS=\"DIR:$PLACE/d\"" \
    "DEXLOCK_SERVERS=unix:$PLACE/a.sock dir:$PLACE/e dir:$PLACE/f"; do
    run -1 env -u DEXLOCK_CONF "$setting" "$@"
    [[ $output == *'local locks and dir: stores do not keep other runners out'* ]]
  done
}
