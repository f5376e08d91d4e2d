# shellcheck shell=bash
# Two of three servers are down. The examples that need a working lock use a directory instead.

dex-lock() {
  case $1 in
    status | doctor) command dex-lock "$@" --patience "$PATIENCE" ;;
    *) command dex-lock "$@" ;;
  esac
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
# The error also lists the first server if it is slow.
varies '(?:  tcp://lock1.*\n)?  tcp://lock2'

before_the_lock_is_not_free() {
  use_directory
  holding deploy.sh deploy
}

before_too_few_lock_servers_are_reachable() {
  let_go deploy.sh
  use_servers
}

# The job plays the operator who breaks its lock.
before_a_job_has_lost_its_lock() {
  use_directory
  write_script make-backup <<'END'
dex-lock break backup --token "$DEXLOCK_TOKEN" >/dev/null 2>&1
exec sleep 3600
END
}

before_two_jobs_hold_the_same_lock() {
  use_servers
}

before_two_jobs_hold_the_same_lock_2() {
  unset DEXLOCK_CONF
  export DEXLOCK_STATE=$PLACE/local-state
  varies 'only user \S+'
}
