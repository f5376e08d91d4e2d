# The Go module: its own tests, and the recipes of its README in a program outside the checkout.

bats_require_minimum_version 1.5.0
load ../lib/place.bash
load ../lib/postgresql.bash

TOP=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
MODULE=github.com/OWNER/dex-lock/bindings/go
DRIVER=/usr/share/gocode/src/github.com/lib/pq

setup_file() {
  # The cache saves compiling the standard library for the race detector again. No setting leads to a download.
  export GOCACHE=$TOP/build/go-cache GOPATH=$BATS_FILE_TMPDIR/gopath GOENV=off GOFLAGS='-modcacherw -buildvcs=false'
  export GOPROXY=off GOSUMDB=off GOTOOLCHAIN=local
  [ "${TEST_TIER-}" = timed ] || postgresql_setup_file
}

teardown_file() {
  postgresql_teardown_file
}

setup() {
  command -v go >/dev/null || skip_missing "Go is not installed"
  place_setup
}

teardown() {
  place_teardown
}

module_tests() { # PATTERN
  cd "$TOP/bindings/go" || return
  CGO_ENABLED=1 go test -race -vet=off -count=1 -parallel 8 -run "$1" .
}

# Prints the first block in LANGUAGE below HEADING of the README.
block() { # HEADING LANGUAGE
  awk -v heading="# $1" -v fence="\`\`\`$2" '
    inside && $0 == "```" { exit }
    inside { print }
    /^#/ && substr($0, index($0, "# ")) == heading { found = 1 }
    found && $0 == fence { inside = 1 }' "$TOP/bindings/go/README.md"
}

# Runs the commands of the console block below HEADING, and compares their output with it.
runs_as_printed() { # HEADING
  local command
  block "$1" console | sed -n 's/^\$ //p' | while read -r command; do
    echo "\$ $command"
    within "$PATIENCE" sh -c "$command" 2>&1 </dev/null
  done | diff <(block "$1" console) -
}

# Publishes the module with its tag in a local repository, and installs it from there with the README's command.
install_module() {
  local repository=$BATS_FILE_TMPDIR/repository
  git init -q "$repository"
  mkdir "$repository/bindings"
  cp -R "$TOP/bindings/go" "$repository/bindings"
  git -C "$repository" add .
  git -C "$repository" -c user.name=test -c user.email=test@example.org commit -qm release
  git -C "$repository" tag "bindings/go/v$(dex-lock --version | grep -oE '[0-9]+\.[0-9]+\.[0-9]+' | head -n 1)"
  git config --global "url.file://$repository.insteadOf" https://github.com/OWNER/dex-lock
  go mod init example.org/application
  GIT_ALLOW_PROTOCOL=file GOPROXY=direct runs_as_printed Install
}

# Builds the recipe below HEADING, with any further files, as ./PROGRAM.
build_recipe() { # PROGRAM HEADING [FILE...]
  local application=$BATS_FILE_TMPDIR/application
  postgresql_setup
  export DATABASE_URL="$URL?sslmode=disable"
  mkdir -p "$application/$1"
  cd "$application" || return
  [ -e go.sum ] || install_module
  block "$2" go >"$1/recipe.go"
  (($# == 2)) || cp "${@:3}" "$1"
  [ -z "$(gofmt -d "$1")" ]
  [ "$1" != ledger ] || go mod edit -require github.com/lib/pq@v1.0.0 -replace "github.com/lib/pq=$DRIVER"
  go build -o "$PLACE/$1" "./$1"
  cd "$PLACE" || return
  export DEXLOCK_SERVERS=$URL
}

has_lines() { # COUNT PATTERN FILE
  [ "$(grep -c "$2" "$3")" -ge "$1" ]
}

break_lock() { # NAME
  dex-lock break "$1" --token "$(dex-lock break "$1" 2>&1 | grep -oE -m 1 'token [0-9]+' | head -n 1 | cut -d' ' -f2)"
}

has_exited() { # PID
  [[ $(ps -o state= -p "$1") == @(|Z) ]]
}

@test "gofmt and go vet find nothing" {
  cd "$TOP/bindings/go"
  run -0 gofmt -d . "$TOP/bench"
  [ -z "$output" ]
  go vet .
  [ "$(go list -m all)" = "$MODULE" ]
}

@test "the module's tests pass with the race detector" {
  module_tests '^(Example|Test([^T]|T[^i]))'
}

# A lease of five seconds must end in time, and must not end early.
# bats test_tags=timed
@test "the module's timed tests pass" {
  module_tests '^TestTimed'
}

@test "the leader recipe campaigns again after a loss, and steps down on SIGTERM" {
  build_recipe worker "Elect a leader"
  beside first ./worker
  eventually has_lines 1 leading first.err
  break_lock scheduler
  eventually has_lines 2 leading first.err
  [ "$(cut -d' ' -f1 first.err | xargs)" = "leading stopped leading" ]

  beside second ./worker
  kill -TERM "${PID[first]}" "$(pgrep -P "${PID[first]}")"
  [ "$(status_of first)" = 0 ]
  [ "$(tail -n 1 first.err)" = stopped ]
  eventually has_lines 1 leading second.err
  run -0 dex-lock history scheduler
  [[ $output == *released* ]]

  DATABASE_URL=${URL/app@/stranger@} run -1 within "$PATIENCE" ./worker
  [[ $output == *stranger* ]]
}

# bats test_tags=long
@test "the leader recipe stops when its lease times out, and leads again after the outage" {
  build_recipe worker "Elect a leader"
  beside worker ./worker
  eventually has_lines 1 leading worker.err
  postgresql halt "$SERVER"
  eventually has_lines 1 stopped worker.err
  postgresql restart "$SERVER"
  eventually has_lines 2 leading worker.err
}

@test "the job recipe is not done after a loss, a SIGTERM or a timeout" {
  build_recipe report "Run a job once"
  write_script make-report <<'END'
[ ! -e quick ] || exec echo "report written"
echo $$ >job.pid
exec sleep 600
END
  for interruption in loss signal; do
    rm -f job.pid
    beside "$interruption" ./report 2027-01-10
    eventually test -s job.pid
    if [ "$interruption" = loss ]; then break_lock report; else kill -TERM "${PID[signal]}"; fi
    [ "$(status_of "$interruption")" = 1 ]
    has_exited "$(<job.pid)"
  done
  grep 'the lock report is lost' loss.err
  run -1 within "$PATIENCE" ./report -limit 1s 2027-01-10
  [[ $output == *"deadline exceeded" ]]

  touch quick
  runs_as_printed "Run a job once"
}

@test "the fencing recipe writes nothing after a loss, a SIGTERM or a timeout" {
  [ -d "$DRIVER" ] || skip_missing "the PostgreSQL driver for Go is not installed"
  build_recipe ledger "Fence writes to your database" "$TOP/bindings/go/testdata/ledger.go"
  postgresql sql "$SERVER" -U app -c "$(block "Fence writes to your database" sql)" -c 'create table ledger (token bigint)'
  touch {next,signal,slow}.begin {next,late}.commit

  beside late ./ledger late
  eventually grep -q 'before begin' late.out
  break_lock ledger
  run -0 within "$PATIENCE" ./ledger next
  [[ $output == *"failed: false"* ]]
  touch late.begin
  eventually grep 'failed: true lost: true.*a newer holder has written' late.out

  beside signal ./ledger signal
  eventually grep -q 'before commit' signal.out
  kill -TERM "${PID[signal]}"
  eventually grep 'failed: true lost: false' signal.out
  run -0 within "$PATIENCE" ./ledger -limit 1s slow
  [[ $output == *"failed: true lost: false"* ]]
  [ "$(postgresql sql "$SERVER" -c 'select count(*) from ledger')" = 1 ]
}
