# The recipes of docs/recipes.md, with the commands taken from the page. The rolling reboot runs in
# ../failover/rolling_reboot.bats, and Terraform in recipes_terraform.bats.
# shellcheck disable=SC2016

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/recipes.bash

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

@test "order: an older commit does not deploy after a newer one, even under its own reservation" {
  install_workflow
  deploy_run() {
    export DEXLOCK_AS=run-$1
    dex-lock reserve staging
    GITHUB_RUN_NUMBER=$1 run "$2" sh -c "$(recipe_block 'older commit' 1)"
    dex-lock unreserve staging
  }
  deploy_run 8 -0
  deploy_run 7 -120
  deploy_run 8 -0
  [ "$(cut -d ' ' -f 1 journal | xargs)" = 'run-8 run-8' ]
}

@test "container job: the second step stops a command that the runner's signal has not reached" {
  install_workflow
  write_script deploy.sh <<<'trap "touch stopped; exit" TERM; touch working; while :; do sleep 0.1; done'
  export RUNNER_TEMP=$PLACE
  beside exec sh -c 'sh -ec "$0"; :' "$(recipe_block 'GitHub Actions' 4 | sed -n 's/^- run: //p')"
  eventually test -e working
  within "$PATIENCE" sh -ec "$(recipe_block 'GitHub Actions' 4 | sed -n 's/^    //p')"
  [ -e stopped ]
  dex-lock run --try staging -- true
}

@test "rolling reboot: the page shows the units that are shipped, and the reservation has no end" {
  diff <(recipe_block Reboot 1) "$TOP/examples/systemd/rolling-reboot.service"
  diff <(recipe_block Reboot 2) "$TOP/examples/systemd/rolling-reboot-done.service"
  run -1 grep -E '^Exec.*--for' "$TOP/examples/systemd/rolling-reboot.service"
}

@test "warning status: the warning is recorded as a success, and other statuses stay failures" {
  write_script rsync <<<'exit "$STATUS"'
  STATUS=23 run -23 sh -c "$(recipe_block warning 1)"
  run -2 dex-lock check mirror --succeeded-within 1h
  STATUS=24 sh -c "$(recipe_block warning 1)"
  dex-lock check mirror --succeeded-within 1h
  STATUS=0 sh -c "$(recipe_block warning 1)"
}
