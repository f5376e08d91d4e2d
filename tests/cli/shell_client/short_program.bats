# The short program that the direct mode sends for reads and writes. The one server is a local process, whose input is recorded.
bats_require_minimum_version 1.5.0
load ../../lib/place.bash
load ../../lib/missing.bash
load shells.bash

setup() {
  place_setup
  CLIENT=$BATS_TEST_DIRNAME/../../../bindings/sh/bin STORE=$PLACE/s1/.dex-lock
  export DEXLOCK_CONF=$PLACE/conf DEXLOCK_SSH=$PLACE/server DEXLOCK_OWNER=script
  mkdir -p s1 conf tools
  echo s1 >conf/lock_servers
  echo none >conf/gateways
  echo -l locks >conf/sshopt
  cat >server <<'END'
#!/bin/bash
[ "$1" != -V ] || exit 0
place=${0%/*} command=${!#}
cat >"$place/input"
printf %s "$command" >"$place/command"
sed -n 's/^serve_short \(.\).*/short-\1/p; s/^1 \(.\).*/whole-\1/p' "$place/input" >>"$place/requests"
export HOME=$place/s1 PATH=$place/tools:/usr/bin:/bin
cd && [ ! -e "$place/profile" ] || . "$place/profile"
# The reply waits until the server has finished its cleanup.
reply=$(cat "$place/input" | /bin/sh -c "$command")
echo "$reply"
END
  chmod +x server
}

teardown() {
  place_teardown
}

get() {
  sh "$CLIENT/get-lock" x 600 0 20 3>&- 4>&-
}

release() {
  sh "$CLIENT/release-lock" x 600 3>&- 4>&-
}

elsewhere() {
  DEXLOCK_STATE=$PLACE/other "$@"
}

# has_sent REQUEST... checks the requests since the latest check.
has_sent() {
  xargs <requests | tee sent
  rm requests
  [ "$(<sent)" = "$*" ]
}

pointer() {
  echo "$STORE"/*.e1/x/p.*
}

renews_briefly() {
  local before
  before=$(pointer)
  get
  [ "$(pointer)" != "$before" ]
  [ "$(wc -c <input)" -lt 6000 ]
}

# Saves the latest renewal as one that would succeed now, so that `deliver` can show its reply.
save_renewal() {
  local now
  now=$(pointer)
  awk -v now="${now##*/p.}" '$1 == "serve_short" { $5 = now } 1' input >renewal
}

deliver() {
  "$PLACE/server" "$(<./command)" <"${1-renewal}" | tail -n 1
}

# wrap TOOL COMMAND runs a command before each use of a tool on the server.
wrap() {
  printf '#!/bin/sh\n%s\nexec %s "$@"\n' "$2" "$(type -P "$1")" >"tools/$1"
  chmod +x "tools/$1"
}

@test "a renewal is short, syncs before and after its rename, and leaves only the new value" {
  local tool files
  for tool in dd ln ls mkdir mv rm stat sync uname; do wrap "$tool" "echo $tool \"\${1##*/}\" >>$PLACE/calls"; done
  get
  files=$(find s1 | wc -l)
  rm calls
  renews_briefly
  [[ $(xargs <calls) == 'sync uptime ls -Lcin sync c.1-'????????????????????????' mv -f sync x rm -rf' ]]
  [ "$(find s1 | wc -l)" -eq "$files" ]
}

@test "a cycle takes two short requests, and a third if another host has used the lock" {
  elsewhere get
  elsewhere release
  get
  rm requests
  release
  get
  has_sent short-C short-C
  for _ in 1 2; do
    run -1 elsewhere get
    [ -z "$output" ]
  done
  has_sent short-C short-G
  release
  elsewhere get
  elsewhere release
  has_sent short-C short-G short-C short-C
  [ "$(sh "$CLIENT/get-lock" --print-token x 600 0 20 3>&- 4>&-)" = 5 ]
  has_sent short-C short-C
  sh "$CLIENT/get-lock" new 600 0 20 3>&- 4>&-
  has_sent short-G whole-C
}

@test "a reboot of the server costs a waiter no request, and new tools cost a release only one" {
  elsewhere get
  run -1 get
  elsewhere release
  sed -i -E 's/^(\S+ \S+) \S+/\1 earlier-boot/' "$STORE/tools"
  rm requests
  get
  has_sent short-G whole-C
  wrap mv :
  release
  has_sent short-C whole-C
}

@test "a short read reports damage, and init-lock gets the whole program" {
  elsewhere get
  run -1 get
  rm requests
  sh "$CLIENT/init-lock" x 3>&- 4>&-
  run -1 grep short requests
  rm requests
  truncate -s 9 "$STORE"/*.e1/x/c.*
  run -1 get
  [[ $output == *'corrupt no whole content'* ]]
  has_sent short-G whole-G whole-G
}

@test "a short renewal is not confirmed if it is repeated or cut off, or if a sync fails" {
  local before
  get
  renews_briefly
  before=$(pointer)
  save_renewal
  cp input repeated
  [[ $(deliver repeated) == "1 = ${before##*/p.} "* ]]
  head -c -22 renewal >partial
  [ -z "$(deliver partial)" ]
  wrap sync 'exit 1'
  [ "$(deliver)" = '1 ! sync' ]
  [ "$(pointer)" = "$before" ]
  rm "$STORE"/*.e1/x/c.2-*
  wrap sync '[ $# -eq 2 ] || exit 1'
  [ "$(deliver)" = '1 ! sync' ]
  [ "$(pointer)" != "$before" ]
}

@test "a short renewal declines a store or tools that have changed" {
  local file
  get
  renews_briefly
  save_renewal
  for file in format proposed/members tools incarnation; do
    cp "$STORE/$file" original
    echo damaged >"$STORE/$file"
    [ "$(deliver)" = '1 ! gone' ]
    cp original "$STORE/$file"
  done
  # The record of the tools includes the time at which the incarnation last changed.
  get
  renews_briefly
  save_renewal
  for file in sync mv; do
    wrap "$file" 'exit 0'
    [ "$(deliver)" = '1 ! gone' ]
    rm "tools/$file"
  done
  echo 'cd ..' >profile
  [ "$(deliver)" = '1 ! gone' ]
  rm profile
  mkdir "$STORE.locks"
  [ "$(deliver)" = '1 ! gone' ]
  rmdir "$STORE.locks"
  [[ $(deliver) == '1 ok '* ]]
}

@test "the same call sends the whole program after a server has declined, and later renewals are short again" {
  get
  wrap mv :
  get
  grep -q try_renames input
  renews_briefly
  rm "$STORE"/*.e1/m.x
  get
  ls "$STORE"/*.e1/m.x
}

@test "renewals are short next to an installation, and with a key that forces the usual command" {
  mkdir -p s1/installed/bin
  touch s1/installed/bin/get-lock
  echo "$PLACE/s1/installed/" >conf/remote_path
  STORE=$PLACE/s1/installed.locks/dex-lock-store
  get
  printf 'command=%q\n' "$(<./command)" >profile
  renews_briefly
}

@test "a server that cannot serve short renewals gets one login for each renewal" {
  mkdir elsewhere
  echo 'cd ../elsewhere && echo >>../logins' >profile
  get
  rm logins
  get
  get
  [ "$(wc -l <logins)" -eq 2 ]
}

@test "each shell serves the short program" {
  local shell
  get
  for shell in "${SHELLS[@]}"; do
    command -v "${shell%% *}" >/dev/null || skip_missing "$shell is not installed"
    echo "command=\${command//\/bin\/sh/$shell}" | tee profile
    run -1 elsewhere get
    rm requests
    run -1 elsewhere get
    renews_briefly
    release
    get
    has_sent short-G short-C short-C short-C
  done
}
