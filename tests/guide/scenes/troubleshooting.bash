# shellcheck shell=bash
# Two of three servers are down. The examples that need a working lock use a directory instead.

dex-lock() {
  case $* in
    status* | doctor*) command dex-lock "$@" --patience "$PATIENCE" ;;
    history*) status_of operator >/dev/null && command dex-lock "$@" --patience "$PATIENCE" ;;
    'run --try'*) eventually answered_in_time "$@" && cat "$PLACE/answer" ;;
    *) command dex-lock "$@" ;;
  esac
}

# --try waits only a few seconds, and then also lists the servers that are merely slow.
answered_in_time() {
  command dex-lock "$@" >"$PLACE/answer" 2>&1
  ! grep -qE 'no answer yet|waiting:|not confirmed' "$PLACE/answer"
}

use_servers() {
  export DEXLOCK_CONF=$PLACE/conf DEXLOCK_STATE=$PLACE/state
}

use_directory() {
  export DEXLOCK_CONF=$PLACE/directory-conf DEXLOCK_STATE=$PLACE/directory-state
  mkdir -p "$DEXLOCK_CONF"
  echo "dir:$PLACE/store" >"$DEXLOCK_CONF/lock_servers"
}

all_vote() {
  dex-lock run backup -- true 2>/dev/null && [ "$(dex-lock status | grep -c 'up, voting')" = 3 ]
}

three_servers
eventually all_vote
for name in b c; do
  kill "${PID[$name]}"
  status_of "$name" >/dev/null
done
write_script make-backup <<<'exit 0'

before_the_lock_is_not_free() {
  use_directory
  holding deploy.sh --timeout 10m deploy
}

before_too_few_lock_servers_are_reachable() {
  let_go deploy.sh
  use_servers
}

# The operator is not part of the job, because run could kill it before it has written the history.
before_a_job_has_lost_its_lock() {
  use_directory
  write_script make-backup <<'END'
touch "$PLACE/backup.runs"
exec sleep 3600
END
  write_script operator <<'END'
until [ -e "$PLACE/backup.runs" ]; do sleep 0.2; done
until dex-lock break backup --token 1 || [ ! -d "$PLACE" ]; do sleep 0.2; done
END
  beside operator operator
}

before_two_jobs_hold_the_same_lock() {
  use_servers
}

before_two_jobs_hold_the_same_lock_2() {
  local_locks
  export DEXLOCK_STATE=$PLACE/local-state
  varies 'only user \S+'
}
