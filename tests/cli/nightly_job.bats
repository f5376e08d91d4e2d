# Follows "Set up a nightly job with an alert" in docs/jobs.md. The test moves /etc into its own directory, and
# replaces the three SSH servers with three local stores.

bats_require_minimum_version 1.5.0
load place.bash

setup() {
  place_setup
  export DEXLOCK_CONF=$PLACE/etc/dex-lock
}

teardown() {
  place_teardown
}

# Prints the code block of the step with the given number.
step() {
  awk -v step="$1." '
    /^## / { section = /Set up a nightly job with an alert/ }
    /^[0-9]+\. / { current = $1 }
    /^ *~~~/ { code = !code; next }
    section && code && current == step { sub(/^ +/, ""); print }
  ' "$BATS_TEST_DIRNAME/../../docs/jobs.md" | sed "s|/etc/|$PLACE/etc/|g; s|locks@|dir:$PLACE/|g"
}

# Runs the crontab line of a step. Like cron, it drops the environment and ends the command at an unescaped %.
cron_runs() {
  local command
  command=$(step "$1" | sed -En 's/([^\\])%.*/\1/; s/\\%/%/g; s/^([0-9*]+ +){5}root +//p')
  env -i PATH="$PLACE/bin/cron:$PATH" HOME="$HOME" DEXLOCK_CONF="$DEXLOCK_CONF" DEXLOCK_STATE="$DEXLOCK_STATE" \
    sh -c "${command:?}"
}

@test "the nightly job runs once a day, and its alert prints only while there is a problem" {
  write_script make-backup <<<'[ ! -e broken ] && echo made >>backups'
  mkdir bin/cron
  write_script cron/date <<<"exec $(command -v date) -f today \"\$@\""
  echo 2026-03-01 >today

  run -0 sh -ec "$(step 1)"
  [[ $output == *'3 of 3 lock servers'* ]]
  run -0 on_host monitor cron_runs 3
  [[ $output == 'CRITICAL - backup'* ]]

  run -0 sh -ec "$(step 4)"
  [[ $output == *'exit 0'*'OK - backup'* ]]
  run -0 on_host monitor cron_runs 3
  [ -z "$output" ]

  # The first host fails, the second makes the backup, and the third skips it until the next day.
  touch broken
  run -1 on_host a cron_runs 2
  rm broken backups
  on_host b cron_runs 2
  on_host c cron_runs 2
  [ "$(wc -l <backups)" -eq 1 ]
  echo 2026-03-02 >today
  on_host c cron_runs 2
  [ "$(wc -l <backups)" -eq 2 ]

  rm -r host1 host2
  run -0 on_host monitor cron_runs 3
  [[ $output == *'UNKNOWN - '* ]]
}
