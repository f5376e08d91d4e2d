# The static program against a real MinIO with TLS. Run this file with static-commands.
# shellcheck disable=SC2154  # s3_setup sets s3_entry.

bats_require_minimum_version 1.5.0
load ../../lib/place.bash
load ../../lib/s3.bash

setup_file() { s3_setup_file minio-tls; }
teardown_file() { s3_teardown_file; }

setup() {
  place_setup
  s3_setup
  unset DEXLOCK_CONF
  export AWS_CA_BUNDLE=$S3_DIR/ca.crt DEXLOCK_SERVERS=$s3_entry
}

teardown() {
  place_teardown
}

@test "two clients with no saved state share a lock" {
  DEXLOCK_STATE=$PLACE/a beside holder dex-lock run handed -- \
    sh -c 'echo $DEXLOCK_TOKEN >first; until [ -e enough ]; do sleep 0.05; done'
  eventually test -s first
  DEXLOCK_STATE=$PLACE/b beside waiter dex-lock run handed -- sh -c 'echo $DEXLOCK_TOKEN >second'
  eventually grep -q waiting waiter.err
  [ ! -e second ]
  touch enough
  [ "$(status_of holder)" -eq 0 ]
  [ "$(status_of waiter)" -eq 0 ]
  [ "$(<second)" -gt "$(<first)" ]
}

@test "it works alone in a root directory, as in a container" {
  [ "$EUID" -eq 0 ] || skip "needs root"
  ! ldd "$DEXLOCK_BIN/dex-lock" &>/dev/null || skip "needs the static program"
  mkdir -p root/{dev,proc} && mkdir -m 777 root/state
  cp "$DEXLOCK_BIN/dex-lock" "$AWS_CA_BUNDLE" root
  run -0 unshare --mount sh -ec 'mount --bind /dev root/dev; mount --bind /proc root/proc; exec "$@"' - \
    env DEXLOCK_STATE=/state/own AWS_CA_BUNDLE=/ca.crt \
    chroot --userspec 61234:61234 root /dex-lock run alone /dex-lock --version
  [[ $output == *"dex-lock "[0-9]* ]]
  [[ $(dex-lock list) == *alone* ]]
}
