# The unit of the packaged server, run by a real systemd on a host with a /var/lib of its own.

bats_require_minimum_version 1.5.0
load ../lib/cluster.bash
load ../lib/systemd_hosts.bash

PACKAGING=$BATS_TEST_DIRNAME/../../packaging

setup() {
  systemd_setup
  on a mount -t tmpfs -o mode=755 host /var/lib
  on a mkdir -p /run/bin /var/lib/dex-lock/compat
  on a cp "$(command -v dex-lock)" /run/bin/dex-lock
}
teardown() { systemd_teardown; }

# Installs the unit from stdin. No port of the machine is taken.
packaged() {
  sed 's| --metrics 7412||; s|=/usr/bin/|=/run/bin/|; s|^\[Unit\]|&\nDefaultDependencies=no|' | unit a dex-lock.service
}

# As it was when the server's store lay beside root's own locks.
packaged_beside_root() {
  sed '/^BindPaths=/d; s|/dex-lock-server|/dex-lock|g; s|=dex-lock-server|=dex-lock|' \
    "$PACKAGING/systemd/dex-lock.service" | packaged
}

# Root's own locks, and those of the server.
as_root() {
  on a env -u DEXLOCK_STATE -u DEXLOCK_CONF DEXLOCK_LOCAL=1 "$@"
}
as_client() {
  on a env DEXLOCK_CONF="$PLACE/client" "$@"
}

token_of_server() {
  as_client dex-lock run nightly sh -c 'echo "$DEXLOCK_TOKEN"'
}

@test "the server and root's own locks have a directory each" {
  mkdir "$PLACE/client"
  echo unix:/run/dex-lock/socket >"$PLACE/client/lock_servers"
  as_root get-lock --owner me nightly 600
  packaged <"$PACKAGING/systemd/dex-lock.service"
  on a systemctl start dex-lock.service
  [ "$(token_of_server)" = 1 ]
  as_root get-lock --owner me nightly 600
  run -1 as_root get-lock --owner other nightly 600
  on a test -e /var/lib/dex-lock-server/store/format
  on a test ! -e /var/lib/dex-lock/store
}

@test "an upgrade takes the server's store out of root's directory, and root has its locks again" {
  mkdir "$PLACE/client"
  echo unix:/run/dex-lock/socket >"$PLACE/client/lock_servers"
  as_root get-lock --owner me nightly 600
  packaged_beside_root
  on a systemctl start dex-lock.service
  [ "$(token_of_server)" = 1 ]
  run -125 as_root dex-lock run weekly true
  local incarnation
  incarnation=$(on a cat /var/lib/dex-lock/store/incarnation)

  packaged <"$PACKAGING/systemd/dex-lock.service"
  on a sh "$PACKAGING/debian/dex-lock.postinst" configure 0.1.0
  on a systemctl is-active dex-lock.service
  [ "$(token_of_server)" = 2 ]
  [ "$(on a cat /var/lib/dex-lock-server/store/incarnation)" = "$incarnation" ]
  as_root get-lock --owner me nightly 600
  run -1 as_root get-lock --owner other nightly 600
  [ "$(on a find /var/lib/dex-lock/ ! -user root)" = "" ]

  # A drop-in and a client on this host name the store as before.
  on a mkdir /etc/systemd/system/dex-lock.service.d
  printf '%s\n' '[Service]' ExecStart= \
    'ExecStart=/run/bin/dex-lock serve --store /var/lib/dex-lock/store --listen unix:/run/dex-lock/socket' |
    unit a dex-lock.service.d/listen.conf
  on a systemctl restart dex-lock.service
  [ "$(token_of_server)" = 3 ]
  echo dir:/var/lib/dex-lock/store >"$PLACE/client/lock_servers"
  [ "$(token_of_server)" = 4 ]

  # Nothing is left to do, whoever asks again.
  on a sh "$PACKAGING/debian/dex-lock.postinst" configure 0.1.0
  [ "$(token_of_server)" = 5 ]
}

@test "an upgrade of a server that is stopped leaves it stopped, and finds a store that was left half way" {
  packaged_beside_root
  on a systemctl start dex-lock.service
  on a systemctl stop dex-lock.service
  on a sh -ec 'mkdir /var/lib/dex-lock-server; mv /var/lib/dex-lock/store /var/lib/dex-lock-server/'
  packaged <"$PACKAGING/systemd/dex-lock.service"
  on a sh "$PACKAGING/debian/dex-lock.postinst" configure 0.1.0
  run -3 on a systemctl is-active dex-lock.service
  on a test /var/lib/dex-lock/store -ef /var/lib/dex-lock-server/store
  [ "$(on a find /var/lib/dex-lock/ ! -user root)" = "" ]
  on a systemctl start dex-lock.service
}

@test "an upgrade finds the server's store although a restart in the middle has begun an empty one" {
  mkdir "$PLACE/client"
  echo unix:/run/dex-lock/socket >"$PLACE/client/lock_servers"
  packaged_beside_root
  on a systemctl start dex-lock.service
  [ "$(token_of_server)" = 1 ]
  packaged <"$PACKAGING/systemd/dex-lock.service"
  on a systemctl restart dex-lock.service
  on a test -e /var/lib/dex-lock-server/store/format
  on a sh "$PACKAGING/debian/dex-lock.postinst" configure 0.1.0
  on a systemctl is-active dex-lock.service
  [ "$(token_of_server)" = 2 ]
}

@test "an upgrade leaves the server's store to a copy of the earlier unit" {
  packaged_beside_root
  on a systemctl start dex-lock.service
  on a sh "$PACKAGING/debian/dex-lock.postinst" configure 0.1.0
  on a systemctl is-active dex-lock.service
  on a test -e /var/lib/dex-lock/store/format
  on a test ! -e /var/lib/dex-lock-server
}

@test "an upgrade that cannot move the server's store says why, and leaves the server at work" {
  packaged_beside_root
  on a systemctl start dex-lock.service
  on a sh -ec 'cp -a /var/lib/dex-lock/store /run/disk; mount --bind /run/disk /var/lib/dex-lock/store'
  packaged <"$PACKAGING/systemd/dex-lock.service"
  run -1 on a sh "$PACKAGING/debian/dex-lock.postinst" configure 0.1.0
  [[ $output == *"/var/lib/dex-lock/store is a mount"*"dpkg --configure dex-lock" ]]
  on a systemctl is-active dex-lock.service

  on a systemctl stop dex-lock.service
  on a sh -ec 'umount /var/lib/dex-lock/store; rm -r /var/lib/dex-lock/store
    mkdir -p /var/lib/dex-lock-server/store; mount --bind /run/disk /var/lib/dex-lock-server/store'
  on a sh "$PACKAGING/debian/dex-lock.postinst" configure 0.1.0
  on a systemctl start dex-lock.service
  on a test /var/lib/dex-lock-server/store -ef /run/disk
}
