# A real S3 server for bats files. The tests of a file share it, and each test gets a bucket of its own.
#
#   s3_setup_file [KIND], s3_teardown_file   ../servers/s3 lists the kinds
#   s3_setup                                 creates $bucket, and points dex-lock at $s3_entry, which is on $s3_endpoint
#   s3 VERB ARG...                           runs a verb of ../servers/s3, such as restart
#
# To run a file on SeaweedFS instead of MinIO, set S3_TEST_SERVER=seaweedfs.
# shellcheck shell=bash disable=SC2034,SC2120  # The tests use the variables, and most take the default kind.

# shellcheck source=missing.bash
source "${BASH_SOURCE[0]%/*}/missing.bash"

# The server must not inherit PLACE, because cluster_teardown kills the processes that have it.
s3() {
  env -u PLACE "${BASH_SOURCE[0]%/*}/../servers/s3" "$1" "$S3_DIR" "${@:2}" 3>&-
}

s3_setup_file() {
  local why
  S3_DIR=$(mktemp -d "$BATS_FILE_TMPDIR/s3.XXXXXX")
  export S3_DIR S3_MISSING=
  if ! why=$("${BASH_SOURCE[0]%/*}/../servers/s3" available "$@" 2>&1); then
    S3_MISSING=$why
    [[ $why == *"is not installed" ]]
  elif ! compgen -G "$DEXLOCK_BIN/../lib/dex-lock/libdexlock_s3*.so" >/dev/null && ldd "$DEXLOCK_BIN/dex-lock" &>/dev/null; then
    S3_MISSING="the s3 plugin is not built"
  else
    s3 start 0 "$@" >/dev/null
  fi
}

s3_teardown_file() {
  [ -z "${S3_DIR-}" ] || s3 stop
}

s3_setup() {
  [ -z "$S3_MISSING" ] || skip_missing "$S3_MISSING"
  bucket=test-$BATS_TEST_NUMBER
  s3_entry=$(s3 bucket "$bucket")
  s3_endpoint=$(<"$S3_DIR/endpoint")
  unset verbose DEXLOCK_SERVERS "${!AWS_@}" "${!DEXLOCK_AWS_@}"
  # shellcheck source=/dev/null
  source "$S3_DIR/env"
  export PATH=$DEXLOCK_BIN:$PATH HOME=$BATS_TEST_TMPDIR/home
  export DEXLOCK_CONF=$BATS_TEST_TMPDIR/conf DEXLOCK_STATE=$BATS_TEST_TMPDIR/here
  mkdir -p "$DEXLOCK_CONF" "$HOME"
  echo "$s3_entry" >"$DEXLOCK_CONF/lock_servers"
}
