one_store
stands_for /srv/locks "$PLACE/store"
# On a stalled machine, the call can run out of time before it has seen the refusal.
varies 'cannot be reached: Connection refused|no answer yet.*'

before_take_and_release_a_lock_2() {
  holding backup-db --timeout 5m backup
}

before_raise_the_timeouts_before_a_long_step() {
  let_go backup-db
  export DEXLOCK_STATE=$PLACE/state-import
  one_more_server a 1
  configured "${address:?}"
  eventually get-lock import 10m
  kill "${PID[a]}"
  status_of a >/dev/null
}
