# dex-lock failover never uses just the beginning of a file.

bats_require_minimum_version 1.5.0
load ../lib/cluster.bash

setup() { cluster_setup; }
teardown() { cluster_teardown; }

comments() {
  yes '# a comment' | head -n "$1"
}

@test "a package file of larger than 64 KiB is refused" {
  package web
  comments 6000 >>conf/failover/web.conf
  run -78 dex-lock failover check-conf web
  [[ $output == *web.conf*'larger than 64 KiB'* ]]
}

@test "check-conf notices scripts that differ only after the first megabyte" {
  package web
  { echo 'exit 0' && comments 100000; } >>conf/failover/web
  supervise a web
  eventually is running a web
  on b dex-lock failover check-conf web
  echo '# changed' >>conf/failover/web
  run -78 on b dex-lock failover check-conf web
  [[ $output == *'differ from those on a'* ]]
}
