# How long the reservations of the GitHub Action last: renewal, early ends, and several deployments in one run.
# shellcheck disable=SC2016,SC2154

bats_require_minimum_version 1.5.0
load ci_services.bash

setup() {
  ci_setup
  ln -s "$BATS_TEST_DIRNAME/../lib/github-step" bin/step
}

teardown() {
  place_teardown
}

# Starts a runner that stays alive after the main step. Its reservation lasts for six seconds at a time.
start_renewed_job() {
  DEX_LOCK_ACTION_TEST_SPEED=20 beside runner sh -c 'step one main for= && touch started && exec sleep 1d'
  eventually test -e started
}

@test "without for, the reservation is renewed during the job's own run, and expires when only the runner dies" {
  start_renewed_job
  since=$(reservation since_ms) until=$(reservation until_ms)
  beside work step one run dex-lock run staging -- sh -c 'touch working; until [ -e finish ]; do sleep 0.1; done'
  eventually test -e working
  beside next dex-lock run staging -- true
  eventually has_passed "$until"
  touch finish
  [ "$(status_of work)" = 0 ]
  [ "$(reservation since_ms)" = "$since" ]
  runs next
  kill -KILL "${PID[runner]}"
  [ "$(status_of next)" = 0 ]
}

# bats test_tags=plain
@test "a runner with a fast clock is refused while the job runs, and takes over after its death despite wait" {
  write_ahead
  start_renewed_job
  RUN=2 run -1 ahead 150 step two main wait=0
  [[ $output == *'staging is still in use'* ]]
  kill -KILL "${PID[runner]}"
  renewer=$(grep -rho '"pid":[0-9]*' job-one/temp | cut -d: -f2)
  eventually sh -c "! grep -qs renewer /proc/$renewer/cmdline"
  RUN=2 ahead 150 step three main wait=0
}

# bats test_tags=plain
@test "a second start does not win, even if its clock says that the first has expired" {
  write_ahead
  step web main mode=start
  since=$(reservation since_ms)
  run -1 ahead 86400 step api main mode=start wait=1
  [[ $output == *'clock says that it has expired'* ]]
  ahead 86400 step api post
  [ "$(reservation since_ms)" = "$since" ]
}

@test "a renewal does not recreate a reservation that ends just before it, and the job fails" {
  start_renewed_job
  write_script dex-lock <<<'[ "$1" != reserve ] || "$DEXLOCK_BIN/dex-lock" unreserve staging --force
    exec "$DEXLOCK_BIN/dex-lock" "$@"'
  eventually grep -qsr '"lost":true' job-one/temp
  is_free
  run -1 step one post
  [[ $output == *'::error::the reservation of staging expired or was removed'* ]]
}

@test "the post step stops the renewer and frees the lock" {
  start_renewed_job
  renewer=$(grep -rho '"pid":[0-9]*' job-one/temp | cut -d: -f2)
  grep -q renewer "/proc/$renewer/cmdline"
  step one post
  run ! grep -qs renewer "/proc/$renewer/cmdline"
  is_free
}

@test "a job may end its own reservation, but fails if another client does" {
  step one main for=
  step one run dex-lock unreserve staging
  step one post
  for mode in job start; do
    STEP=1 step "$mode" main "mode=$mode"
    STEP=2 step "$mode" main mode=end
    is_free
    STEP=1 step "$mode" post
  done
  step two main for=
  dex-lock unreserve staging --force
  step two run dex-lock unreserve staging
  run -1 step two post
}

@test "the mode end keeps trying during an outage" {
  step one main mode=start
  write_script dex-lock <<<'echo >>calls; [ "$(wc -l <calls)" -gt 13 ] || exit 75; exec "$DEXLOCK_BIN/dex-lock" "$@"'
  DEX_LOCK_ACTION_TEST_SPEED=10 step cleanup main mode=end
  is_free
}

@test "deployments with different ids do not end each other's reservations" {
  step web main mode=start id=web
  run -1 step api main mode=start id=api wait=0
  step api-end main mode=end id=api
  step web-test main mode=continue id=web
  step web-end main mode=end id=web
  is_free
}

@test "deployments without an id take turns, even if both were waiting for another client" {
  dex-lock reserve staging --as other
  for name in web api; do
    DEX_LOCK_ACTION_TEST_SPEED=10 beside "$name" step "$name" main mode=start
    eventually grep -q 'reserved as other' "$name.out"
  done
  dex-lock unreserve staging --as other
  eventually grep -q '::warning::another job of this run' web.out api.out
  if grep -q ::warning web.out; then first=api second=web; else first=web second=api; fi
  [ "$(status_of "$first")" = 0 ]
  step "$first" post
  runs "$second"
  step cleanup main mode=end
  [ "$(status_of "$second")" = 0 ]
  is_reserved
}

@test "the end of a deployment that gave up waiting leaves the lock reserved, and a re-run can end it" {
  step web main mode=start
  run -1 step api main mode=start wait=0
  step web-test main mode=continue
  run -0 step api-end main mode=end
  [[ $output == *'::warning::staging stays reserved'* ]]
  is_reserved
  GITHUB_RUN_ATTEMPT=2 step again main mode=end
  is_free
}

@test "so does the end of a deployment that was canceled while it waited" {
  step web main mode=start "note=$(printf 'a b%.0s' {1..40})"
  beside api step api main mode=start
  eventually grep -q ::warning api.out
  kill -TERM "${PID[api]}"
  status_of api
  step api post
  step api-end main mode=end
  is_reserved
}

@test "only one job of a re-run takes over a reservation that was left behind" {
  step old main mode=start
  since=$(reservation since_ms)
  for name in web api; do GITHUB_RUN_ATTEMPT=2 beside "$name" step "$name" main mode=start wait=0; done
  [ "$({ status_of web && status_of api; } | sort | xargs)" = '0 1' ]
  [ "$(reservation since_ms)" = "$since" ]
}

@test "the wrapper is absent with for, and otherwise keeps unusual variables" {
  step one main lock=fixed
  [ "$(step one run sh -c 'command -v dex-lock')" = "$(command -v dex-lock)" ]
  step two main for=
  step two run env TF_VAR_my-name=1 dex-lock run staging -- printenv TF_VAR_my-name
  step two post
}

@test "an early end is recognized after a later step has installed an archive" {
  serve_archive
  STEP=1 step one main for=
  STEP=2 step one main lock=other "archive=$url" "sha256=$checksum"
  step one run dex-lock unreserve staging
  STEP=3 step one main lock=other mode=end "archive=$url" "sha256=$checksum"
  for number in 2 1; do STEP=$number step one post; done
}

@test "the mode end releases the job's own reservation after an outage" {
  write_script dex-lock <<<'[ "$1" = --version ] || ! rm outage 2>/dev/null || exit 75; exec "$DEXLOCK_BIN/dex-lock" "$@"'
  STEP=1 step one main
  touch outage
  STEP=2 step one main mode=end
  is_free
  STEP=1 step one post
}

@test "a self-hosted job warns if the renewer cannot watch the runner" {
  # The name of a script is also the name of its process.
  printf '#!/bin/sh\n"$@"\nexit\n' >Runner.Worker
  chmod +x Runner.Worker
  run -0 ./Runner.Worker step one main for=
  [[ $output != *::warning* ]]
  step one post
  echo 'Object.defineProperty(process, "ppid", {value: 0});' >container.cjs
  NODE_OPTIONS="--require $PWD/container.cjs" RUNNER_ENVIRONMENT=self-hosted run -0 step two main for=
  step two post
  [[ $output == *'::warning::cannot find the runner'* ]]
}

@test "a job that has lost its lock prints why the renewals were refused" {
  start_renewed_job
  write_script dex-lock <<<'[ "$1" != reserve ] || { echo "the key is disabled" >&2; exit 77; }; exec "$DEXLOCK_BIN/dex-lock" "$@"'
  dex-lock run --wait "$PATIENCE" staging -- true
  eventually grep -qsr '"lost":true' job-one/temp
  run -1 step one post
  [[ $output == *'the key is disabled'* ]]
}

@test "the mode end warns if there is nothing to end, and a job that has never read the lock stops early" {
  run -0 step cleanup main mode=end
  [[ $output == *'::warning::this run has no reservation'* ]]
  stop_server
  run -1 step one main wait=0
  within "$PATIENCE" step one post
}
