# What `failover check-conf` finds before a package has ever run.

bats_require_minimum_version 1.5.0
load ../lib/cluster.bash

setup() { cluster_setup; }
teardown() { cluster_teardown; }

script() {
  cat >"$PLACE/conf/failover/web"
  chmod +x "$PLACE/conf/failover/web"
}

refused() {
  run -78 dex-lock failover check-conf web
  [[ "$output" == *"$1"* ]]
}

@test "a script saved on Windows, and one whose interpreter is not there" {
  printf '#!/bin/sh\r\nexit 1\r\n' | script
  refused "conf/failover/web cannot run because it has Windows line endings; convert it with sed -i 's/\r\$//' "
  run -78 dex-lock failover run web
  eval "${output##*convert it with }"
  run -0 dex-lock failover check-conf web
  printf '#!/nowhere/sh\n' | script
  refused 'its #! line names /nowhere/sh, which is missing or not executable'
  printf '#!/usr/bin/env no-such-shell\n' | script
  refused 'its #! line names no-such-shell, which is not in PATH'
}

@test "status is asked once, and its answer explained" {
  printf '#!/bin/sh\necho asked >>"$PLACE/asked"\nexit 1\n' | script
  run -0 dex-lock failover check-conf web
  [ "$(grep -c . asked)" -eq 1 ]
  printf '#!/bin/sh\nexit 3\n' | script
  run -0 dex-lock failover check-conf web
  [[ "$output" == *'exited with status 3, which is accepted as the LSB status for a stopped service'* ]]
  printf '#!/bin/sh\nexit 0\n' | script
  refused 'exited with status 0, which means that the service is running here, but no supervisor started it'
  printf '#!/bin/sh\nif [[ -e up ]]; then exit 0; fi\nup=(a b)\n' | script
  refused 'which does not show whether the service is running'
  [[ "$output" == *'a bash script must start with #!/bin/bash'* ]]
}

@test "packages that wait for each other" {
  package web 'together = db'
  package db 'after = cache'
  package cache 'together = web'
  package other 'after = web'
  refused "can never start, because its 'together' and 'after' settings form a cycle: web needs db needs cache needs web"
  run -0 dex-lock failover check-conf other
  sed -i '/^after/d' conf/failover/db.conf
  run -0 dex-lock failover check-conf web db cache
}

@test "files with a byte-order mark, Windows line ends and comments behind values" {
  package web
  printf '\xef\xbb\xbfpace = 5 # s\r\nprefer = a b # the best first\r\n' >conf/failover/web.conf
  run -0 dex-lock failover check-conf web
  iconv -t UTF-16 <<<'pace = 5' >conf/failover/web.conf
  refused 'contains NUL bytes, so it is not UTF-8 text; save it as UTF-8, not UTF-16'
}

@test "a preferred host is known by its first label in any case, or is named" {
  package web 'prefer = B.example.com hostx'
  supervise a web
  eventually is running a web
  supervise b web
  eventually is standby b web
  run -0 on a dex-lock failover check-conf web
  [[ "$output" == *'no supervisor for this package has been seen on hostx'* ]]
  [[ "$output" != *'seen on B'* ]]
  sed -i '$a failback = yes' conf/failover/web.conf
  on a dex-lock failover reload web
  on b dex-lock failover reload web
  eventually is running b web
}

@test "a name that no host knows is refused, and nothing is kept for it" {
  package web
  supervise a web
  eventually is running a web
  local verb
  for verb in 'stop wbe' 'start wbe' 'maintenance wbe on'; do
    # shellcheck disable=SC2086 # words
    run -1 on a dex-lock failover $verb
    [[ $output == *"unknown package wbe: no host has a package with this name"* ]]
  done
  run -0 on a dex-lock failover status
  [[ $output == *web* && $output != *wbe* ]]
}

@test "without lock servers nobody is told to stop a package that runs" {
  package web
  supervise a web
  eventually is running a web
  mkdir nowhere
  cp -R conf/failover nowhere/
  echo "unix:$PLACE/nobody.sock" >nowhere/lock_servers
  run -1 on a env DEXLOCK_CONF="$PLACE/nowhere" dex-lock failover check-conf web
  [[ "$output" == *'package web: fine'* && "$output" != *'no supervisor started it'* ]]
}
