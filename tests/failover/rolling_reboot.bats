# The rolling reboot of docs/recipes.md, with a real systemd on each host.

bats_require_minimum_version 1.5.0
load ../lib/cluster.bash
load ../lib/systemd_hosts.bash
load ../lib/recipes.bash

setup() { systemd_setup; }
teardown() { systemd_teardown; }

# Installs the units as the page says. Instead of rebooting, a host creates the file rebooting-HOST.
install_units() { # HOST
  local name
  on "$1" hostname "host-$1"
  printf '%s\n' '[Unit]' 'Description=multi-user' | unit "$1" multi-user.target
  on "$1" mount -t tmpfs programs /usr/local/bin # The README installs dex-lock here.
  on "$1" ln -s "$DEXLOCK_BIN/dex-lock" /usr/local/bin
  for name in rolling-reboot rolling-reboot-done; do
    sed "s,systemctl reboot,/bin/touch $PLACE/rebooting-$1,
      /^\[Service\]/a Environment=DEXLOCK_CONF=$DEXLOCK_CONF DEXLOCK_STATE=$PLACE/host-$1
      /^\[Service\]/a StandardOutput=append:$PLACE/$name-$1.log" "$TOP/examples/systemd/$name.service" |
      unit "$1" "$name.service"
  done
}

follow_page() { # HOST BLOCK
  on "$1" sh -ec "$(recipe_block Reboot "$2")"
}

@test "a host keeps its slot while it is down, and returns it after a boot during an outage" {
  local host
  for host in a b; do
    install_units "$host"
    run ! on "$host" systemctl start rolling-reboot.service # The slot would never be returned.
    follow_page "$host" 3
  done
  dex-lock reserve reboot --of 2 --as host-that-never-came-back
  follow_page a 4
  eventually test -e rebooting-a
  power_off a
  rm rebooting-a
  follow_page b 4
  eventually grep -qs 'reserved as' rolling-reboot-b.log
  [ ! -e rebooting-b ]

  kill -KILL "${PID[one]}"
  status_of one
  rm rolling-reboot-done-a.log
  power_on a
  install_units a
  on a systemctl enable rolling-reboot-done.service
  on a systemctl start multi-user.target # The outage must not block the boot.
  follow_page a 4                        # The next reboot must wait until the old slot has been returned.
  eventually test -s rolling-reboot-done-a.log
  unit_is activating a rolling-reboot-done.service
  unit_is inactive a rolling-reboot.service
  on a systemctl stop rolling-reboot.service
  [ ! -e rebooting-b ]

  serve one --listen "unix:$PLACE/one.sock"
  eventually unit_is active a rolling-reboot-done.service
  eventually test -e rebooting-b
  [ ! -e rebooting-a ]
  run -124 dex-lock reserve --try reboot --of 2 --as host-c
}
