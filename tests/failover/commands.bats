# check-conf and the supervisors check the fence and on_event commands without running them.

bats_require_minimum_version 1.5.0
load ../lib/cluster.bash

setup() {
  cluster_setup
  write_script reset-host <<<'touch "$PLACE/ran"'
}
teardown() { cluster_teardown; }

warns() { # COMMAND TEXT
  package web "fence = $1" "on_event = $1"
  run -0 --separate-stderr dex-lock failover check-conf web
  [ "${lines[0]}" = 'package web: usable, but has warnings' ]
  [[ $stderr == *'warning: the fence command may fail'*"$2"*'warning: the on_event command may fail'*"$2"* ]]
  [ ! -e ran ]
}

accepts() {
  package web "fence = $1"
  run -0 dex-lock failover check-conf web
  [ "${lines[0]}" = 'package web: fine' ]
  [ ! -e ran ]
}

status_has() {
  dex-lock failover status | grep -qE "$1"
}

@test "check-conf warns of a command that cannot run" {
  warns '"reset-host --now"' 'remove the quotes'
  warns "\"$PLACE/bin/reset-host \$DEXLOCK_HOST\"" 'remove the quotes'
  warns '/nowhere/reset --now' '/nowhere/reset was not found'
  warns 'reset-host 2>&1 | cat && A=1 exec timeout 5 absent' '"absent" is not a program in PATH'
  warns 'sh /nowhere/script' '/nowhere/script was not found'
  warns 'echo b >/nowhere/trigger' 'cannot write to /nowhere/trigger'
  warns "reset-host; echo it's over" 'the shell rejects it'
  warns 'echo b >/proc/sysrq-triger' '/proc/sysrq-triger was not found'
  warns 'reset-host </nowhere/input >/tmp' 'cannot write to /tmp'
  warns 'reset-host </nowhere/input' '/nowhere/input was not found'
  warns 'reset-host &>/dev/null' 'not wait for the program'
  warns bin/reset-host 'depends on the working directory'
  printf '#!/bin/sh\r\n' >script
  warns "$PLACE/script" 'is not an executable file'
  chmod +x script
  warns "$PLACE/script" 'has Windows line endings'
  echo '#!/nowhere/sh' >script
  warns "$PLACE/script" 'names /nowhere/sh'
  echo '#!/usr/bin/env absent' >script
  warns "$PLACE/script" 'names absent'
}

@test "check-conf accepts the shell's syntax, and says what it could not check" {
  cp bin/reset-host 'reset host'
  for command in "'$PLACE/reset host' 'a;b' c\\;d # e; f" "2>/dev/null echo \"\$A|b\" >>$PLACE/ran" \
    'if ! [ -e x ]; then (reset-host); else { :; } >&2; fi' 'for a in b c; do reset-host & done'; do
    accepts "$command"
    [[ $output != *'only in part'* ]]
  done
  for command in '$(reset-host) now' '"$TOOLS/reset" now' 'PATH=/opt absent' 'f() { :; }; f' \
    'flock x absent' 'case a in b | c) ;; esac'; do
    accepts "$command"
    [[ $output == *'the fence command was checked only in part'* ]]
  done
}

@test "a standby reports a command that only it lacks, and still reloads and takes over" {
  mkdir tools
  mv bin/reset-host tools
  package web
  echo 'fence = reset-host' >conf/failover/web.conf
  PATH=$PLACE/tools:$PATH supervise a web
  eventually is running a web
  supervise b web
  eventually status_has 'b +standby +[0-9].*the fence command may fail'
  PATH=$PLACE/tools:$PATH run -0 on a dex-lock failover check-conf web
  [[ $output == *'the supervisor on b reports: the fence command may fail'* ]]
  dex-lock failover move web --to b
  eventually status_has 'b +running .*the fence command may fail'
  [ "$(grep -c 'warning: the fence command' web-b.err)" -eq 1 ]
  not grep 'may fail' web-a.err
  echo 'on_event = absent' >conf/failover/web.conf
  on b dex-lock failover reload web
  eventually status_has 'b +running .*the on_event command may fail'
  not status_has 'the fence command'
}
