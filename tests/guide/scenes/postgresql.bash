# shellcheck shell=bash
# A server with the database app.

# shellcheck source=stores.bash
source "$TOP/tests/guide/scenes/stores.bash"

finish() {
  "$FIXTURES/postgresql" stop "$PLACE/database"
}

unset "${!PG@}"
PATH=${TEST_POSTGRESQL:+$TEST_POSTGRESQL:}$PATH
url=$("$FIXTURES/postgresql" start "$PLACE/database" 0)
stands_for postgresql://app@db/app "$url"
DOCTOR_SHOWS='waiters use LISTEN.*after a failover|after a failover.*waiters use LISTEN'
STATUS_SHOWS='all locks are blocked'
