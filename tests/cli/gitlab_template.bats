# Runs the scripts of the GitLab template, with the pipeline of docs/recipes.md.
# shellcheck disable=SC2016,SC2154

bats_require_minimum_version 1.5.0
load ci_services.bash
load ../lib/missing.bash

# Writes the two scripts of each job, as JOB.main and JOB.after. The environment overrides a job's variables.
setup_file() {
  local parser=$TOP/build/node-tools/node_modules/js-yaml
  [ -d "$parser" ] || return 0
  cd "$BATS_FILE_TMPDIR" || return
  {
    cat "$TOP/packaging/gitlab/dex-lock.yml"
    recipe_block GitLab 1
    echo 'single: {extends: .dex-lock, script: [dex-lock run staging -- ./deploy.sh]}'
  } >pipeline.yml
  node - "$parser" <<'END'
const fs = require("fs");
const all = require(process.argv[2]).load(fs.readFileSync("pipeline.yml", "utf8"));
const resolve = (name) => name && {...resolve(all[name].extends), ...all[name]};
for (const name of ["deploy", "test", "cleanup", "cleanup-after-retry", "single"]) {
  const job = resolve(name);
  const start = Object.entries({...all.variables, ...job.variables}).map(([key, value]) => `: "\${${key}=${value}}"`);
  fs.writeFileSync(`${name}.main`, [...start, ...job.before_script, ...job.script].join("\n"));
  fs.writeFileSync(`${name}.after`, [...start, ...job.after_script].join("\n"));
  fs.writeFileSync(`${name}.when`, job.when ?? "");
}
END
}

# Creates the program `job SCRIPT JOB_ID [STATUS]`.
setup() {
  [ -e "$BATS_FILE_TMPDIR/single.main" ] || skip_missing "the YAML parser is not installed"
  ci_setup
  write_script job <<'END'
export CI_SERVER_HOST=gitlab.example CI_PIPELINE_ID=${PIPELINE:-1} CI_JOB_ID=$2 CI_JOB_STATUS=${3:-success}
export CI_JOB_URL=https://gitlab.example/jobs/$2 CI_PROJECT_DIR=$PLACE/project DEXLOCK_STATE=$PLACE/runner-$2
exec ${JOB_SHELL:-sh} -e "$BATS_FILE_TMPDIR/$1"
END
  for script in deploy.sh smoke-test.sh; do
    write_script "$script" <<<'echo "$DEXLOCK_AS" >>journal; [ ! -e broken ]'
    ln -s "bin/$script" .
  done
}

teardown() {
  place_teardown
}

@test "a job keeps others waiting, and cleans up after a failure or a cancellation" {
  touch broken
  LOCK_NOTE='--try $(touch made)' run -1 job single.main 1
  beside second job single.main 2
  eventually grep -q 'reserved as gitlab.example/job-1 .*--try $(touch made)' second.err
  kill -TERM -- "-${PID[second]}"
  [ "$(status_of second)" = 143 ]
  job single.after 2 canceled
  LOCK_WAIT=0 run -124 job single.main 3
  job single.after 1 failed
  dex-lock run --wait "$PATIENCE" staging -- true
  [ ! -e made ]
}

@test "a pipeline keeps the lock until its cleanup, and a job that is retried later fails" {
  export JOB_SHELL='bash -o pipefail'
  job deploy.main 1
  job deploy.after 1
  PIPELINE=2 job cleanup.main 2
  run -1 job single.main 3
  [[ $output == *'would wait for its own pipeline'* ]]
  job test.main 4
  job test.after 4 failed
  is_reserved
  job cleanup.main 5
  job cleanup.after 5
  run -1 job test.main 6
  [[ $output == *'no reservation to continue'* ]]
  [ "$(uniq -c journal | xargs)" = '2 gitlab.example/pipeline-1' ]
  is_free
}

@test "a canceled job ends the reservation of its pipeline" {
  job deploy.main 1
  job deploy.after 1 canceled
  is_free
}

@test "a lost reservation and a failed release are logged" {
  LOCK_OF=2 LOCK_NAME=dir:/pool LOCK_WAIT='1h 30m' job single.main 1
  dex-lock unreserve dir:/pool --force
  LOCK_NAME=dir:/pool run -0 job single.after 1
  [[ $output == *'expired or was removed'* ]]
  job single.main 2
  stop_server
  DEX_LOCK_ACTION_TEST_SPEED=240 run -1 job single.after 2
  [[ $output == *'dex-lock unreserve staging --as gitlab.example/job-2' && $output != *'was removed'* ]]
}

@test "local locks and invalid variables stop the job" {
  for setting in LOCK_NAME= LOCK_NAME=--help LOCK_FOR=never LOCK_MODE=all 'LOCK_WAIT=1 --shared'; do
    run ! env "$setting" job single.main 1
  done
  LOCK_FOR='' run -1 job deploy.main 1
  refuses_local_locks job single.main 2
  [ ! -e journal ]
}

@test "an archive needs the right checksum, and its program serves both scripts" {
  serve_archive
  LOCK_ARCHIVE=release.tar.gz run -1 job single.main 1
  [[ $output == *'does not match LOCK_SHA256'* ]]
  export LOCK_ARCHIVE=$url LOCK_SHA256=$checksum
  job single.main 2
  job single.after 2
  [ "$(grep -Ev 'show|version' calls | xargs)" = 'reserve run unreserve' ]
}

@test "without LOCK_FOR, the reservation is renewed, and expires when the job's shell dies" {
  write_script deploy.sh <<<'touch working; until [ -e finish ]; do sleep 0.1; done'
  LOCK_FOR='' DEX_LOCK_ACTION_TEST_SPEED=20 beside one job single.main 1
  eventually test -e working
  since=$(reservation since_ms)
  eventually has_passed "$(reservation until_ms)"
  [ "$(reservation since_ms)" = "$since" ]
  kill -KILL "${PID[one]}"
  touch finish
  dex-lock run --wait "$PATIENCE" staging -- true
}

@test "without LOCK_FOR, a job keeps its status and may end its reservation, but fails if another client does" {
  export LOCK_FOR=
  touch broken
  run -1 job single.main 1
  [[ $output != *'was removed'* ]]
  job single.after 1
  write_script deploy.sh <<<'dex-lock unreserve staging'
  job single.main 2
  run -0 job single.after 2
  [[ $output != *'was removed'* ]]
  write_script deploy.sh <<<'"$DEXLOCK_BIN/dex-lock" unreserve staging --force'
  run -1 job single.main 3
  [[ $output == *'was removed'* ]]
  is_free
}

@test "a second deployment of a pipeline is refused or has its own key, but a retry may start again" {
  CI_JOB_NAME=web LOCK_NOTE=$(printf 'a b%.0s' {1..40}) job deploy.main 1
  job test.main 2
  CI_JOB_NAME=api run -1 job deploy.main 3
  [[ $output == *'its own LOCK_ID'* ]]
  LOCK_ID=api LOCK_WAIT=0 run -124 job deploy.main 4
  LOCK_ID=api job cleanup.main 5
  is_reserved
  CI_JOB_NAME=web job deploy.main 6
}

@test "the pipeline has a cleanup job that a failure skips, so that a retry runs it" {
  [ "$(<"$BATS_FILE_TMPDIR/cleanup.when") $(<"$BATS_FILE_TMPDIR/cleanup-after-retry.when")" = 'always on_success' ]
  job deploy.main 1
  write_script dex-lock <<<'[ "$1" != unreserve ] || { rm bin/dex-lock; exit 75; }; exec "$DEXLOCK_BIN/dex-lock" "$@"'
  job cleanup-after-retry.main 2
  is_free
}

@test "an outage after the release of another lock does not hide a lost reservation" {
  write_script dex-lock <<<'! rm outage 2>/dev/null || exit 75; [ "$2" != other ] || touch outage; exec "$DEXLOCK_BIN/dex-lock" "$@"'
  write_script deploy.sh <<<'dex-lock unreserve other; "$DEXLOCK_BIN/dex-lock" unreserve staging --force'
  LOCK_FOR='' run -1 job single.main 1
  [[ $output == *'was removed'* ]]
}

@test "a plain wait in the script does not wait for the renewer" {
  { cat "$BATS_FILE_TMPDIR/single.main" && printf '\nsleep 0.1 & wait\n'; } >"$BATS_FILE_TMPDIR/waiting.main"
  for shell in sh bash; do LOCK_FOR='' JOB_SHELL=$shell within "$PATIENCE" job waiting.main 1; done
}

@test "an outage fails a job only if the script outlasts the confirmed reservation, and the log has the reason" {
  export LOCK_FOR='' DEX_LOCK_ACTION_TEST_SPEED=24
  write_script dex-lock <<<'[ ! -e "outage-$CI_JOB_ID" ] || { echo "the key is disabled" >&2; exit 77; }; exec "$DEXLOCK_BIN/dex-lock" "$@"'
  write_script deploy.sh <<<'touch "outage-$CI_JOB_ID"; [ "$CI_JOB_ID" = 1 ] || sleep 6'
  LOCK_NAME=other job single.main 1
  run -1 job single.main 2
  [[ $output == *'the key is disabled'* ]]
}

# bats test_tags=plain
@test "a runner with a fast clock takes neither a running job's reservation nor a deployment of its pipeline" {
  write_ahead
  write_script deploy.sh <<<'touch working; until [ -e finish ]; do sleep 0.1; done'
  LOCK_FOR='' DEX_LOCK_ACTION_TEST_SPEED=20 beside one job single.main 1
  eventually test -e working
  LOCK_WAIT=0 run -124 ahead 150 job single.main 2
  touch finish
  [ "$(status_of one)" = 0 ]
  job single.after 1
  CI_JOB_NAME=web job deploy.main 3
  CI_JOB_NAME=api LOCK_WAIT=1 run -124 ahead 86400 job deploy.main 32
  [[ $output == *'clock says that it has expired'* ]]
  job test.main 4
}

@test "a program before 0.8.0 is refused, and later ones are accepted" {
  write_script dex-lock <<<'[ "$1" != --version ] || exec echo "dex-lock $VERSION"; touch used; exec "$DEXLOCK_BIN/dex-lock" "$@"'
  VERSION=0.7.12 run -1 job single.main 1
  [[ $output == *'this runner has dex-lock 0.7.12, but the template needs 0.8.0 or later; upgrade'* ]]
  job single.after 1 failed
  [ ! -e used ]
  for version in 0.8.0 0.10.0; do VERSION=$version job single.main 2; done
}

@test "a start that is canceled before it has seen the reply releases its reservation" {
  write_script dex-lock <<<'"$DEXLOCK_BIN/dex-lock" "$@" || exit; [ "$1" != reserve ] || exit 143'
  run -143 job deploy.main 1
  is_reserved
  job deploy.after 1 canceled
  is_free
}

@test "the wrapper is absent with LOCK_FOR, and otherwise keeps unusual variables" {
  printf '#!/bin/bash\ncommand -v dex-lock >found; dex-lock run other -- printenv TF_VAR_my-name\n' >bin/deploy.sh
  JOB_SHELL='env TF_VAR_my-name=1 bash' job single.main 1
  [ "$(<found)" = "$(command -v dex-lock)" ]
  LOCK_FOR='' JOB_SHELL='env TF_VAR_my-name=1 bash' job single.main 1
}

@test "a canceled start that never had the lock does not release it" {
  CI_JOB_NAME=web job deploy.main 1
  CI_JOB_NAME=api run -1 job deploy.main 2
  job deploy.after 2 canceled
  is_reserved
}

@test "a job that has never read the lock does not keep trying to release it" {
  stop_server
  LOCK_WAIT=0 run ! job single.main 1
  within "$PATIENCE" job single.after 1 failed
}
