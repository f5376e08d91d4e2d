# The packaged units through a boot, an upgrade and a certificate renewal, with a real systemd.

bats_require_minimum_version 1.5.0
load ../lib/cluster.bash
load ../lib/systemd_hosts.bash
load ../lib/served.bash
load ../lib/missing.bash

TOP=$BATS_TEST_DIRNAME/../..

teardown() { systemd_teardown; }

# Host a gets the packaged unit, its own /var/lib, and its own copy of the program.
install_server() {
  systemd_setup
  local bin
  bin=$(dirname "$(command -v dex-lock)")
  on a mount -t tmpfs -o mode=755 host /var/lib
  on a mkdir -p /run/bin /var/lib/dex-lock/compat
  on a cp "$bin/dex-lock" /run/bin/
  adapted <"$TOP/packaging/systemd/dex-lock.service" | unit a dex-lock.service
}

adapted() {
  sed 's| --metrics 7412||; s|=/usr/bin/|=/run/bin/|; s|^\[Unit\]|&\nDefaultDependencies=no|'
}

main_pid() {
  on a systemctl show --property MainPID --value dex-lock.service
}

# Runs the maintainer scripts of an upgrade, as debhelper generates them.
upgrade() {
  local script
  for script in 'prerm upgrade 0.3.0' 'preinst upgrade 0.2.0 0.3.0' 'postrm upgrade 0.3.0' 'postinst configure 0.2.0'; do
    # shellcheck disable=SC2086
    [ ! -e "$PLACE/package/debian/dex-lock/DEBIAN/${script%% *}" ] ||
      on a env DPKG_MAINTSCRIPT_PACKAGE=dex-lock sh "$PLACE/package/debian/dex-lock/DEBIAN/"$script
  done
}

@test "an upgrade restarts a running server, and leaves a stopped one stopped" {
  command -v dh_installsystemd >/dev/null || skip_missing "debhelper is not installed"
  install_server
  # The host has a private /usr/sbin, so that it is free of a container image's policy against starting services.
  on a mount -t tmpfs -o mode=755 host /usr/sbin
  mkdir -p "$PLACE/package"
  cp -r "$TOP/packaging/debian" "$PLACE/package/"
  mkdir -p "$PLACE/package/debian/dex-lock/lib/systemd/system"
  cp "$TOP"/packaging/systemd/*.service "$PLACE/package/debian/dex-lock/lib/systemd/system"
  (cd "$PLACE/package" && make -sf debian/rules override_dh_installsystemd && dh_installdeb -pdex-lock)

  upgrade
  unit_is inactive a dex-lock.service
  on a systemctl start dex-lock.service
  local before
  before=$(main_pid)
  upgrade
  unit_is active a dex-lock.service
  [ "$(main_pid)" != "$before" ]
}

@test "no packaged unit causes an ordering cycle with ssh.socket" {
  command -v systemd-analyze >/dev/null || skip_missing "systemd is not installed"
  local units=$BATS_TEST_TMPDIR/units file
  mkdir -p "$units"
  printf '[Unit]\nDefaultDependencies=no\n' | tee "$units"/{sysinit,shutdown,local-fs}.target >/dev/null
  printf '[Unit]\nDefaultDependencies=no\nWants=ssh.socket\n' >"$units/sockets.target"
  printf '[Unit]\nDefaultDependencies=no\nWants=sockets.target\nAfter=sockets.target\n' >"$units/basic.target"
  printf '[Socket]\nListenStream=22\n' >"$units/ssh.socket"
  printf '[Service]\nExecStart=/bin/true\n' >"$units/ssh.service"
  printf '[Unit]\nWants=basic.target ssh.service\n' >"$units/boot.target"
  for file in "$TOP"/packaging/systemd/*.service; do
    sed 's|=/usr/bin/[a-z-]*|=/bin/true|' "$file" >"$units/${file##*/}"
    basename "$file" | sed 's/@/@web/; s/^/Wants=/' >>"$units/boot.target"
  done
  SYSTEMD_UNIT_PATH=$units run -0 systemd-analyze verify --man=no boot.target
  [[ $output != *cycle* ]]
}

# Prints the code block of docs/server.md that contains TEXT.
documented() {
  awk -v text="$1" '/^```/ { if (inside && index(block, text)) printf "%s", block; inside = !inside; block = ""; next }
    { block = block $0 "\n" }' "$TOP/docs/server.md"
}

# Writes a self-signed certificate for NAME over the server's files. The clients use it too.
new_certificate() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj "/CN=$1" \
    -addext subjectAltName=IP:127.0.0.1 -keyout "$PLACE/server.key" -out "$PLACE/server.pem" 2>/dev/null
  cp "$PLACE/server.pem" "$PLACE/ca.pem"
  on a cp "$PLACE"/{server.key,server.pem,ca.pem} /etc/dex-lock/tls/
}

@test "the documented TLS drop-in reads its private key, and a reload brings a new certificate into use" {
  install_server
  # The host gets a private /etc for the new group.
  on a sh -ec 'mkdir /run/etc; cp -a /etc/passwd /etc/group /etc/ld.so.cache /etc/systemd /run/etc; mount --bind /run/etc /etc'
  on a mkdir -p /etc/dex-lock/tls /etc/systemd/system/dex-lock.service.d /run/lib/dex-lock
  local plugin port
  plugin=$(find "$(dirname "$(command -v dex-lock)")/.." -name "libdexlock_tls-$(dex-lock --version | cut -d' ' -f2).so" -print -quit)
  on a cp "$plugin" /run/lib/dex-lock/
  port=$(free_port)
  new_certificate first
  on a sh -ec "$(documented groupadd)"
  [ "$(on a stat -c %a /etc/dex-lock/tls/server.key)" = 640 ]
  documented SupplementaryGroups | adapted | sed "s|0.0.0.0:7411|127.0.0.1:$port|" | unit a dex-lock.service.d/tls.conf
  on a systemctl start dex-lock.service

  configured "tls://127.0.0.1:$port"
  printf 'tls_certificate %s\ntls_key %s\ntls_authority %s\n' "$PLACE"/{server.pem,server.key,ca.pem} >"$DEXLOCK_CONF/options"
  dex-lock run --wait 60 nightly true
  local before
  before=$(main_pid)
  new_certificate second
  on a systemctl reload dex-lock.service
  eventually dex-lock run --try nightly true
  [ "$(main_pid)" = "$before" ]
}
