# Who was stopped in the middle of a call for longer than its lease is not told that it holds the lock.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
}

teardown() {
  place_teardown
}

# stop_at CALL N COMMAND...: COMMAND beside the test, stopped at its Nth system call CALL.
stop_at() {
  local call=$1 number=$2
  shift 2
  rm -f calls
  beside stopped strace -f -o calls -e trace="$call" \
    -e inject="$call:signal=STOP:when=$number" "$@"
  eventually stopped_or_ended
}

# The state that ps shows will not do: while strace looks at a call, all look stopped.
stopped_or_ended() {
  ! runs stopped || grep -q 'stopped by SIGSTOP' calls
}

resume_stopped() {
  local pid
  for pid in $(ps -o pid= -g "${PID[stopped]}"); do
    kill -CONT "$pid" 2>/dev/null || true # strace is not stopped, and all may have ended
  done
}

@test "a renewal that was stopped for longer than the lease returns 1" {
  needs_linux "strace"
  get-lock --owner a x 5
  # The renewal stops when it opens the store's lock file, so it cannot hold the write lock yet.
  stop_at openat 1 -P "$DEXLOCK_STATE/store/turn" get-lock --owner a x 5 0 0.1
  runs stopped
  eventually get-lock --owner b x 30
  resume_stopped
  [ "$(status_of stopped)" -eq 1 ]
  get-lock --owner b x 30
}

@test "an acquisition that was stopped anywhere for longer than the lease returns 1" {
  get-lock --owner b x
  release-lock --owner b x
  hits=0
  needs_linux "renameat2"
  for number in 1 2 3 4 5 6; do
    stop_at renameat2 "$number" get-lock --owner a x 1.5
    runs stopped || break
    hits=$((hits + 1))
    eventually get-lock --owner b x 30 0 0.1
    resume_stopped
    [ "$(status_of stopped)" -eq 1 ]
    release-lock --owner b x
  done
  [ "$(status_of stopped)" -eq 0 ]
  [ "$hits" -ge 3 ]
}

@test "an acquisition that was stopped while its vote was being written returns 1" {
  get-lock --owner a x
  release-lock --owner a x
  stop_at fdatasync 1 get-lock --owner a x 0.3
  runs stopped
  # Nobody can write before it goes on, so all there is to wait for is the end of its lease.
  over=$(($(now_ms) + 400))
  eventually clock_shows "$over"
  resume_stopped
  [ "$(status_of stopped)" -eq 1 ]
  eventually get-lock --owner b x
}

# A slow machine may use up these short leases before the stop. The expected status is then the same.
@test "get-lock returns 1 and prints no token if its lease ends during its cleanup" {
  needs_linux "strace"
  init-lock --owner a x
  stop_at close 1 -P "$DEXLOCK_STATE/store/turn" get-lock --print-token --owner a x 1
  eventually clock_shows $(($(now_ms) + 1100))
  resume_stopped
  [ "$(status_of stopped)" -eq 1 ]
  [ ! -s stopped.out ]
}

@test "get-lock returns 1 if its lease ends during its output" {
  needs_linux "strace"
  stop_at write,writev 1 -P "$PLACE/stopped.out" get-lock --print-token --owner a x 1
  eventually clock_shows $(($(now_ms) + 1100))
  resume_stopped
  [ "$(status_of stopped)" -eq 1 ]
  [ ! -s stopped.out ] || grep -q 'lost: this call took so long' stopped.err
}

@test "remaining returns 1 if the run ends during its output" {
  needs_linux "strace"
  # shellcheck disable=SC2016  # The command's shell expands the variable.
  beside holder dex-lock run --timeout 600 x -- sh -c 'echo "$DEXLOCK_DEADLINE_FILE"; until [ -e go ]; do sleep 0.05; done'
  eventually test -s holder.out
  DEXLOCK_DEADLINE_FILE=$(<holder.out) stop_at write,writev 1 -P "$PLACE/stopped.out" dex-lock remaining
  runs stopped
  touch go
  [ "$(status_of holder)" -eq 0 ]
  resume_stopped
  [ "$(status_of stopped)" -eq 1 ]
}

clock_shows() {
  (($(now_ms) >= $1))
}

# The command must be killed in the last 0.4 seconds of its lease.
# bats test_tags=timed
@test "the command of a run that is stopped ends before anybody else has the lock" {
  write_script ticks <<'END'
echo $$ >ticks.pid
while :; do
  echo tick
  sleep 0.05
done
END
  # SIGKILL comes at 96% of the timeout, which leaves a busy machine 400 ms to deliver it.
  began=$(now_ms)
  beside guardian dex-lock run --timeout=10 x -- ticks
  eventually grep -q tick guardian.out
  stop_between_writes "${PID[guardian]}"
  tries_until_held $((began + 9600)) get-lock --owner b x 30
  run ! kill -0 "$(<ticks.pid)"
  kill -CONT "${PID[guardian]}"
  [ "$(status_of guardian)" -eq 121 ]
  grep -q 'lost' guardian.err
  get-lock --owner b x 30
}

# stop_after_start ARGUMENT...: starts `dex-lock run`, and pauses it when it learns that its command has started.
stop_after_start() {
  needs_linux "strace"
  beside stopped strace -o calls -e trace=recvfrom -e inject=recvfrom:signal=STOP:when=1 dex-lock run "$@"
  eventually grep -q 'stopped by SIGSTOP' calls
  eventually grep -q ready stopped.out
}

# The status is 121 only if the command is killed in the last half second of its stop timeout.
# bats test_tags=timed
@test "a command that was killed in time while its run was paused is not reported as late" {
  stop_after_start --timeout=8 --stop-timeout=2 x -- sh -c 'echo ready; exec sleep 600'
  eventually get-lock --owner b x 30
  resume_stopped
  [ "$(status_of stopped)" -eq 121 ]
  grep -q 'the command was killed during the pause' stopped.err
}

@test "a command that finished while its run was paused for longer than the lease keeps its exit status" {
  stop_after_start --timeout=8 x -- sh -c 'echo ready; exit 7'
  eventually get-lock --owner b x 30
  resume_stopped
  [ "$(status_of stopped)" -eq 7 ]
}

@test "a run whose grant comes too late to be of use tries again" {
  get-lock --owner a x
  release-lock --owner a x
  stop_at fdatasync 1 dex-lock run --timeout=3 x -- touch ran
  runs stopped
  over=$(($(now_ms) + 3100))
  eventually clock_shows "$over"
  resume_stopped
  [ "$(status_of stopped)" -eq 0 ]
  [ -e ran ]
}

@test "a run whose command ended when it was stopped, as its sentinel was, says it may have been too late" {
  beside guardian dex-lock run --timeout=4 x -- sh -c 'echo ready; until [ -e enough ]; do sleep 0.05; done'
  eventually grep -q ready guardian.out
  sentinel=$(pgrep -P "${PID[guardian]}")
  command=$(pgrep -P "$sentinel")
  stop_between_writes "$sentinel" "${PID[guardian]}"
  eventually get-lock --owner b x 30
  touch enough
  eventually has_ended "$command"
  kill -CONT "$sentinel" "${PID[guardian]}"
  [ "$(status_of guardian)" -eq 122 ]
  get-lock --owner b x 30
}

@test "a command that ended in time while its run was stopped has ended in time" {
  beside guardian dex-lock run --timeout=30 x -- sh -c 'echo ready; until [ -e enough ]; do sleep 0.05; done; exit 7'
  eventually grep -q ready guardian.out
  command=$(pgrep -P "$(pgrep -P "${PID[guardian]}")")
  kill -STOP "${PID[guardian]}"
  touch enough
  eventually has_ended "$command"
  kill -CONT "${PID[guardian]}"
  [ "$(status_of guardian)" -eq 7 ]
  get-lock --owner b x 30
}

has_ended() {
  [[ $(ps -o stat= -p "$1") != [!Z]* ]]
}

@test "a run that was stopped between its grant and its command does not start it: 121" {
  dex-lock run x -- true
  : >said
  beside stopped strace -f -o calls -P "$PWD/said" -e trace=write,writev \
    -e inject=write,writev:signal=STOP:when=2 \
    sh -c 'exec dex-lock run --verbose --timeout=3 x -- touch ran 2>>said'
  eventually grep -q 'stopped by SIGSTOP' calls
  over=$(($(now_ms) + 3100))
  eventually clock_shows "$over"
  resume_stopped
  [ "$(status_of stopped)" -eq 121 ]
  [ ! -e ran ]
  grep -q 'is lost; the command was not started' said
  eventually get-lock --owner b x 30
}

@test "a stopped writer of the store costs others no more than their own limit, and is named" {
  get-lock --owner a x
  release-lock --owner a x
  stop_at fdatasync 1 get-lock --owner a x
  runs stopped
  writer=$(ps -o pid=,comm= -g "${PID[stopped]}" | awk '$2 == "get-lock" { print $1 }')
  run -1 within 30 get-lock --owner b x
  [[ $output == *"pid $writer "*"kill -CONT $writer"* ]]
  resume_stopped
  [ "$(status_of stopped)" -eq 0 ]
  run -1 get-lock --owner b x
}
