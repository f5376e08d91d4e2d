# Whose programs exclude each other on one machine: those of one user, or of all who share a store.
bats_require_minimum_version 1.5.0

setup() {
  load ../lib/place.bash
  place_setup
  empty_home
}

teardown() {
  place_teardown
  [ -z "${SHARED-}" ] || rm -rf "$SHARED"
}

# two_users: as_one and as_other run a command as two users, members of one group, neither of them root.
two_users() {
  [ "$EUID" -eq 0 ] || skip "needs root"
  setpriv --reuid 65533 --regid 65533 --clear-groups dex-lock --version >/dev/null ||
    skip "others may not run the program here"
  SHARED=$(mktemp -d /tmp/dex-lock-users.XXXXXX)
  chmod 755 "$SHARED"
  install -d -o 65533 -m 700 "$SHARED/one"
  install -d -o 65532 -m 700 "$SHARED/other"
}

as_one() {
  DEXLOCK_STATE=$SHARED/one setpriv --reuid 65533 --regid 65533 --groups 65530 "$@"
}

as_other() {
  DEXLOCK_STATE=$SHARED/other setpriv --reuid 65532 --regid 65532 --groups 65530 "$@"
}

@test "users of one machine: each has locks of its own, and run --verbose and status say so" {
  local_locks
  run -0 --separate-stderr dex-lock run --verbose job -- true
  [[ $stderr == *"lock scope: only user $(id -un) on this machine"* ]]
  run -0 --separate-stderr dex-lock run job -- true
  [ -z "$stderr" ]
  run -0 dex-lock status
  [[ $output == *"only user $(id -un) on this machine"* ]]
  one_store
  run -0 --separate-stderr dex-lock run --verbose job -- true
  [[ $stderr == *"lock scope: all clients of dir:$PLACE/store"* ]]
}

@test "a user without a password entry keeps its locks and its servers in calls that lack HOME" {
  two_users
  unshare --mount true || skip "needs a mount namespace"
  write_script session <<'END'
mount -t tmpfs none /var/tmp
exec setpriv --reuid 65533 --regid 65533 --clear-groups env -u DEXLOCK_STATE HOME="$1" sh -ec '
  export DEXLOCK_LOCAL=1
  get-lock --owner first job 600
  env -u HOME dex-lock run --try job -- echo "second holder" || echo "status $?"
  dex-lock run --try job -- echo "second holder" || echo "status $?"
  unset DEXLOCK_LOCAL
  mkdir -p ~/.config/dex-lock
  echo "dir:$HOME/store" >~/.config/dex-lock/lock_servers
  env -u HOME dex-lock status'
END
  run -0 unshare --mount session "$SHARED/one"
  [[ $output == *"status 124"*"status 124"*"dir:$SHARED/one/store"* ]]
}

@test "users of one machine share the locks of a directory that was made for their group" {
  two_users
  install -d -m 2770 -g 65530 "$SHARED/locks"
  mkdir "$SHARED/conf"
  echo "dir:$SHARED/locks" >"$SHARED/conf/lock_servers"
  export DEXLOCK_CONF=$SHARED/conf DEXLOCK_OWNER=me
  cd /
  init-lock
  as_one get-lock job
  run -1 as_other get-lock job
  run -1 get-lock job
  as_one release-lock job
  as_other get-lock job
  run -1 as_one get-lock job
  install -d -o 65531 -m 700 "$SHARED/third"
  run -77 --separate-stderr env DEXLOCK_STATE="$SHARED/third" setpriv --reuid 65531 --regid 65531 --clear-groups \
    get-lock job
  [[ $stderr == *"Permission denied"* ]]
}

@test "the user's list may hide the system's only if both lead to one group" {
  [ "$EUID" -eq 0 ] || skip "needs root"
  unshare --mount true || skip "needs a mount namespace"
  mkdir -p home/.config/dex-lock etc/dex-lock
  cp /etc/passwd etc
  echo "dir:$PWD/trial" >home/.config/dex-lock/lock_servers
  echo "dir:$PWD/real" >etc/dex-lock/lock_servers
  write_script session <<'END'
mount --bind etc /etc && exec "$@"
END
  run -125 unshare --mount session dex-lock run job -- true
  [[ $output == *"/etc/dex-lock is ignored because $PWD/home/.config/dex-lock comes first"* ]]
  ln -s trial real
  run -0 --separate-stderr unshare --mount session dex-lock run job -- true
  [ -z "$stderr" ]
}

@test "scripts without a #! line are rivals even if get-lock cannot tell them from subshells" {
  two_users
  echo 'setpriv --reuid 65533 --regid 65533 --clear-groups get-lock job 10m 0 60; echo $? >>statuses
until [ "$(wc -l <statuses)" = 2 ]; do sleep 0.05; done' >plain
  chmod +x plain
  DEXLOCK_LOCAL=1 DEXLOCK_STATE=$SHARED/one HOME=$SHARED/one run -0 within "$PATIENCE" bash -c './plain & ./plain & wait'
  [ "$(sort statuses | xargs)" = "0 1" ]
}

@test "a list of lock servers under a name that is not read is refused" {
  mkdir -p home/.config/dex-lock home/.config/dexlock
  echo 's1 s2 s3' >home/.config/dex-lock/lock_servers.txt
  run -78 --separate-stderr get-lock job
  [ "${#stderr_lines[@]}" = 1 ]
  [[ $stderr == *".config/dex-lock/lock_servers.txt"*"rename it to lock_servers"* ]]
  mv home/.config/dex-lock/lock_servers.txt home/.config/dexlock/lock_servers
  run -125 --separate-stderr dex-lock run job -- true
  [[ $stderr == *".config/dexlock/lock_servers"*"move it to"*".config/dex-lock"* ]]
  mv home/.config/dexlock/lock_servers home/.config/dex-lock
  echo "dir:$PLACE/store" >home/.config/dex-lock/lock_servers
  run -0 --separate-stderr dex-lock run job -- true
  [ -z "$stderr" ]
}
