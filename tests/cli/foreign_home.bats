# A worker has dropped its privileges, but HOME still names root's private directory.
bats_require_minimum_version 1.5.0

setup() {
  load ../lib/place.bash
  place_setup
  [ "$EUID" -eq 0 ] || skip "needs root"
  unshare --mount true || skip "needs a mount namespace"
  setpriv --reuid 65533 --regid 65533 --clear-groups dex-lock --version >/dev/null ||
    skip "others may not run the program here"
  SHARED=$(mktemp -d /tmp/dex-lock-home.XXXXXX)
  chmod 755 "$SHARED"
  install -d -m 700 "$SHARED/root"
  install -d -o 65533 -m 700 "$SHARED/own" "$SHARED/tmp"
  write_script worker <<'END'
mount --bind "$1/tmp" /var/tmp || exit
home=$1/root
shift
exec setpriv --reuid 65533 --regid 65533 --clear-groups \
  env -u DEXLOCK_STATE -u DEXLOCK_CONF -u XDG_CONFIG_HOME HOME="$home" "$@" dex-lock run --try job -- echo ran
END
}

teardown() {
  place_teardown
  [ -z "${SHARED-}" ] || rm -rf "$SHARED"
}

job_with() {
  unshare --mount worker "$SHARED" "$@"
}

@test "the error names the variable if root's files could select the locks" {
  run -125 job_with
  [[ $output == *"because HOME leads into a private directory of user 0"*DEXLOCK_CONF* ]]
  run -125 job_with XDG_CONFIG_HOME="$SHARED/root/config"
  [[ $output == *"because XDG_CONFIG_HOME leads"* ]]
  run -125 job_with DEXLOCK_SERVERS=127.0.0.1:21000
  [[ $output == *"because HOME leads"* ]]
}

@test "the job runs, with a state directory of its own, if the locks are named in full" {
  install -D -m 644 <(echo "dir:$SHARED/own/store") "$SHARED/conf/lock_servers"
  for setting in DEXLOCK_SERVERS="dir:$SHARED/own/store" DEXLOCK_CONF="$SHARED/conf"; do
    run -0 job_with "$setting"
    [ "$output" = ran ]
  done
  run -0 job_with DEXLOCK_LOCAL=1 DEXLOCK_STATE="$SHARED/own/state"
  compgen -G "$SHARED/tmp/dex-lock-65533/*/state"
}
