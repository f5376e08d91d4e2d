# The shell client refuses a configuration that could give a lock two holders. Servers and gateways are local processes.
bats_require_minimum_version 1.5.0
load ../../lib/place.bash
load ../../lib/served.bash
load ../../lib/shell_client.bash
load ../../lib/missing.bash
load shells.bash

setup() {
  place_setup
}

teardown() {
  place_teardown
}

with_gateway() {
  tcp_server first
  direct_gateways
  echo s1 >"$CLIENT/conf/gateways"
}

# The names "s1" and "locks@s1" lead to one server. Other accounts have their own homes there.
without_gateway() { # ENTRY...
  mkdir s1 s2 ann@s1
  ln -s s1 locks@s1
  ln -s s2 locks@s2
  configured "$@"
  direct_gateways
  echo none >"$CLIENT/conf/gateways"
  CLIENT_ENV+=("LOCAL_SERVERS=$PLACE" "DEXLOCK_SSH=$BATS_TEST_DIRNAME/../../lib/local-server")
}

list() { # ENTRY...
  echo "$*" >"$CLIENT/conf/lock_servers"
}

forget_state() {
  rm -rf "$CLIENT/saved-state"
}

@test "the direct mode forms no group whose address means another store for each user" {
  without_gateway locks@s2 s1
  for command in init-lock get-lock; do
    run -78 client "$command" x 600
    [[ $output == *'because s1 has no user name'*"$CLIENT/conf/lock_servers, as in: locks@s2 locks@s1"$'\n'* ]]
  done
  echo '-F config -o UserKnownHostsFile=hosts -i -l' >"$CLIENT/conf/sshopt"
  run -78 get
  run ! compgen -G 's?/.dex-lock*'
  list locks@s2 locks@s1
  get
}

@test "a user in sshopt or an absolute path names one store" {
  local option
  without_gateway s1
  for option in '-l locks' -llocks '-4l locks' '-o User=locks' -ouser=locks "-o 'USER locks'"; do
    echo "$option" | tee "$CLIENT/conf/sshopt"
    client init-lock x 600
    rm -r s1/.dex-lock
    forget_state
  done
  rm "$CLIENT/conf/sshopt"
  list "ssh://s1$PLACE/own"
  client init-lock x 600
  forget_state
  list s1
  echo "$PLACE/common" >"$CLIENT/conf/remote_path"
  client init-lock x 600
}

@test "an existing group needs no user name" {
  without_gateway locks@s1
  get
  forget_state
  list s1
  run -1 get
  get y
}

@test "a gateway forms no group whose address means another store for each user" {
  mkdir s1
  configured s1
  direct_gateways
  echo s1 >"$CLIENT/conf/gateways"
  write_script gateway <<END
[ "\$1" = -V ] || LOCAL_SERVERS=$PLACE DEXLOCK_SSH=$BATS_TEST_DIRNAME/../../lib/local-server DEXLOCK_CONF=$GATEWAYS/s1/conf \\
  DEXLOCK_STATE=$GATEWAYS/s1/state exec dex-lock gateway
END
  CLIENT_ENV+=(DEXLOCK_SSH=gateway)
  run -78 get
  [[ $output == *'s1 has no user name'* ]]
}

@test "a changed list or path refuses new requests, and a holder continues on its servers" {
  without_gateway locks@s1
  get
  list locks@s2
  run -78 get y
  [[ $output == *'before: locks@s1'*'now: locks@s2'*"DEXLOCK_CONF='$CLIENT/conf' init-lock --new-group" ]]
  run -78 client init-lock y 600
  [ "$(get)" = 1 ]
  run -78 get y
  client release-lock x
  run -78 get
  list locks@s1
  echo other >"$CLIENT/conf/remote_path"
  run -78 get
  [ -z "$(find s2 s1 -name other -o -path s2/.dex-lock)" ]
  rm "$CLIENT/conf/remote_path"
  [ "$(client get-lock --print-token --owner rival x 600 0 60)" = 2 ]
}

@test "a changed list works if it leads to the same group, or if the change is explicit" {
  without_gateway locks@s1
  get
  list ssh://locks@s1
  [ "$(get)" = 1 ]
  get y
  DEXLOCK_SERVERS=locks@s2 run -0 client init-lock --verbose z 600
  [[ $output =~ 'have group '([0-9a-f]+)';' ]]
  group=${BASH_REMATCH[1]}
  list locks@s2
  run -78 get z
  echo "$group" >"$CLIENT/conf/group"
  get z
  rm "$CLIENT/conf/group"
  list ann@s1
  run -78 get w
  client init-lock --new-group w 600
  get w
}

@test "two directories may have different locks" {
  without_gateway locks@s1
  cp -R "$CLIENT/conf" second
  echo locks@s2 >second/lock_servers
  get
  CLIENT_ENV+=("DEXLOCK_CONF=$PLACE/second")
  client get-lock --owner other x 600 0 60
}

# bats test_tags=long
@test "every shell refuses a changed list, and keeps its hold" {
  without_gateway locks@s1
  for CLIENT_SHELL in "${SHELLS[@]}"; do
    command -v "${CLIENT_SHELL%% *}" >/dev/null || skip_missing "$CLIENT_SHELL is not installed"
    list locks@s1
    token=$(get)
    list locks@s2
    run -78 get y
    [ "$(get)" = "$token" ]
    client release-lock x
  done
}

switch_to_second_gateway() {
  cp conf/lock_servers "$GATEWAYS/s2/conf"
  cp conf/lock_servers "$CLIENT/conf"
  echo s2 >"$CLIENT/conf/gateways"
}

@test "a changed list is refused although a gateway has the same one" {
  with_gateway
  get
  tcp_server second
  switch_to_second_gateway
  run -78 get y
  [[ $output == *'before: tcp://'*'init-lock --new-group' ]]
  echo s1 >"$CLIENT/conf/gateways"
  [ "$(get)" = 1 ]
  client release-lock x
  echo s2 >"$CLIENT/conf/gateways"
  client init-lock --new-group y 600
  get y
}

@test "a client switches its list after a migration of all locks" {
  with_gateway
  get
  client release-lock x
  old=$(<conf/lock_servers)
  tcp_server second
  DEXLOCK_CONF=$GATEWAYS/s1/conf dex-lock migrate --all --to "$PLACE/conf"
  switch_to_second_gateway
  [ "$(get)" -gt 1 ]
  list "$old"
  echo s1 >"$CLIENT/conf/gateways"
  run -78 get y
}

# The client's configuration becomes that of an installation, which hides a copy in $HIDDEN.
hide_configuration() {
  HIDDEN=$PLACE/xdg/dex-lock
  mkdir -p xdg copy/bindings/sh
  cp -R "$SHELL_CLIENT"/../{bin,lib} copy/bindings/sh
  ln -s "$BATS_TEST_DIRNAME/../../../src" copy
  ln -s "$CLIENT/conf" copy/bindings/sh
  cp -R "$CLIENT/conf" "$HIDDEN"
  SHELL_CLIENT=$PLACE/copy/bindings/sh/bin
  CLIENT_ENV+=(DEXLOCK_CONF= "XDG_CONFIG_HOME=$PLACE/xdg")
}

@test "a directory that hides other locks refuses new requests, but not a holder" {
  with_gateway
  hide_configuration
  echo '# the same servers' >>"$HIDDEN/lock_servers"
  [ "$(get 2>&1)" = 1 ]
  tcp_server second
  tee "$HIDDEN/lock_servers" "$GATEWAYS/s2/conf/lock_servers" <conf/lock_servers
  echo s2 >"$HIDDEN/gateways"
  run -78 get y
  [[ $output == *"$HIDDEN is ignored because "*'cannot confirm'* ]]
  init-lock
  run -78 get y
  [[ $output == *'select different locks'*"export DEXLOCK_CONF='$HIDDEN'" ]]
  [ "$(get 2>&1)" = 1 ]
  client release-lock x
  run -78 get
  CLIENT_ENV+=("DEXLOCK_CONF=$PLACE/copy/bindings/sh/conf")
  get
}

@test "two directories may spell one server differently, but may not use two accounts" {
  without_gateway locks@s1
  hide_configuration
  client init-lock x 600
  echo s1 >"$HIDDEN/lock_servers"
  forget_state
  [ "$(get 2>&1)" = 1 ]
  forget_state
  list s1
  echo -l locks >"$CLIENT/conf/sshopt"
  echo -l ann >"$HIDDEN/sshopt"
  write_script with_user <<END
[ "\$1" != -l ] || set -- "\$2@\$4" "\$5"
exec "$BATS_TEST_DIRNAME/../../lib/local-server" "\$@"
END
  CLIENT_ENV+=(DEXLOCK_SSH=with_user)
  run -78 get y
  [[ $output == *"$HIDDEN is ignored"* ]]
  [ ! -e ann@s1/.dex-lock ]
}
