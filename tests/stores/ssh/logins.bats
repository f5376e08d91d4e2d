# Logins that bring no lock server: what people are told, and which way round is found.
bats_require_minimum_version 1.5.0

setup() {
  load ../../lib/ssh_locks.bash
  locks_setup
  write_conf "$DEXLOCK_CONF" s1
}

teardown() {
  locks_teardown
}

@test "a login file that starts another program: its words are shown, and where to look" {
  printf 'echo "Welcome to \033[1mfish"\nexec cat >/dev/null\n' | server_profile 1
  run -1 --separate-stderr within 60 get-lock x
  [[ $stderr == *"s1: no answer yet (its last output was 'Welcome to [1mfish'); check where \`ssh s1 true\` hangs"* ]]
  run -1 within 60 dex-lock status --patience 2
  [[ $output == *"no handshake from a lock server within 2 s (its last output was 'Welcome to [1mfish'); check where"* ]]
}

# The second job adds its login within 8 seconds, and gives up after 15.
# bats test_tags=timed
@test "a job that gives up says how long it waited for other logins" {
  local first
  init-lock x
  export DEXLOCK_STATE=$BATS_TEST_TMPDIR/new
  sshd_pause 1
  dex-lock run x -- true 2>/dev/null 3>&- &
  first=$!
  wait_for 60 grep -rqs '^pending ' "$DEXLOCK_STATE"
  run -124 within 60 dex-lock run --try y -- true
  sshd_resume 1
  wait "$first"
  [[ $output == *"this login first waited "*" s for other logins of this user"* ]]
}

@test "a login that refuses: its reason is shown, on whatever stream it comes" {
  local stream
  for stream in 1 2; do
    echo "echo 'no logins before ten' >&$stream; exit 1" | server_profile 1
    run -1 --separate-stderr within 60 get-lock x
    [[ $stderr == *"s1: the remote command exited with status 1 (no logins before ten)"* ]]
  done
}

# The user's other sessions go through one connection, whose server side has stopped without a word.
@test "a master connection that is dead is gone round" {
  printf 'Host *\n  ControlPath %s/master\n' "$BATS_TEST_TMPDIR" >>"$SSHD_DIR/ssh_config"
  get-lock --print-token x
  ssh -F "$SSHD_DIR/ssh_config" -o ControlMaster=yes -f -N s1 3>&- 4>&-
  local listener pid
  listener=$(<"$SSHD_DIR/1/listener")
  for pid in $(sshd_pids 1); do
    [ "$pid" = "$listener" ] || kill -STOP "$pid"
  done
  run -0 --separate-stderr within 60 dex-lock run y true
  wait_for 60 get-lock x
  ssh -F "$SSHD_DIR/ssh_config" -O check s1
  ssh -F "$SSHD_DIR/ssh_config" -O exit s1
}

@test "a refusal at the second address does not end a slow login at the first" {
  unshare --mount true || skip "the test needs a mount namespace"
  printf '127.0.0.1 two.test\n127.0.0.2 two.test\n' >"$BATS_TEST_TMPDIR/hosts"
  cat >"$BATS_TEST_TMPDIR/ssh" <<END
#!/bin/sh
case " \$* " in
  *' -G '*) printf 'hostname two.test\nport 22\n'; exit ;;
  *' HostName=127.0.0.2 '*) echo refused >"$BATS_TEST_TMPDIR/second"; echo 'Permission denied (publickey).' >&2; exit 255 ;;
esac
exec ${DEXLOCK_SSH:-ssh} "\$@"
END
  chmod +x "$BATS_TEST_TMPDIR/ssh"
  within 60 dex-lock run x -- true
  echo 'sleep 5' | server_profile 1
  # shellcheck disable=SC2016
  DEXLOCK_SSH=$BATS_TEST_TMPDIR/ssh within 60 unshare --mount sh -c \
    'mount --bind "$0" /etc/hosts && exec dex-lock run x -- true' "$BATS_TEST_TMPDIR/hosts"
  [ -e "$BATS_TEST_TMPDIR/second" ]
}

@test "a command that gives up during its logins to three addresses does not block the next one" {
  unshare --mount true || skip "the test needs a mount namespace"
  printf '127.0.0.%s three.test\n' 1 2 3 >"$BATS_TEST_TMPDIR/hosts"
  # Only the last address works, and its login lasts until the first command has exited.
  cat >"$BATS_TEST_TMPDIR/ssh" <<END
#!/bin/sh
case " \$* " in
  *' -G '*) printf 'hostname three.test\nport 22\n'; exit ;;
  *' -O '*) exit 255 ;;
  *' HostName=127.0.0.3 '*) touch "$BATS_TEST_TMPDIR/third" ;;
  *) exec timeout 100 sh -c 'while [ -d "$BATS_TEST_TMPDIR" ]; do sleep 1; done' ;;
esac
until [ -e "$BATS_TEST_TMPDIR/exited" ]; do sleep 0.1; done
exec ${DEXLOCK_SSH:-ssh} -o HostName=127.0.0.1 -o HostKeyAlias=s1 "\$@"
END
  chmod +x "$BATS_TEST_TMPDIR/ssh"
  # shellcheck disable=SC2016
  local with_hosts=(within 60 unshare --mount sh -c 'mount --bind "$0" /etc/hosts && exec "$@"' "$BATS_TEST_TMPDIR/hosts")
  within 60 dex-lock run x -- true
  DEXLOCK_SSH=$BATS_TEST_TMPDIR/ssh run -1 "${with_hosts[@]}" dex-lock status --patience 8
  [ -e "$BATS_TEST_TMPDIR/third" ]
  touch "$BATS_TEST_TMPDIR/exited"
  DEXLOCK_SSH=$BATS_TEST_TMPDIR/ssh "${with_hosts[@]}" dex-lock status --patience 20
}

@test "a slow login is not repeated at an address for which ssh would choose another key" {
  unshare --mount true || skip "the test needs a mount namespace"
  printf '127.0.0.1 two.test\n127.0.0.2 two.test\n' >"$BATS_TEST_TMPDIR/hosts"
  sed -i "s/HostName .*/HostName two.test/; /IdentityFile/d" "$SSHD_DIR/ssh_config"
  printf 'Match host two.test\n  IdentityFile %s\n' "$SSHD_DIR/client_key" >>"$SSHD_DIR/ssh_config"
  printf '#!/bin/sh\necho "$*" >>"%s/calls"\nexec ssh "$@"\n' "$BATS_TEST_TMPDIR" >"$BATS_TEST_TMPDIR/ssh"
  chmod +x "$BATS_TEST_TMPDIR/ssh"
  # shellcheck disable=SC2016
  local with_hosts=(within 60 unshare --mount sh -c 'mount --bind "$0" /etc/hosts && exec "$@"' "$BATS_TEST_TMPDIR/hosts")
  "${with_hosts[@]}" dex-lock run x -- true
  echo 'sleep 5' | server_profile 1
  DEXLOCK_SSH=$BATS_TEST_TMPDIR/ssh "${with_hosts[@]}" dex-lock run x -- true
  grep -q 'HostName=.* -G ' "$BATS_TEST_TMPDIR/calls"
  [ "$(grep HostName= "$BATS_TEST_TMPDIR/calls" | grep -vc -- ' -G ')" = 0 ]
}

@test "the server's banner is not quoted as the cause of an error" {
  echo 'All activity is logged.' >"$BATS_TEST_TMPDIR/banner"
  echo "Banner $BATS_TEST_TMPDIR/banner" >>"$SSHD_DIR/1/sshd_config"
  sshd_stop 1
  sshd_start 1
  run -0 ssh -F "$SSHD_DIR/ssh_config" -o LogLevel=INFO s1 true
  [[ $output == *'is logged'* ]]
  echo 'exit 1' | server_profile 1
  run -1 within 60 get-lock x
  [[ $output == *"s1: the remote command exited with status 1; check"* ]]
}
