# Workflows under act, with MinIO and the action's default intervals.
# shellcheck disable=SC2016,SC2154

bats_require_minimum_version 1.5.0
load ../../lib/place.bash
load ../../lib/s3.bash
load ../../lib/missing.bash

# act looks for the host's external address even in offline mode, so it shares a network namespace only with MinIO.
setup() {
  TOP=$BATS_TEST_DIRNAME/../../..
  PATH=$PATH:${DEXLOCK_TOOLS:-$TOP/build/tools}/actions/bin
  hash act node ip 2>/dev/null || skip_missing "act, node or ip is not installed"
  unshare --net --pid --fork true 2>/dev/null || skip "namespaces need root"
  "$BATS_TEST_DIRNAME/../../servers/s3" available >/dev/null || skip_missing "MinIO is not installed"
  place_setup
  unset "${!GITHUB_@}" "${!INPUT_@}" "${!STATE_@}" "${!AWS_@}" "${!DEX_LOCK_ACTION_@}"
  S3_DIR=$PLACE/s3
  mkdir s3
  beside network unshare --net sh -c 'ip link set lo up && touch isolated && exec sleep 1d'
  eventually test -e isolated
  inside=(nsenter --net --target "${PID[network]}")
  "${inside[@]}" "$BATS_TEST_DIRNAME/../../servers/s3" start "$S3_DIR" 0 3>&-
  DEXLOCK_SERVERS=$("${inside[@]}" "$BATS_TEST_DIRNAME/../../servers/s3" bucket "$S3_DIR" shop)
  # shellcheck source=/dev/null
  source "$S3_DIR/env"
  export DEXLOCK_SERVERS ACT_DISABLE_VERSION_CHECK=1
}

teardown() {
  s3_teardown_file
  place_teardown
}

# Killing the first process of the PID namespace kills all others, including the detached renewer.
start_workflow() { # NAME COMMAND
  git init -q "$1"
  mkdir -p "$1"/{.github/workflows,action/packaging}
  cp "$TOP/action.yml" "$1/action"
  cp -r "$TOP/packaging/github-action" "$1/action/packaging"
  cat >"$1/.github/workflows/deploy.yml" <<END
on: push
jobs:
  deploy:
    runs-on: self-hosted
    steps:
      - uses: actions/checkout@v4
      - uses: ./action
        with: {lock: staging}
      - run: $2
END
  XDG_CACHE_HOME=$PLACE/cache-$1 DEXLOCK_STATE=$PLACE/state-$1 beside "$1" "${inside[@]}" \
    unshare --pid --mount-proc --kill-child act -C "$1" -P self-hosted=-self-hosted --action-offline-mode \
    --no-cache-server --container-daemon-socket - --env "GITHUB_REPOSITORY=acme/$1"
}

expiry() {
  "${inside[@]}" dex-lock show --json staging | grep -o '"until_ms":[0-9]*' | head -n 1
}

expiry_differs_from() {
  [ "$(expiry)" != "$1" ]
}

# bats test_tags=long
@test "a second workflow gets the lock within three minutes after all processes of the first were killed" {
  start_workflow first "exec dex-lock run staging -- sh -c 'touch $PLACE/working; sleep 1d'"
  eventually test -e working
  start_workflow second "exec dex-lock run staging -- touch $PLACE/deployed"
  # The worst time to die is just after a renewal.
  wait_for 90 expiry_differs_from "$(expiry)"
  [ ! -e deployed ]
  kill -KILL -- "-${PID[first]}"
  killed=$SECONDS
  wait_for 180 test -e deployed
  echo "# the second workflow deployed $((SECONDS - killed)) s after the kill" >&3
  [ "$(status_of second)" = 0 ]
}
