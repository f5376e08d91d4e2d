# All that a command has started ends with its lock, wherever it has moved to.

bats_require_minimum_version 1.5.0
load ../lib/place.bash

setup() {
  place_setup
  one_store
  # Starts a daemon of its own session whose parent is gone, which writes its pid and works on.
  write_script daemonize <<'EOF'
setsid sh -c '(trap "" HUP TERM; echo $$ >"$PLACE/ignored"; exec sleep 1000) & echo $! >"$PLACE/daemon"' &
wait
EOF
  # The same, and goes on itself.
  write_script with_daemon <<'EOF'
daemonize
until [ -s "$PLACE/daemon" ]; do sleep 0.01; done
echo ready >"$PLACE/ready"
exec sleep 1000
EOF
}

teardown() {
  [ ! -s "$PLACE/daemon" ] || kill -KILL "$(cat "$PLACE/daemon")" 2>/dev/null || true
  [ -z "${other-}" ] || rm -rf "$other"
  place_teardown
}

# Not if it waits to be reaped.
daemon_runs() {
  [[ $(ps -o stat= -p "$(cat daemon)") == [!Z]* ]]
}

daemon_is_gone() {
  ! daemon_runs
}

lease_is_over() {
  [ "$(now_ms)" -gt $(($1 + 2000)) ]
}

# sentinel_of NAME: the process between `run` and its command.
sentinel_of() {
  pgrep -P "${PID[$1]}"
}

@test "kill -9 of run ends what its command has started, in whatever session" {
  beside holder dex-lock run job -- with_daemon
  eventually test -s ready
  daemon_runs
  kill -KILL "${PID[holder]}"
  eventually daemon_is_gone
}

@test "kill -9 of the sentinel ends it as well, and run says that its command was killed" {
  beside holder dex-lock run job -- with_daemon
  eventually test -s ready
  kill -KILL "$(sentinel_of holder)"
  [ "$(status_of holder)" -eq 137 ]
  daemon_is_gone
  get-lock --owner me job
}

# The daemon must be killed in the last 0.4 seconds of the stop timeout.
# bats test_tags=timed
@test "when the lock is lost a daemon that ignores TERM is killed before anybody else may start" {
  beside holder dex-lock run --timeout 3 --stop-timeout 5 job -- with_daemon
  eventually test -s ready
  rm -rf "$PLACE/store"
  [ "$(status_of holder)" -eq 121 ]
  daemon_is_gone
}

@test "a daemon of a command that has ended in time goes on" {
  dex-lock run job -- daemonize
  eventually test -s daemon
  daemon_runs
  get-lock --owner me job
}

@test "a signal to run reaches what has moved to another session" {
  write_script in_session <<'EOF'
setsid sh -c 'trap "echo \$\$ >\"\$PLACE/told\"; exit" USR1; echo $$ >"$PLACE/daemon"; while :; do sleep 0.05; done' &
trap "" USR1
until [ -s "$PLACE/daemon" ]; do sleep 0.01; done
echo ready >"$PLACE/ready"
wait
EOF
  beside holder dex-lock run job -- in_session
  eventually test -s ready
  kill -USR1 "${PID[holder]}"
  eventually test -s told
}

@test "nothing is started by a run that is killed while it waits" {
  get-lock --owner first job
  beside waiter dex-lock run --verbose job -- touch ran
  eventually grep -q 'waiting: held by' waiter.err
  local sentinel
  sentinel=$(sentinel_of waiter)
  kill -KILL "${PID[waiter]}"
  eventually test ! -e "/proc/$sentinel"
  release-lock --owner first job
  [ ! -e ran ]
}

@test "a sentinel that was stopped for too long starts nothing: 121" {
  local sentinel
  get-lock --owner first job
  beside waiter dex-lock run --verbose --timeout 1 job -- touch ran
  eventually grep -q 'waiting: held by' waiter.err
  sentinel=$(sentinel_of waiter)
  kill -STOP "$sentinel"
  release-lock --owner first job
  [ "$(status_of waiter)" -eq 121 ]
  eventually test ! -e "/proc/$sentinel"
  [ ! -e ran ]
  get-lock --owner me job
}

# bats test_tags=plain
@test "what a sentinel has started just before it stalled is killed before the lock is released" {
  needs_preloading "a test library"
  # The sentinel's first message reports the start, and is the only one of this size that begins with a zero.
  cat >stall.c <<'EOF'
#include <signal.h>
#include <sys/socket.h>
ssize_t send(int fd, const void* bytes, size_t size, int flags) {
  if (size == 40 && *(const int*)bytes == 0) raise(SIGSTOP);
  return sendto(fd, bytes, size, flags, 0, 0);
}
EOF
  cc -shared -fPIC -o stall.so stall.c
  beside holder env LD_PRELOAD="$PLACE/stall.so" dex-lock run --no-cgroup --timeout 6 job -- with_daemon
  [ "$(status_of holder)" -eq 121 ]
  [ -s daemon ]
  daemon_is_gone
}

@test "a sentinel that is stopped when the command has ended, but not what it left, is made to go on" {
  local command
  # shellcheck disable=SC2016  # for that shell
  beside holder dex-lock run --timeout 10 --max-run 1s job -- sh -c '
    trap "exit 0" TERM
    (trap "" TERM; exec sleep 1000) &
    echo $$ >command
    while :; do sleep 0.1; done'
  eventually test -s command
  command=$(cat command)
  eventually test ! -e "/proc/$command"
  kill -STOP "$(sentinel_of holder)" || true # it may have ended by now
  [ "$(status_of holder)" -eq 123 ]
}

@test "if the sentinel dies after a stopped command has exited, its daemon is killed before the release" {
  beside holder dex-lock run --no-cgroup --stop-timeout 600 --replaceable job -- with_daemon
  eventually test -s ready -a -s ignored
  local sentinel command
  sentinel=$(sentinel_of holder)
  command=$(pgrep -P "$sentinel" | grep -vx "$(cat daemon)" | head -1)
  beside newer dex-lock run --replace job -- true
  eventually test ! -e "/proc/$command"
  kill -KILL "$sentinel"
  [ "$(status_of holder)" -eq 120 ]
  daemon_is_gone
  [ "$(status_of newer)" -eq 0 ]
}

@test "a sentinel that was killed starts nothing, and that is said: 125" {
  get-lock --owner first job
  beside waiter dex-lock run --verbose job -- touch ran
  eventually grep -q 'waiting: held by' waiter.err
  kill -KILL "$(sentinel_of waiter)"
  release-lock --owner first job
  [ "$(status_of waiter)" -eq 125 ]
  [ "$(tail -n 1 waiter.err)" = \
    "dex-lock: the command was not started because a dex-lock helper process died; try again" ]
  [ ! -e ran ]
  get-lock --owner me job
}

# Work that goes on while nobody looks is stopped although the command itself has ended meanwhile.
# The daemon ignores SIGTERM, so it must be killed in the last 0.4 seconds of the stop timeout.
# bats test_tags=timed
@test "what a command has left when it ended beyond the lease ends as well: 121" {
  # shellcheck disable=SC2016  # for that shell
  beside holder dex-lock run --timeout 2 --stop-timeout 6 job -- \
    sh -c 'daemonize; until [ -e go ]; do sleep 0.02; done; echo >ended'
  eventually test -s daemon
  kill -STOP "${PID[holder]}"
  stopped_at=$(now_ms)
  eventually lease_is_over "$stopped_at"
  touch go
  eventually test -e ended
  kill -CONT "${PID[holder]}"
  [ "$(status_of holder)" -eq 121 ]
  daemon_is_gone
}

@test "run explains the loss if the command exited after the lease while run was paused" {
  beside holder dex-lock run --timeout 2 --stop-timeout 600 job -- \
    sh -c 'echo $$ >command; until [ -e go ]; do sleep 0.02; done'
  eventually test -s command
  kill -STOP "${PID[holder]}"
  stopped_at=$(now_ms)
  eventually lease_is_over "$stopped_at"
  touch go
  eventually test ! -e "/proc/$(cat command)"
  kill -CONT "${PID[holder]}"
  [ "$(status_of holder)" -eq 121 ]
  grep -q 'lock job is lost: ' holder.err
}

# another_user: `as_other COMMAND...` runs it as one whose lock server is a store in $other, the current directory;
# ./become is there for what sudo is elsewhere.
another_user() {
  [ "$EUID" -eq 0 ] || skip "needs root"
  other=$(mktemp -d "${TMPDIR:-/tmp}/dex-lock-other.XXXXXX")
  cd "$other" || return
  mkdir conf
  echo "dir:$other/store" >conf/lock_servers
  chown -R 65534:65534 "$other"
  install -m 4755 "$(command -v setpriv)" become
  write_script as_other <<END
exec env HOME="$other" DEXLOCK_STATE="$other/state" DEXLOCK_CONF="$other/conf" \
  setpriv --reuid 65534 --regid 65534 --clear-groups "\$@"
END
  [ "$(as_other ./become --reuid 0 id -u)" = 0 ] || skip "no program may change its user here"
  as_other dex-lock --version >/dev/null || skip "others may not run the program here"
}

@test "processes of another user, which it cannot stop, are named" {
  another_user
  beside holder as_other dex-lock run --no-cgroup --timeout 2 --stop-timeout 2 job -- \
    ./become --reuid 0 sh -c 'echo $$ >pid; exec sleep 1000'
  eventually test -s pid
  rm -rf store
  eventually grep -q 'cannot stop process .*, which runs as another user' "$PLACE/holder.err"
  kill -KILL "$(<pid)"
  [[ $(status_of holder) == 12[12] ]]
}

# The namespace numbers its processes itself, so that a number can be given again at once.
@test "a process that gets the number of a command which has ended is left alone while its leftovers must end" {
  another_user
  cat >"$PLACE/numbers" <<'EOF'
source "$1"
as_other dex-lock run --no-cgroup --timeout 8 --max-run 4 job -- sh -c '
  setsid ./become --reuid 0 sh -c "echo \$\$ >left; exec sleep 1000" &
  until [ -s left ]; do sleep 0.01; done
  echo $$ >command
  wait' &
holder=$!
wait_for 60 test -s command
command=$(<command)
wait_for 60 test ! -e "/proc/$command"
stranger=0
tries=100
until [ "$stranger" = "$command" ]; do
  [ $((tries -= 1)) -gt 0 ] || exit 1
  [ "$stranger" = 0 ] || kill -KILL "$stranger"
  echo $((command - 1)) >/proc/sys/kernel/ns_last_pid || exit 77
  as_other setsid sh -c 'echo $$ >stranger; exec sleep 1000' &
  stranger=$!
done
wait_for 60 grep -qx "$command" stranger
kill -KILL "$(<left)"
ended() { ! kill -0 "$holder" 2>/dev/null; }
wait_for 60 ended
status=0
wait "$holder" || status=$?
kill -0 "$stranger" && echo "status $status, and the stranger runs"
EOF
  run unshare --pid --fork --kill-child --mount-proc bash "$PLACE/numbers" "${BATS_TEST_DIRNAME}/../lib/wait.bash"
  [ "$status" -ne 77 ] || skip "no process can be given a number here"
  [[ $output == *"status 123, and the stranger runs"* ]]
}

# own_group: $group is the control group of this process; skips where none may be made below it.
own_group() {
  needs_linux "control groups"
  group=/sys/fs/cgroup
  [ ! -d "$group/unified" ] || group=$group/unified
  group=$group$(sed -n 's/^0:://p' /proc/self/cgroup)
  if ! mkdir "$group/probe.$$" 2>/dev/null; then
    skip "no control group (v2) may be made here"
  fi
  rmdir "$group/probe.$$"
}

@test "a control group that a service manager has removed while run waited is made again" {
  local group
  own_group
  get-lock --owner first job
  beside waiter dex-lock run --verbose job -- cat /proc/self/cgroup
  eventually grep -q 'waiting: held by' waiter.err
  rmdir "$group/dex-lock.${PID[waiter]}"
  release-lock --owner first job
  [ "$(status_of waiter)" -eq 0 ]
  grep -q "/dex-lock.${PID[waiter]}\$" waiter.out
}

@test "a command has a control group of its own, also when a killed run has left one of this number" {
  local group
  own_group
  # shellcheck disable=SC2016
  run -0 sh -c 'mkdir "$0/dex-lock.$$" && echo $$ && exec dex-lock run job -- cat /proc/self/cgroup' "$group"
  [[ $output == *"/dex-lock.${lines[0]}"* ]]
}

@test "a command has a control group of its own, which goes with it" {
  local group stale
  own_group
  stale=$group/dex-lock.999999999
  mkdir "$stale" # left by a run that was killed
  touch -d '1 hour ago' "$stale"
  beside holder dex-lock run job -- with_daemon
  eventually test -s ready
  group=$(sed -n 's/^0:://p' "/proc/$(cat daemon)/cgroup")
  [[ $group == */dex-lock."${PID[holder]}" ]]
  [ ! -e "$stale" ]
  kill -KILL "${PID[holder]}"
  eventually daemon_is_gone
  run -0 dex-lock run --wait 60 job -- cat /proc/self/cgroup
  [[ $output == *"0::"*/dex-lock.* ]]
  run -0 dex-lock run --no-cgroup job -- cat /proc/self/cgroup
  [[ $output != *dex-lock.* ]]
}

@test "a waiter on the host of a killed run has its lock as soon as nothing of it is left" {
  run -0 dex-lock run job -- cat /proc/self/cgroup
  [[ $output == *"0::"*/dex-lock.* ]] || skip "no control group (v2) may be made here"
  beside holder dex-lock run --timeout 1000 job -- with_daemon
  eventually test -s ready
  beside waiter dex-lock run --timeout 1000 job -- true
  eventually pgrep -P "${PID[waiter]}"
  kill -KILL "${PID[holder]}"
  [ "$(status_of waiter)" -eq 0 ]
  daemon_is_gone
  rm ready
  beside holder dex-lock run --timeout 1000 job -- with_daemon
  eventually test -s ready
  kill -KILL "${PID[holder]}"
  eventually dex-lock run --try --timeout 1000 job -- true
  [ -z "$(ls "$DEXLOCK_STATE/holders")" ]
}

@test "... but not while anything of it may still run, nor for others than a run" {
  run -0 dex-lock run job -- cat /proc/self/cgroup
  [[ $output == *"0::"*/dex-lock.* ]] || skip "no control group (v2) may be made here"
  local sentinel
  beside holder dex-lock run --timeout 1000 job -- with_daemon
  eventually test -s ready
  sentinel=$(sentinel_of holder)
  kill -STOP "${PID[holder]}"
  kill -KILL "$sentinel"
  kill -KILL "${PID[holder]}"
  run -124 dex-lock run --wait 1 --timeout 1000 job -- touch ran
  daemon_runs
  kill -KILL "$(cat daemon)" "$(cat ignored)"
  run -0 dex-lock run --wait 60 --timeout 1000 job -- true
  rm -f ready
  beside holder dex-lock run --timeout 1000 --min-hold 1000 job -- with_daemon
  eventually test -s ready
  kill -KILL "${PID[holder]}"
  eventually daemon_is_gone
  run -124 dex-lock run --wait 1 --timeout 1000 job -- touch ran
  [ ! -e ran ]
}

@test "a command that was stopped and continued again and again while run was stopped is still killed in time" {
  local worker _
  beside holder dex-lock run --timeout 15 --no-cgroup job -- sh -c 'echo $$ >worker; exec sleep 1000'
  eventually test -s worker
  worker=$(<worker)
  stop_between_writes "${PID[holder]}"
  for _ in {1..400}; do
    kill -STOP "$worker" 2>/dev/null || break
    kill -CONT "$worker" 2>/dev/null || break
    eventually running_again "$worker"
  done
  beside next dex-lock run --wait 60 job -- sh -c 'ps -o stat= -p "$(cat worker)" >state'
  eventually test -s next.status
  [[ $(cat state) != [!Z]* ]]
  kill -CONT "${PID[holder]}"
  [[ $(status_of holder) =~ ^(121|122)$ ]]
}

running_again() {
  [[ $(ps -o stat= -p "$1") != T* ]]
}

@test "a process whose first thread has ended while another works on is no dead process" {
  needs_linux "a subreaper, because /proc hides the environment of such a process"
  cat >threads.c <<'EOF'
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>
static void* work(void* path) {
  FILE* file = fopen(path, "w");
  fprintf(file, "%d\n", getpid());
  fclose(file);
  for (;;) pause();
}
int main(int count, char** words) {
  pthread_t thread;
  pthread_create(&thread, NULL, work, words[count - 1]);
  pthread_exit(NULL);
}
EOF
  cc -pthread -o threads threads.c
  beside holder dex-lock run --timeout 10 --stop-timeout 60 --no-cgroup job -- \
    sh -c 'setsid ./threads worker & wait'
  eventually test -s worker
  rm -rf "$PLACE/store"
  [ "$(status_of holder)" -eq 121 ]
  run ! test -e "/proc/$(cat worker)/task/$(($(cat worker) + 1))"
  run -1 pgrep -x -w threads
}
