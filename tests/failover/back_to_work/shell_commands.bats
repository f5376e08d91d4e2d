# The commands of back-to-work on the shell client, as its release file has them.
bats_require_minimum_version 1.5.0
load ../../lib/place.bash
load ../../lib/served.bash
load ../../lib/sshd.bash
load ../../lib/shell_client.bash

setup_file() {
  cd "$BATS_FILE_TMPDIR" || return
  "$BATS_TEST_DIRNAME/../../../packaging/release" --shell-only --output dist
  tar -xf dist/dex-lock-sh-*.tar
  mv dex-lock-sh-* client
  mkdir busybox
  busybox --install -s busybox
  ln -s "$(command -v ssh)" busybox
  sed -i "1c#!$PWD/busybox/sh" client/{bin,compat}/*
}

setup() {
  place_setup
  tcp_server first
  _client_setup
  export DEXLOCK_SSH=$BATS_TEST_DIRNAME/../../lib/direct-gateway
}

teardown() {
  sshd_teardown
  place_teardown
}

# Gives the node its own directory of links, next to a monitor. It has only BusyBox and ssh.
add_node() { # NAME
  mkdir -p "$1"/{dex-lock,back-to-work,tools}
  ln -s "$BATS_FILE_TMPDIR"/client/compat/dex-* "$1/dex-lock"
  cp -R "$CLIENT/conf" "$1/dex-lock"
  cp "$BATS_TEST_DIRNAME/../../lib/back-to-work-monitor" "$1/back-to-work/monitor"
  printf '#!/bin/sh\necho %s.example.org\n' "$1" >"$1/tools/uname"
  chmod +x "$1/tools/uname"
}

on() { # NAME COMMAND ARGUMENT...
  env PATH="$PLACE/$1/dex-lock:$PLACE/$1/tools:$BATS_FILE_TMPDIR/busybox" DEXLOCK_STATE="$PLACE/$1/state" "${@:2}" 3>&- 4>&-
}

status_is() { # NAME PATTERN
  # shellcheck disable=SC2053  # This is a pattern.
  [[ $(cat "$1/dex-lock/temp/web_htsp") == $2 ]]
}

@test "the status file names the holder and the previous holder, and calls are silent" {
  add_node alpha
  add_node beta
  on alpha dex-init web 600 5
  status_is alpha '-invalid- 0 0 -invalid-'
  run -0 on alpha dex-lock web 600 5 60 0
  [ -z "$output" ]
  status_is alpha 'alpha 1 * -invalid-'
  run -1 on beta dex-lock web 600 5 60 -1
  [ -z "$output" ]
  status_is beta 'alpha 1 * alpha'
  on alpha dex-release web
  status_is alpha '-invalid- 0 0 -invalid-'
  on beta dex-lock web 600 5 60 .example.org_priority
  on beta dex-lock web 600 5 60
  status_is beta 'beta 2 [1-9]* alpha'
  [ "$(on beta dex-previous web)" = alpha ]
  run -0 on alpha dex-show web
  [[ ${lines[0]} == 'here: '* && ${lines[1]} == *'held by '*@beta* ]]
  touch "$GATEWAYS"/s{1,2}/down
  run -1 on alpha dex-lock web 600 5 60 0
  [ -z "$output" ]
  verbose=1 run -1 on alpha dex-lock web 600 5 60 0
  [[ $output == *'through any gateway'* ]]
}

@test "a monitor that keeps calling after a loss does not release the lock while its package stops" {
  add_node alpha
  on alpha dex-lock web 600 300 60 0
  printf '#!/bin/sh\nexec /bin/date -d "7000 seconds" "$@"\n' >alpha/tools/date
  chmod +x alpha/tools/date
  run -1 on alpha dex-lock web 600 300 1
  began=$(now_ms)
  for _ in 1 2; do run -1 on alpha dex-lock web 600 300 1; done
  (($(now_ms) - began >= 2000)) # The monitor counts each of these calls as one PACE.
  status_is alpha '-invalid- 1 * alpha'
  dex-lock list web | grep -q '^web  *held  *1 '
  on alpha dex-release web
  on alpha dex-lock web 600 300 60
}

@test "a monitor whose longer stop timeout is refused gets the reason, and keeps the lock while its package stops" {
  add_node alpha
  on alpha dex-lock web 600 5 60 0
  touch "$GATEWAYS"/s{1,2}/old
  for seconds in 400 800; do
    printf '#!/bin/sh\nexec /bin/date -d "%s seconds" "$@"\n' "$seconds" >alpha/tools/date
    chmod +x alpha/tools/date
    run -1 on alpha dex-lock web 600 50 60
    [[ $output == *'remain 600 s and 5 s'*'older than 0.8.0'* ]]
  done
  rm "$GATEWAYS"/s{1,2}/old
  on alpha dex-lock web 600 50 60
  status_is alpha 'alpha 1 *'
  has_times web 600 50
}

@test "the node with the lower priority number comes first, and a delay does not shorten the lease" {
  add_node alpha
  add_node beta
  beside late env PATH="$PLACE/beta/dex-lock:$PATH" DEXLOCK_STATE="$PLACE/beta/state" DEXLOCK_OWNER=beta dex-lock web 600 0 60 600
  eventually compgen -G "$GATEWAYS/s1/state/state/owners/web/*"
  on alpha dex-lock web 600 0 60 0
  runs late
  # The clock jumps by most of the lease while the gateway waits.
  printf '#!/bin/sh\n[ ! -d %s ] || exec /bin/date -d "590 seconds" "$@"\nexec /bin/date "$@"\n' \
    "$GATEWAYS/s1/state/state/owners/other" >alpha/tools/date
  chmod +x alpha/tools/date
  on alpha dex-lock other 600 0 60 0.25
}

@test "wrong arguments and a missing configuration are refused" {
  add_node alpha
  for words in '-x 40 5 3' ../x 'web twenty' 'web 40 5 3 0 more'; do
    # shellcheck disable=SC2086  # These are several words.
    run -64 on alpha dex-lock $words
    [ "${#lines[@]}" = 1 ]
  done
  rm -r alpha/dex-lock/conf
  run -78 on alpha dex-init web 20 5
  [[ $output == *'conf is not a directory'* ]]
}

@test "a package moves after a crash, and only after both timeouts" {
  sshd_setup 2
  ssh_gateways
  unset DEXLOCK_SSH
  export JOURNAL=$PLACE/journal
  for node in alpha beta; do
    add_node "$node"
    beside "$node" env PATH="$PLACE/$node/tools:$BATS_FILE_TMPDIR/busybox" DEXLOCK_STATE="$PLACE/$node/state" \
      sh "$node/back-to-work/monitor" "$node" web 20 3 2 0
    eventually status_is "$node" 'alpha *'
  done
  eventually grep -q '^alpha held' journal
  kill -KILL -- "-${PID[alpha]}"
  eventually grep -q '^beta start' journal
  renewed=$(awk '$1 $2 == "alphaheld" { at = $3 } END { print at }' journal)
  (($(awk '$1 $2 == "betastart" { print $3; exit }' journal) - renewed >= 23000))
  status_is beta 'beta * alpha'
}

@test "lock-server-init passes a server without a store, and reports a damaged one" {
  command=$BATS_FILE_TMPDIR/client/bin/lock-server-init
  unset DEXLOCK_CONF
  run -0 "$command"
  [ -z "$output" ]
  tar -xzf "$BATS_TEST_DIRNAME/../../released/files-3.tar.gz" --no-same-owner
  mv files-3 "$HOME/.dex-lock"
  run -0 "$command" --verbose
  [[ $output == *'no part is missing'* ]]
  rm -r "$HOME"/.dex-lock/*.e1/held
  run -74 "$command"
  [[ $output == *'/held was removed; replace this server'* ]]
}

@test "a standby whose key is refused logs that once, with either client" {
  add_node shell
  mkdir -p full/dex-lock/conf
  ln -s "$DEXLOCK_BIN"/../libexec/dex-lock/compat/dex-* full/dex-lock
  echo s1 >full/dex-lock/conf/lock_servers
  printf '#!/bin/sh\necho "s1: Permission denied (publickey)." >&2\nexit 255\n' >refuse
  chmod +x refuse
  for node in shell full; do
    on "$node" dex-init web 20 5
    DEXLOCK_SSH=$PLACE/refuse run ! on "$node" dex-lock web 20 5 2 0
    [[ $output == *'Permission denied'* ]]
    DEXLOCK_SSH=$PLACE/refuse run ! on "$node" dex-lock web 20 5 2 0
    [ -z "$output" ]
  done
}
