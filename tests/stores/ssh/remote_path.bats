# Hosts whose files remote_path are written differently use one store on each server, or none.
# A host with an older version of dex-lock is one with a remote_path that means the directory that version would take.
bats_require_minimum_version 1.5.0

setup() {
  load ../../lib/ssh_locks.bash
  locks_setup
}

teardown() {
  locks_teardown
}

# with_path TEXT HOST CMD...: on that host, whose remote_path is TEXT without a newline.
with_path() {
  local text=$1 host=$2
  shift 2
  cp -r "$DEXLOCK_CONF" "$BATS_TEST_TMPDIR/conf.$host.new"
  printf %s "$text" >"$BATS_TEST_TMPDIR/conf.$host.new/remote_path"
  rm -rf "$BATS_TEST_TMPDIR/conf.$host"
  mv "$BATS_TEST_TMPDIR/conf.$host.new" "$BATS_TEST_TMPDIR/conf.$host"
  DEXLOCK_CONF=$BATS_TEST_TMPDIR/conf.$host on_host "$host" within 60 "$@"
}

# refused TEXT...: the latest run ended with 78 and one message that has each TEXT.
refused() {
  [ "$status" = 78 ]
  [ "$(grep -vc '^  ' <<<"$stderr")" = 1 ] # a message continues on indented lines
  local text
  for text; do
    [[ $stderr == *"$text"* ]]
  done
}

@test "a wrong remote_path leaves nothing on the servers if the configuration names its group" {
  echo 0123456789abcdef01234567 >"$DEXLOCK_CONF/group"
  run --separate-stderr with_path "$BATS_TEST_TMPDIR/wrong/locks" other get-lock x 600 0 15
  refused 'names group 0123456789abcdef01234567'
  [ ! -e "$BATS_TEST_TMPDIR/wrong" ]
}

@test "remote_path with a byte-order mark, in quotes, with a comment, with \$HOME: the directory that is meant" {
  get-lock x 600 0 15
  local text
  for text in $'\xef\xbb\xbflocks\r\n' '"locks"' 'locks # the place' "'~/locks' # ours"; do
    run -1 with_path "$text" other get-lock x 600 0 15
  done
  # shellcheck disable=SC2016
  run -1 with_path '$HOME/locks' other get-lock x 600 0 15
}

@test "remote_path with slashes in its comment, on lock servers that are new" {
  with_path 'new # see https://example.org/locks' one get-lock x 600 0 15
  run -1 with_path 'new' two get-lock x 600 0 15
}

@test "remote_path that no lock server can have" {
  run --separate-stderr with_path 'remote_path=/srv/locks' other get-lock x 600 0 15
  refused "remote_path=/srv/locks" "write only the directory"
  run --separate-stderr with_path 'C:\locks' other get-lock x 600 0 15
  refused "a Windows path"
  printf '/\0s\0r\0v\0' >"$DEXLOCK_CONF/remote_path"
  run --separate-stderr within 60 get-lock x 600 0 15
  refused "remote_path" "contains NUL bytes, so it is not UTF-8 text; save it as UTF-8, not UTF-16"
}

@test "a store that older versions made elsewhere: both places are named, nobody else gets its locks, and they can be moved" {
  with_path './"locks"' old get-lock x 600 0 15
  run --separate-stderr with_path '"locks"' new get-lock x 600 0 15
  refused "refers to './locks'" "read it as './\"locks\"'. Older clients may still be using the store there" "older versions"
  run --separate-stderr with_path 'locks' right get-lock x 600 0 15
  refused "refers to './locks'" "read it as './\"locks\"'. Older clients may still be using the store there" "older versions"

  remedy=${stderr#*\`}
  for server in 1 2 3; do
    (cd "$(server_home "$server")" && eval "${remedy%%\`*}")
  done
  run -1 with_path '"locks"' new get-lock x 600 0 15
  run -1 with_path 'locks' right get-lock x 600 0 15
  with_path 'locks' old get-lock x 600 0 15
  run -78 with_path './"locks"' older get-lock x 600 0 15
}

@test "where the right directory is in use, older versions cannot make a store beside it" {
  with_path $'\xef\xbb\xbflocks' new get-lock x 600 0 15
  run --separate-stderr with_path $'"./\xef\xbb\xbflocks"' old get-lock x 600 0 15
  refused "File exists"
  run -1 with_path 'locks' right get-lock x 600 0 15
}

@test "stores in both directories: neither is used until one is removed" {
  get-lock x 600 0 15
  with_path '"locks # the place"' old get-lock x 600 0 15
  run --separate-stderr with_path 'locks # the place' new get-lock x 600 0 15
  refused "'./locks'" "'./locks # the place'" "stop all jobs that use the locks"
  sshd_wait_idle 1 2 3
  for server in 1 2 3; do
    rm -r "$(server_home "$server")/locks # the place"
  done
  run -1 with_path 'locks # the place' new get-lock x 600 0 15
}

@test "remote_path is changed on one host: another directory is refused, and another spelling is not" {
  with_path locks one get-lock x 600 0 15
  run --separate-stderr with_path changed one get-lock another 600 0 15
  refused 'now leads to other locks than before' 'with remote_path changed'
  with_path ./locks/ one get-lock another 600 0 15
}

@test "dropping the user from the list is refused only if that leads to other locks" {
  local host server
  write_conf "$DEXLOCK_CONF" "$(id -un)"@s{1,2,3}
  for host in one two; do
    on_host "$host" dex-lock run x -- true
  done
  write_conf "$DEXLOCK_CONF" s1 s2 s3
  on_host one dex-lock run x -- true
  # Another account would have no store yet.
  for server in 1 2 3; do
    mv "$(server_home "$server")"/{locks,locks.old}
  done
  run -125 on_host two dex-lock run x -- true
  [[ $output == *'now leads to other locks than before'* ]]
}

# all_log_in_to COMMAND: each server's login script runs this command.
all_log_in_to() {
  for server in 1 2 3; do
    mkdir -p "$(server_home "$server")/app"
    server_profile "$server" <<<"$1"
  done
}

@test "a cd in a login script does not give a new host other locks" {
  get-lock x 600 0 15
  all_log_in_to 'cd app'
  run -1 --separate-stderr on_host new get-lock x 600 0 15
  [ -z "$stderr" ]
  # The command has used a majority of the servers.
  local home linked=0
  for home in "$SSHD_DIR"/[123]/home; do
    [ ! "$home/app/locks" -ef "$home/locks" ] || linked=$((linked + 1))
  done
  ((linked >= 2))
}

@test "a cd does not change the store of a server that has dex-lock, even behind a forced command" {
  all_log_in_to "PATH=$DEXLOCK_BIN:\$PATH"
  get-lock x 600 0 15
  all_log_in_to "PATH=$DEXLOCK_BIN:\$PATH; cd app"
  run -1 --separate-stderr on_host new get-lock x 600 0 15
  [ -z "$stderr" ]

  local home
  home=$(server_home 1)
  mkdir "$home/other" "$home/second"
  run -0 env -C "$home/other" HOME="$home" dex-lock acceptor --stdio locks </dev/null
  [[ $output == *" lmdb inc=$(<"$home/locks/incarnation") "* ]]
  DEXLOCK_SERVERS=dir:$home/second/locks on_host second init-lock
  run -1 env -C "$home/second" HOME="$home" dex-lock acceptor --stdio locks </dev/null
  [[ $output == *"there are two stores"* ]]
}

@test "an empty native store does not hide the one that a removed cd had selected" {
  for server in 1 2 3; do
    dex-lock acceptor --stdio "$(server_home "$server")/locks" </dev/null
  done
  all_log_in_to "PATH=$DEXLOCK_BIN:\$PATH"
  with_path app/locks old get-lock x 600 0 15
  run --separate-stderr on_host new get-lock x 600 0 15
  refused "may have put the locks in $(server_home 1)/app/locks"
}
