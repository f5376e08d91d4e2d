# Runs "Set up a nightly job with an alert" of docs/jobs.md under Debian's cron, on three hosts and a monitor.
# Only the list of servers and the directory of the backup differ from the page. The other cron recipes run here too.
# shellcheck disable=SC2016

bats_require_minimum_version 1.5.0
load ../../lib/sshd.bash
load ../../lib/postgresql.bash
load ../../lib/nightly_job.bash
load ../../lib/missing.bash

setup() {
  [ "$EUID" -eq 0 ] || skip "cron needs root"
  [ -x /usr/sbin/cron ] || skip_missing "cron is not installed"
  command -v faketime >/dev/null || skip_missing "faketime is not installed"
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

# Writes each cron line of the manual to recipe-N/crontab, together with the variables above it.
extract_recipes() {
  local top=$BATS_TEST_DIRNAME/../../..
  find "$top/README.md" "$top/docs" "$top/examples/cron" -type f \( -name '*.md' -o -path '*/examples/cron/*' \) -exec awk '
    FNR == 1 || /^```/ { inside = /^```crontab/ || FILENAME !~ /\.md$/; variables = "" }
    inside && /^[A-Z_]+=/ { variables = variables $0 "\n" }
    inside && /^[0-9*@]/ { system("mkdir recipe-" ++count); print variables $0 >("recipe-" count "/crontab") }' {} +
}

# Runs ./crontab at its first start of the day, with an empty store of its own.
recipe_works() {
  local minute hour user command job
  read -r minute hour _ _ _ user command < <(tail -n 1 crontab)
  minute=${minute%%[!0-9]*} hour=${hour%%[!0-9]*}
  mkdir bin
  SSHD_REMOTE_PATH=${PWD##*/} write_conf conf s1
  for job in make-backup upload-backup make-report sync-orders export-orders; do
    # Jobs often switch users with runuser, which is in an sbin directory.
    printf '#!/bin/sh\nrunuser -u nobody true && id -un >>"%s/ran"\n' "$PWD" >"bin/$job"
  done
  chmod +x bin/*
  case $command in
    *'once backup'*) host a dex-lock run --schedule '7 3 * * *' backup -- true ;;
    *'dex-lock check'*) host a dex-lock run --schedule '7 3 * * *' backup -- false || [ $? = 1 ] ;;
  esac
  host a cron crontab "${hour:-0}:${minute:-0}"
  cat crontab a/mail
  if [[ $command == *'dex-lock check'* ]]; then
    grep -q '^CRITICAL - .*backup' a/mail
  else
    [ "$(<a/status) $(<ran)" = "0 $user" ]
    host a dex-lock check --all
  fi
}

@test "every cron line of the README, the manual and the examples works as printed" {
  local recipe pid pids=() failures=0
  sshd_setup 1
  extract_recipes
  for recipe in recipe-*; do
    (cd "$recipe" && recipe_works) &
    pids+=($!)
  done
  for pid in "${pids[@]}"; do wait "$pid" || failures=$((failures + 1)); done
  [ "$failures" -eq 0 ]
  [ "${#pids[@]}" -ge 9 ]
}

@test "www-data gets a key as the guide says, and doctor names that user at each step" {
  id www-data || skip "there is no account www-data"
  sshd_setup 1
  sed -n '/^sudo install .*www-data/,/clients.pub/p' "${JOBS_PAGE%/*}/servers.md" >create-key
  cat >steps <<'END'
sudo() { if [ "$1" = -u ]; then /usr/sbin/runuser -u "$2" -- "${@:3}"; else "$@"; fi; }
# Each call has its own state, so that it does not wait after the previous refusal.
doctor() {
  sudo -u www-data sh -c 'cd /; DEXLOCK_STATE=$(mktemp -d -p /run/states) dex-lock doctor --clock-time 0 --patience 60' |
    tee "$1"
}
rm /etc/dex-lock
mkdir -m 755 /etc/dex-lock /run/www
mkdir -m 1777 /run/states
install "$2/dex-lock" /usr/local/bin
sed -i '/^www-data:/s|:[^:]*\(:[^:]*\)$|:/run/www\1|' /etc/passwd
grep -E '^ *(Host|HostName|Port|HostKeyAlias|User) ' "$1/ssh_config" >/etc/ssh/ssh_config
echo root@s1 >/etc/dex-lock/lock_servers
doctor unknown-host
cp "$1/known_hosts" /etc/ssh/ssh_known_hosts
install -m 600 "$1/client_key" /run/root-key
echo '-i /run/root-key' >/etc/dex-lock/sshopt
doctor unreadable-key
echo "-i $1/client_key" >/etc/dex-lock/sshopt
doctor unreadable-directory
rm /etc/dex-lock/sshopt
source ./create-key
doctor unknown-key
sudo -u www-data env -C / DEXLOCK_STATE=/run/states/status dex-lock failover status 2>&1 | tee failover-status
cat clients.pub >>"$1/client_key.pub"
cd /
mount -t tmpfs tmpfs /var/tmp # An account without a writable home keeps its state here.
mount -t tmpfs tmpfs /tmp
sudo -u www-data dex-lock run job -- true
END
  host a bash -e steps "$SSHD_DIR" "$DEXLOCK_BIN"
  grep 'run `ssh root@s1` once as the local user www-data' unknown-host
  grep 'the local user www-data cannot read the SSH key.*/run/root-key' unreadable-key
  grep 'the local user www-data cannot read the SSH key.*client_key' unreadable-directory
  grep 'add the public key of the local user www-data' unknown-key
  grep "correct this client's login" failover-status
}
