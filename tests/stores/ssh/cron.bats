# Runs "Set up a nightly job with an alert" of docs/jobs.md under Debian's cron, on three hosts and a monitor.
# Only the list of servers and the directory of the backup differ from the page.
# shellcheck disable=SC2016

bats_require_minimum_version 1.5.0
load ../../lib/sshd.bash
load ../../lib/postgresql.bash
load ../../lib/nightly_job.bash

setup() {
  [ "$EUID" -eq 0 ] || skip "cron needs root"
  [ -x /usr/sbin/cron ] || skip "cron is not installed"
  command -v faketime >/dev/null || skip "faketime is not installed"
  cd "$BATS_TEST_TMPDIR" || return
  unshare --mount --uts --pid --fork --mount-proc sh -c \
    'mount -t tmpfs tmpfs /run && mount -t overlay -o lowerdir=/etc:/run overlay /etc' ||
    skip "namespaces or overlay mounts are not available here"
  ZONE=$(zone_at_noon)
  mkdir conf bin
  printed_step 2 | sed "s|/backup/|$PWD/|g" >bin/make-backup
  # Each file named fail.* makes one attempt fail halfway.
  cat >bin/pg_dump <<END
#!/bin/sh
cd "$PWD" && echo "\$DEXLOCK_DUE" >>attempts && echo first half || exit
for file in fail.*; do [ ! -e "\$file" ] || { rm "\$file"; exit 1; }; done
echo second half
END
  chmod +x bin/*
}

teardown() {
  sshd_teardown
  postgresql stop "$BATS_TEST_TMPDIR/database"
}

# host NAME COMMAND...
host() {
  timeout --kill-after=5 180 unshare --mount --uts --pid --fork --kill-child --mount-proc \
    "$BATS_TEST_DIRNAME/cron-host" "$1" "$ZONE" "${@:2}" 3>&- 4>&-
}

# cron_runs NAME STEP TIME: cron runs the crontab of that step at TIME. NAME/mail then has any mail.
cron_runs() {
  printed_step "$2" >"$1.crontab"
  host "$1" cron "$1.crontab" "$3"
}

follow_recipe() { # SERVERS
  local name pids=()
  run -0 host a sh -ec "$(printed_step 1 | sed "s|locks@host1 locks@host2 locks@host3|$1|")"
  cron_runs monitor 4 12:53
  grep -x 'To: you@example.com' monitor/mail
  grep '^UNKNOWN - .*no lock has a schedule' monitor/mail

  # Only one host is up, and its backup fails.
  echo old | gzip >app.sql.gz
  touch fail.1
  cron_runs a 3 03:07
  [ "$(<a/status) $(zcat app.sql.gz)" = "1 old" ]
  cron_runs monitor 4 12:53
  grep '^CRITICAL - .*backup (due .* 03:07 .*, failed' monitor/mail

  # Of three hosts, one fails, one makes the backup, and one skips it.
  touch fail.2
  for name in a b c; do
    cron_runs "$name" 3 03:07 &
    pids+=($!)
  done
  for name in "${pids[@]}"; do wait "$name"; done
  [ "$(sort {a,b,c}/status | paste -sd,)" = 0,0,1 ]
  [ "$(zcat app.sql.gz)" = $'first half\nsecond half' ]
  [ "$(wc -l <attempts)" -eq 3 ]
  [ "$(sort -u attempts)" = "$(date -u +%FT%TZ -d "TZ=\"$ZONE\" 03:07")" ]
  # Only cron's clock shows 03:07, so the start that is skipped comes hours after its due time.
  [ "$(cat {a,b,c}/mail | grep -c '^dex-lock: ')" -eq 1 ]
  grep '^dex-lock: skipped backup, because its run due .* 03:07 ' {a,b,c}/mail

  cron_runs monitor 4 12:53
  [ "$(<monitor/status)" = 0 ]
  run -1 grep . monitor/mail
}

@test "the nightly job and its alert work under cron on plain SSH servers" {
  sshd_setup 3
  write_conf conf
  follow_recipe "s1 s2 s3"
  run -0 host a dex-lock status
  [[ $output == *"files store"* && $output != *"lmdb store"* ]]
}

@test "the nightly job and its alert work under cron on PostgreSQL" {
  local url
  postgresql_require
  url=$(postgresql start "$BATS_TEST_TMPDIR/database" 0)
  follow_recipe "$url"
}
