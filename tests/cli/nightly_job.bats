# Follows the recipes for scheduled jobs in docs/jobs.md. The test moves /etc into its own directory, and replaces the
# three SSH servers with three local stores. ../stores/ssh/cron.bats runs the first recipe under a real cron.
# shellcheck disable=SC2016

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/nightly_job.bash

setup() {
  place_setup
  TZ=$(zone_at_noon)
  export TZ DEXLOCK_CONF=$PLACE/etc/dex-lock
}

teardown() {
  place_teardown
}

step() {
  printed_step "$1" | sed "s|/etc/|$PLACE/etc/|g; s|/backup/|$PLACE/|g; s|locks@|dir:$PLACE/|g"
}

# Runs the crontab line of a step. Like cron, it drops the environment and ends the command at an unescaped %.
cron_runs() {
  local command
  command=$(step "$1" | sed -En 's/([^\\])%.*/\1/; s/\\%/%/g; s/^([0-9*]+ +){5}root +//p')
  env -i PATH="$PATH" HOME="$HOME" TZ="$TZ" DEXLOCK_CONF="$DEXLOCK_CONF" DEXLOCK_STATE="$DEXLOCK_STATE" sh -c "${command:?}"
}

install_backup() {
  step 2 >bin/make-backup
  chmod +x bin/make-backup
  write_script pg_dump <<<'echo attempt >>attempts; echo first half; [ ! -e broken ] && echo second half'
}

@test "the nightly job runs once, and its alert prints only while there is a problem" {
  install_backup
  run -0 sh -ec "$(step 1)"
  [[ $output == *'3 of 3 lock servers'* ]]
  run -0 on_host monitor cron_runs 4
  [[ $output == 'UNKNOWN - '*'no lock has a schedule'* ]]

  echo old | gzip >app.sql.gz
  touch broken
  run -1 on_host a cron_runs 3
  [ "$(zcat app.sql.gz)" = old ]
  run -0 on_host monitor cron_runs 4
  [[ $output == 'CRITICAL - '*'backup (due '*' 03:07 '*', failed'* ]]

  # The second host makes the backup, and the third leaves it alone.
  rm broken
  on_host b cron_runs 3
  run -0 on_host c cron_runs 3
  [[ $output == 'dex-lock: skipped backup'* ]] # It is noon.
  [ "$(wc -l <attempts)" -eq 2 ]
  [ "$(zcat app.sql.gz)" = $'first half\nsecond half' ]
  run -0 on_host monitor cron_runs 4
  [ -z "$output" ]

  rm -r host1
  run -0 on_host monitor cron_runs 4
  [[ $output == 'WARNING - '*'lock server '*host1* ]]
  rm -r host2
  run -0 on_host monitor cron_runs 4
  [[ $output == *'UNKNOWN - '* ]]
}

@test "the last step stores the schedule of the cron line without a run, and the job can be retired" {
  install_backup
  one_store
  run -0 sh -ec "$(step 5)"
  [[ $output == *'stored the schedule'*'OK - backup: next due'* && ! -e attempts ]]
  run -0 on_host a cron_runs 3
  [[ $output != *warning* ]]
  [ "$(wc -l <attempts)" -eq 1 ]

  sh -ec "$(sed -n '/^### Retire a job/,/^##/ s/^\$ //p' "$JOBS_PAGE")"
  run -0 dex-lock check --all
  [ "$output" = 'OK - no lock has a schedule' ]
}

@test "the other cron lines of the page run, each under its own schedule" {
  one_store
  write_script sync-orders <<<'echo sync'
  write_script export-orders <<<'echo export'
  run -0 sh -ec "$(sed -En '/-orders$/ s/^([0-9*/]+ +){5}root +//p' "$JOBS_PAGE")"
  [ "$output" = $'sync\nexport\nexport' ]
  run -0 dex-lock check --all --warnings
  [ "$output" = 'OK - on time: 3 of 3 scheduled jobs' ]
}

# Prints the command of the cron line that starts with these fields. Its grace period is extended past noon.
hourly_attempt() {
  sed -n "s/--grace 4h/--grace 14h/; s/^$1 \* \* \*  root  //p" "$JOBS_PAGE" | grep .
}

@test "a failed job is retried later, and the job that depends on it runs only after its success" {
  local backup upload
  backup=$(hourly_attempt '7 3-6')
  upload=$(hourly_attempt '37 3-6')
  one_store
  install_backup
  write_script upload-backup <<<'echo upload >>uploads'
  run -1 on_host b sh -c "$upload"
  touch broken
  run -1 on_host a sh -c "$backup"
  run -0 dex-lock check backup # This is why the page warns against `check backup && upload-backup`.
  run -1 on_host b sh -c "$upload"
  [[ -z $output && ! -e uploads ]]

  rm broken
  on_host a sh -c "$backup"
  on_host b sh -c "$upload"
  run -0 sh -ec "$backup; $upload"
  [ -z "$output" ]
  [ "$(wc -l <attempts) $(wc -l <uploads)" = '2 1' ]
}

@test "a script that locks itself keeps its arguments, input and status" {
  one_store
  sed -n '/^## Let a script lock itself/,/^```$/p' "${JOBS_PAGE%/*}/scripts.md" | sed '1,/^```sh/d; $d' >cleanup
  chmod +x cleanup
  write_script remove-old-files <<<'dex-lock remaining >/dev/null && echo "$DEXLOCK_NAME $# $1 $(cat)"; exit 3'
  run -3 ./cleanup 'a b' --try <<<input
  [ "$output" = 'cleanup 2 a b input' ]
  run -3 dex-lock run other -- sh cleanup c <<<input
  [ "$output" = 'cleanup 1 c input' ]
}

@test "a mailing that has failed is not repeated by the next host" {
  local command holder
  one_store
  write_script send-newsletter <<<'echo sent >>mailings; exit 3'
  # The hold would end early if the test ran just before the printed due time.
  command=$(sed -n "/-- send-newsletter\$/s/'0 8 /'0 0 /p" "$JOBS_PAGE")
  beside first sh -c "${command:?}"
  [ "$(status_of first)" = 3 ]
  run -0 on_host b sh -c "$command"
  [ -z "$output" ]
  [ "$(wc -l <mailings)" -eq 1 ]
  holder=$(dex-lock list newsletter | sed -n 's/.* pid \([0-9]*\) .*/\1/p')
  kill -TERM "${holder:?}"
  eventually dex-lock run --try newsletter -- true
}
