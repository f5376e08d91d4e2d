# Renewals, new requests and standbys differ in which connections of earlier commands they use.
# bats file_tags=plain
bats_require_minimum_version 1.5.0

# The wrapper sends new logins to another port without changing the output of `ssh -G`, as DNS would.
setup() {
  load ../../lib/ssh_locks.bash
  load ../../lib/keepers.bash
  locks_setup
  needs_linux "a boot clock"
  needs_preloading "a late clock"
  cd "$BATS_TEST_TMPDIR" || return
  write_conf "$DEXLOCK_CONF" s1
  sed -i 's/^s[0-9]/*/' "$SSHD_DIR/known_hosts"
  init-lock x
  mkdir bin
  cat >bin/ssh <<END
#!/bin/sh
echo "\$*" >>"$PWD/starts"
case " \$* " in
  *" -G "*) step=query ;;
  *) step=login ;;
esac
while [ -e "$PWD/hang.\$step" ]; do sleep 0.1; done
[ ! -e "$PWD/fail.\$step" ] || exit 255
[ \$step != login ] || set -- -p "\$(cat "$PWD/port")" "\$@"
exec $(command -v ssh) "\$@"
END
  chmod +x bin/ssh
  PATH=$PWD/bin:$PATH
  move_to 1
  export DEXLOCK_KEEPER_IDLE=600
  gcc -shared -fPIC -o late.so "$BATS_TEST_DIRNAME/../../lib/late_boot_clock.c"
  LD_PRELOAD=$PWD/late.so CLOCK_CATCHES_UP=$PWD/aged dex-lock keeper 3>&- 4>&- &
  KEEPER=$!
  wait_for 60 keeper_socket
}

teardown() {
  rm -f "$BATS_TEST_TMPDIR"/hang.*
  [ -z "${KEEPER-}" ] || kill "$KEEPER"
  locks_teardown
}

move_to() {
  cp "$SSHD_DIR/$1/port" port
}

lock() {
  get-lock "$@" 600 0 20
}

age_connections() {
  touch aged
}

# The command must succeed while every new ssh hangs. It may start one only as a replacement for a connection that seems
# silent, which takes more than a second.
needs_no_ssh() {
  local began
  rm -f starts
  touch hang.{query,login}
  began=$(date +%s%3N)
  "$@"
  [ ! -e starts ] || [ $(($(date +%s%3N) - began)) -gt 1000 ]
  rm hang.*
}

add_standby() {
  lock x
  run -1 lock --owner standby x
  age_connections
}

standby_is_refused() {
  run lock --owner standby x
  [ "$status" -eq 78 ]
}

@test "after a minute, new requests go to the new server, while a hold keeps its connection" {
  lock x
  age_connections
  move_to 2
  run -78 lock y
  run -125 within 60 dex-lock run job -- true
  needs_no_ssh lock x
  needs_no_ssh release-lock x
  run -78 lock x
}

@test "a renewal behind a ProxyCommand starts no ssh" {
  printf 'Host s1\n  ProxyCommand busybox nc %%h %%p\n' >>"$SSHD_DIR/ssh_config"
  lock x
  age_connections
  needs_no_ssh lock x
  needs_no_ssh release-lock x
}

@test "a release inside a job uses an old connection during a DNS outage" {
  lock x
  age_connections
  touch fail.login
  run -1 lock y
  touch hang.query
  DEXLOCK_TOKEN=1 release-lock x
}

@test "a standby takes over while new logins fail or hang" {
  add_standby
  touch fail.login
  run -1 lock --verbose --owner standby x
  [[ $output == *"held by"* ]]
  touch hang.query hang.login
  release-lock x
  lock --owner standby x
}

@test "a standby leaves its old connection for good once a slow replacement works" {
  add_standby
  move_to 2
  touch hang.login
  run -1 lock --owner standby x
  rm hang.login
  wait_for 120 standby_is_refused
  release-lock x
  touch fail.login
  run ! lock --owner standby x
}

@test "a standby replaces its connection even if ssh -G is always too slow" {
  add_standby
  move_to 2
  touch hang.query
  wait_for 120 standby_is_refused
}
