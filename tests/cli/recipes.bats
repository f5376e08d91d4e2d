# The recipes of docs/recipes.md, with the commands taken from the page. The rolling reboot runs in
# ../failover/rolling_reboot.bats, and Terraform in recipes_terraform.bats.
# shellcheck disable=SC2016

bats_require_minimum_version 1.5.0
load place.bash
load recipes.bash

setup() {
  place_setup
  one_store
}

teardown() {
  place_teardown
}

# Creates the program `job NAME RUN_ID`, which runs the steps of one job of the workflow on a new runner.
install_workflow() {
  local script
  recipe_block pipeline 1 >steps
  write_script job <<'END'
export DEXLOCK_STATE=$PLACE/runner-$1-$2 COMMIT=abc$2 DEXLOCK_AS=pipeline-$2
steps=$(grep "# $1 job" steps)
exec bash -ec "${steps:?}"
END
  for script in deploy.sh smoke-test.sh; do
    write_script "$script" <<<'echo "$DEXLOCK_AS $0" >>journal; [ ! -e broken ]'
    ln -s "bin/$script" .
  done
}

@test "pipeline: a second pipeline waits from the first job until the cleanup" {
  install_workflow
  job deploy 1
  beside second job deploy 2
  eventually grep -q 'reserved as pipeline-1 .*commit abc1' second.err
  job test 1
  job cleanup 1
  [ "$(status_of second)" = 0 ]
  job test 2
  job cleanup 2
  diff journal <(printf 'pipeline-%s\n' {1,2}' ./'{deploy,smoke-test}.sh)
  dex-lock run --try staging -- true
}

@test "pipeline: the cleanup follows a failure, and that of a canceled pipeline leaves the reservation alone" {
  install_workflow
  touch broken
  run -1 job deploy 1
  beside second job deploy 2
  eventually grep -q 'reserved as pipeline-1' second.err
  kill -TERM -- "-${PID[second]}"
  [ "$(status_of second)" = 143 ]
  job cleanup 2
  run -124 dex-lock run --try staging -- true
  [[ $output == *'reserved as pipeline-1'* ]]
  job cleanup 1
  dex-lock run --wait "$PATIENCE" staging -- true
}

@test "rolling reboot: the page shows the units that are shipped, and the reservation has no end" {
  diff <(recipe_block Reboot 1) "$TOP/examples/systemd/rolling-reboot.service"
  diff <(recipe_block Reboot 2) "$TOP/examples/systemd/rolling-reboot-done.service"
  run -1 grep -E '^Exec.*--for' "$TOP/examples/systemd/rolling-reboot.service"
}

@test "staging by hand: the commands print what the page shows" {
  recipe 'by hand' >page
  run "$BATS_TEST_DIRNAME/follow-page" page "$PATIENCE"
  echo "$output"
  [ "$output" = "4 commands" ]
  dex-lock run --try staging -- true
}

@test "warning status: the warning is recorded as a success, and other statuses stay failures" {
  write_script rsync <<<'exit "$STATUS"'
  STATUS=23 run -23 sh -c "$(recipe_block warning 1)"
  run -2 dex-lock check mirror --succeeded-within 1h
  STATUS=24 sh -c "$(recipe_block warning 1)"
  dex-lock check mirror --succeeded-within 1h
  STATUS=0 sh -c "$(recipe_block warning 1)"
}

# Prints the command of the Nth cron job of docs/jobs.md. Like cron, it ends the command at an unescaped %.
cron_command() { # N
  sed -nE 's/^ *([0-9*]+ +){5}root +//p' "$TOP/docs/jobs.md" | sed -nE 's/([^\\])%.*/\1/; s/\\%/%/g; '"$1p"
}

sends_mail() { # PATTERN COMMAND
  # shellcheck disable=SC2053
  [[ $(on_host monitor sh -c "$2" 2>&1) == $1 ]]
}

@test "missed backup: the check sends mail until a backup succeeds, and again when it is overdue" {
  local backup check
  backup=$(cron_command 1) check=$(cron_command 2)
  sends_mail 'CRITICAL - backup: no successful run *' "$check"

  write_script make-backup <<<'exit 3'
  run -3 sh -c "$backup"
  sends_mail 'CRITICAL - backup: *exit status 3*' "$check"

  write_script make-backup <<<'touch started; until [ -e finish ]; do sleep 0.05; done'
  beside slow sh -c "$backup"
  eventually test -e started
  sends_mail 'CRITICAL - backup: *' "$check"

  touch finish
  [ "$(status_of slow)" = 0 ]
  sends_mail '' "$check"
  eventually sends_mail 'CRITICAL - backup: last succeeded *' "${check/26h/1s}"
}

@test "missed backup: the check sends mail during an outage" {
  configured "unix:$PLACE/missing.sock"
  sends_mail 'UNKNOWN - *' "$(cron_command 2)"
}
