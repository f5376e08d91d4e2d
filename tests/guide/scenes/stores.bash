# shellcheck shell=bash
# What the scenes of etcd, PostgreSQL, Kubernetes and S3 share.

# shellcheck source=repeat.bash
source "$TOP/tests/guide/scenes/repeat.bash"

export no_proxy='*' NO_PROXY='*'
# A grant that is confirmed too late is repeated with the next token.
varies '(?m:^[1-9]$)'
varies 'token \d{1,3}\b'

# A scene sets these patterns to the part of the output that shows that its server has replied.
DOCTOR_SHOWS='' STATUS_SHOWS='reachable: a majority'

dex-lock() {
  case $1 in
    run) without_delay_notices command dex-lock "$@" ;;
    doctor) repeat_until "$DOCTOR_SHOWS" command dex-lock "$@" --patience "$PATIENCE" ;;
    status) repeat_until "$STATUS_SHOWS" command dex-lock "$@" --patience "$PATIENCE" ;;
    restored) repeat_until '^tokens continue' command dex-lock "$@" ;;
    database) repeat_until '^(after )?a failover' command dex-lock "$@" ;;
    init-lock) repeat_until '^$' command dex-lock "$@" ;;
    *) command dex-lock "$@" ;;
  esac
}

# A successful run can report a long wait or a slow release. Warnings and failures are still shown.
without_delay_notices() {
  if "$@" 2>"$PLACE/notices"; then
    sed -n '/^dex-lock: warning/p' "$PLACE/notices"
  else
    cat "$PLACE/notices"
    return 1
  fi
}
