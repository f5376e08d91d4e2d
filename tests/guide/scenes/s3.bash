# shellcheck shell=bash
# MinIO with the bucket my-bucket. The fixture's variables keep the clients away from all other sources of credentials.

# shellcheck source=stores.bash
source "$TOP/tests/guide/scenes/stores.bash"

finish() {
  "$FIXTURES/s3" stop "$PLACE/minio"
}

unset "${!AWS_@}" "${!DEXLOCK_AWS_@}"
endpoint=$("$FIXTURES/s3" start "$PLACE/minio" 0 minio)
stands_for http://127.0.0.1:9000 "$endpoint"
"$FIXTURES/s3" new-store "$PLACE/minio" my-bucket "$PLACE/conf"
mapfile -t variables <"$PLACE/conf/environment"
export "${variables[@]}"
# The page sets the address itself.
rm "$PLACE/conf/lock_servers"

before_recover_from_lost_objects() {
  "$FIXTURES/s3" damage "$PLACE/minio" my-bucket delete-root
  STATUS_SHOWS='all locks are blocked'
}
