# The steps of the GitHub Action, in an imitation of the runner. github_workflow.bats runs whole workflows.
# shellcheck disable=SC2016,SC2154

bats_require_minimum_version 1.5.0
load ci_services.bash
load ../lib/missing.bash

setup() {
  ci_setup
  ln -s "$BATS_TEST_DIRNAME/../lib/github-step" bin/step
}

teardown() {
  place_teardown
}

@test "jobs of a matrix take turns, see who they wait for, and run commands under their reservation" {
  step one main
  beside two step two main
  eventually grep -q "reserved as $(sed 's/^key=//' job-one/output) .*acme/shop/actions/runs/1" two.out
  step one run dex-lock run --try staging -- true
  runs two
  step one post
  [ "$(status_of two)" = 0 ]
  run -1 step three main wait=0
  [[ $output == *'::error::staging is still in use'* ]]
  step three post
  step two post
  is_free
  [ -z "$(find job-*/temp -type f)" ]
}

# bats test_tags=long
@test "a job can reserve several locks, a permit, and the same lock again" {
  STEP=1 step one main
  STEP=2 step one main lock=pool of=2
  STEP=3 step one main
  step one run dex-lock run --try staging -- dex-lock run --try --of 2 pool -- true
  dex-lock run --try --of 2 pool -- true
  for number in 3 2 1; do STEP=$number step one post; done
  is_free
  is_free pool
}

@test "a run keeps the lock across jobs and attempts, and a partial re-run after its end fails" {
  step deploy main mode=start
  step deploy post
  RUN=2 step other main mode=end for=
  GITHUB_REPOSITORY=acme/other run -1 step foreign main mode=start wait=0
  run -1 step inner main
  [[ $output == *'would wait for its own run'* ]]
  GITHUB_RUN_ATTEMPT=2 step test main mode=continue
  step test run dex-lock run --try staging -- true
  step test post
  is_reserved
  step cleanup main mode=end for=
  run -1 step again main mode=continue
  [[ $output == *'re-run all jobs'* ]]
  is_free
}

@test "a step that is canceled or killed while it waits leaves no waiter behind" {
  dex-lock reserve staging --as other
  for signal in INT KILL; do
    beside "$signal" step "$signal" main
    eventually grep -q 'reserved as other' "$signal.out"
    waiter=$(pgrep -P "${PID[$signal]}")
    kill "-$signal" "${PID[$signal]}"
    [ "$(status_of "$signal")" != 0 ]
    step "$signal" post
    run ! grep -qs reserve "/proc/$waiter/cmdline"
  done
  grep -q '^::error::the step was canceled' INT.out
  is_reserved
  dex-lock unreserve staging --as other
  is_free
}

@test "requests that take effect but report a failure are cleaned up, and do not count as an expiry" {
  write_script dex-lock <<<'"$DEXLOCK_BIN/dex-lock" "$@" || exit; ! rm "lose-$1" 2>/dev/null || exit 75'
  touch lose-reserve
  run -1 step one main
  is_reserved
  step one post
  step two main wait=0
  touch lose-unreserve
  step two post
  is_free
}

@test "a server that connects but fails to read the lock does not count as an expiry" {
  step one main
  dex-lock show --json unused | sed 's/"trouble":null,"lock":{[^}]*}/"trouble":"timed out","lock":null/' >unread
  write_script dex-lock <<<'rm bin/dex-lock; cat unread'
  step one post
  is_free
}

@test "a job fails if its reservation has expired, and leaves the next one alone" {
  step one main for=1s
  dex-lock reserve staging --as next --wait "$PATIENCE"
  run -1 step one post
  [[ $output == *'::error::the reservation of staging expired or was removed'* ]]
  is_reserved
}

@test "the release uses the original servers and credentials, or newer credentials if those have expired" {
  write_script dex-lock <<<'[ "$SECRET" = "$(cat valid)" ] || exit 77; exec "$DEXLOCK_BIN/dex-lock" "$@"'
  for valid in old-secret new-secret; do
    echo old-secret >valid
    SECRET=old-secret step "$valid" main >log
    run -1 grep old-secret log "job-$valid"/{env,output}
    echo "$valid" >valid
    SECRET=new-secret DEXLOCK_SERVERS=dir:$PLACE/other step "$valid" post
    SECRET=$valid is_free
  done
}

# bats test_tags=long
@test "the release outlasts a short outage" {
  step one main
  stop_server
  # The step pauses after its first attempt, so that a slow machine has time to restart the server.
  write_script dex-lock <<<'if [ -e tried ]; then cat gate; rm bin/dex-lock; fi; touch tried; exec "$DEXLOCK_BIN/dex-lock" "$@"'
  mkfifo gate
  beside post step one post
  eventually grep -q a.sock post.out
  PATH=$DEXLOCK_BIN:$PATH start_server
  within "$PATIENCE" sh -c ': >gate'
  [ "$(status_of post)" = 0 ]
  is_free
}

@test "a release that reaches only other servers fails, and prints a command that works" {
  step one main
  serve b --listen "unix:$PLACE/b.sock"
  configured "unix:$PLACE/b.sock"
  DEX_LOCK_ACTION_TEST_SPEED=200 run -1 step one post
  [[ $output =~ ::error::cannot\ release.*\"(.*)\" ]]
  configured "unix:$PLACE/a.sock"
  sh -c "${BASH_REMATCH[1]}"
  is_free
}

@test "a program before 0.8.0 is refused, on PATH or in an archive, and later ones are accepted" {
  write_script dex-lock <<<'[ "$1" != --version ] || exec echo "dex-lock $VERSION"; touch used; exec "$DEXLOCK_BIN/dex-lock" "$@"'
  tar -czf old.tar.gz --transform 's|^|old/|' bin/dex-lock
  VERSION=0.7.12 run -1 step one main
  [[ $output == *'::error::this runner has dex-lock 0.7.12, but the action needs 0.8.0 or later; upgrade'* ]]
  step one post
  VERSION=0.7.12 run -1 step one main mode=install lock= archive=old.tar.gz "sha256=$(sha256sum old.tar.gz | cut -c-64)"
  [[ $output == *'needs 0.8.0 or later'* ]]
  [ ! -e used ]
  for version in 0.8.0 0.10.0; do VERSION=$version step "$version" main "lock=lock-$version"; done
}

@test "local locks are refused" {
  refuses_local_locks step one main
  step one post
}

@test "text from inputs and other clients never becomes a shell command, an option or a workflow command" {
  local text=$'--try $(touch made)\n::notice::a\r ::notice::b ##[notice]c %0A'
  step one main 'note=--try $(touch made) ##[notice]c'
  for input in wait=0 lock=--help for=never {lock,mode,wait}="$text"; do
    run -1 step two main "$input"
    echo "$output" >>log
  done
  grep -F -- '--try $(touch made) ## [notice]c' log
  [ "$(grep -c '^::error::' log)" = 6 ]
  run -1 grep -E $'^ *::notice|##\\[|\r|^::.*%0A|usage:' log
  [ ! -e made ]
}

@test "an archive needs the right checksum, and its program serves all later steps" {
  serve_archive
  run -1 step one main archive=release.tar.gz
  [[ $output == *'set both "archive" and "sha256"'* ]]
  run -1 step one main archive=release.tar.gz "sha256=${checksum//?/0}"
  [[ $output == *'does not match its checksum'* ]]
  run -1 step one main "archive=$url.missing" "sha256=$checksum"
  [[ $output == *'HTTP status 404'* ]]
  [ -z "$(ls job-one/temp)" ]
  run -1 step one run env PATH=/missing INPUT_LOCK=a INPUT_FOR=1h "$(command -v node)" "$TOP/packaging/github-action/main.cjs"
  [[ $output == *'install it on PATH'* ]]
  step one main "archive=$url" "sha256=$checksum"
  step one run dex-lock run --try staging -- true
  step one post
  [ "$(grep -E 'reserve|run' calls | xargs)" = 'reserve run unreserve' ]
}

@test "the mode install provides the program, and needs no lock server" {
  serve_archive
  run -1 step one main mode=install lock=
  [[ $output == *'set both "archive" and "sha256"'* ]]
  run -1 step one main mode=install "archive=$url" "sha256=$checksum"
  [[ $output == *'takes no lock'* ]]
  stop_server
  step one main mode=install lock= "archive=$url" "sha256=$checksum"
  step one run dex-lock --help
  step one post
  [ "$(xargs <calls)" = '--version --help' ]
}

@test "a download uses the proxy, and is repeated after a server error" {
  command -v curl >/dev/null || skip_missing "curl is not installed"
  serve_archive
  beside proxy python3 -u -c '
import http.server
class Proxy(http.server.BaseHTTPRequestHandler):
    statuses = [503, 200]
    def do_GET(self):
        self.send_response(self.statuses.pop(0))
        self.end_headers()
        self.wfile.write(open("release.tar.gz", "rb").read())
server = http.server.HTTPServer(("127.0.0.1", 0), Proxy)
print(server.server_port)
server.serve_forever()'
  eventually test -s proxy.out
  no_proxy='' NO_PROXY='' http_proxy=http://127.0.0.1:$(<proxy.out) DEX_LOCK_ACTION_TEST_SPEED=30 \
    step one main "archive=$url.missing" "sha256=$checksum"
  [ "$(grep -c 'GET http://' proxy.err)" = 2 ]
}
