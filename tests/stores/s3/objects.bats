# What is particular to S3: conditions, lost replies, rate limits, key names and listings.
# shellcheck disable=SC2154  # s3_setup sets bucket, s3_entry and s3_endpoint.
bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash
load ../../lib/json.bash
load ../../lib/holders.bash
load ../../lib/s3.bash

setup_file() { s3_setup_file; }
teardown_file() { s3_teardown_file; }

setup() {
  s3_setup
  commands_setup "$s3_entry"
}

teardown() {
  [ -z "${has_own_server-}" ] || s3_teardown_file
  [ -z "${PLACE-}" ] || cluster_teardown
}

use_own_server() { # KIND
  has_own_server=1
  s3_setup_file "$1"
  s3_setup
}

use_proxy() {
  beside proxy "$BATS_TEST_DIRNAME/../../lib/s3-proxy" "$S3_DIR" "$PLACE/proxy"
  eventually test -s proxy/endpoint
  configured "s3://$bucket/locks?endpoint=$(<proxy/endpoint)"
}

lock_names() {
  on_new_host dex-lock list --json | json '" ".join(lock["name"] for lock in d["locks"])'
}

@test "Garage is refused, because it ignores conditions" {
  use_own_server garage
  # The second client finds whatever the first one has left in the bucket.
  for _ in 1 2; do
    run -125 on_new_host within "$PATIENCE" dex-lock run job -- touch ran
    [[ $output == *condition* ]]
  done
  [ ! -e ran ]
  run ! dex-lock doctor --clock-time 0
  [[ $output == *condition* ]]
  run -0 s3 keys "$bucket"
  [[ $output != *root* && $output != *job* ]]
}

@test "a server that stops honoring conditions is refused by a host that has used it" {
  use_proxy
  dex-lock run job -- true
  touch proxy/ignore
  run -125 within "$PATIENCE" dex-lock run job -- touch ran
  [[ $output == *condition* && ! -e ran ]]
}

@test "TLS verifies the authority and the server's name" {
  use_own_server minio-tls
  run ! next_token --try job
  [[ $output == *certificate* ]]
  export AWS_CA_BUNDLE=$S3_DIR/ca.crt
  [ "$(next_token job)" -eq 1 ]
  echo "${s3_entry/127.0.0.1/localhost}" >"$DEXLOCK_CONF/lock_servers"
  run ! next_token --try job
  [[ $output == *certificate* ]]
}

@test "a write is never resent after a lost reply or a server error" {
  local fault last
  use_proxy
  last=$(next_token job)
  for fault in lose fail; do
    echo lock/job >"proxy/$fault"
    start_holder "$fault" job
    [ ! -e "proxy/$fault" ]
    [ "$(<"$fault.out")" -gt "$last" ]
    last=$(<"$fault.out")
    echo lock/job >"proxy/$fault"
    end_holder "$fault"
    [ ! -e "proxy/$fault" ]
  done
  [ "$(next_token --try job)" -gt "$last" ]
  [ "$(grep -cE ' (lost|500)$' proxy/log)" -eq 4 ]
  [ -z "$(grep '^PUT .*lock/job ' proxy/log | cut -d' ' -f3 | sort | uniq -d)" ]
  # A resent write with a new nonce would fail on its own first attempt.
  [ "$(grep -c '^PUT .*lock/job .* 412$' proxy/log)" -eq 0 ]
}

@test "a lock is created and handed over at one write per second to a key" {
  use_proxy
  touch proxy/limit
  start_holder first job
  on_host second beside second dex-lock run job -- printenv DEXLOCK_TOKEN
  eventually has_waiters job 1
  end_holder first
  ends_with 0 second
  [ "$(<second.out)" -gt "$(<first.out)" ]
  [[ $(dex-lock show job) == *": free"* ]]
  grep -q ' 429$' proxy/log
}

# bats test_tags=long
@test "commands that do not wait succeed at one write per second to a key" {
  use_proxy
  touch proxy/limit
  [ "$(next_token --try job)" -eq 1 ]
  [ "$(next_token --try job)" -eq 2 ]
  get-lock --verbose --owner me other 200
  release-lock --owner me other
  dex-lock status
  dex-lock doctor --clock-time 0
  dex-lock prune --idle 0 --yes
  [ -z "$(lock_names)" ]
}

# bats test_tags=long
@test "waiters do not crowd out a holder at one write per second to a key" {
  local name
  use_proxy
  start_holder holder job
  touch proxy/limit
  for name in a b c d e f; do on_host "$name" beside "$name" dex-lock run job -- true; done
  sleep 45 # This is longer than the holder's timeout.
  end_holder holder
  for name in a b c d e f; do ends_with 0 "$name"; done
}

@test "lock names are not paths" {
  local name names=(DB db db.main db/main db/main/x db/xl.meta)
  for name in "${names[@]}"; do [ "$(next_token "$name")" -eq 1 ]; done
  [ "$(lock_names)" = "${names[*]}" ]
  name=$(printf 'a/%.0s' {1..99})z
  [ "$(next_token "$name")" -eq 1 ]
  [ "$(lock_names)" = "DB $name ${names[*]:1}" ]
}

@test "each prefix of a bucket has its own locks" {
  local prefix
  start_holder holder job
  for prefix in '' /locks2 /locks/inner; do
    configured "s3://$bucket$prefix?endpoint=$s3_endpoint"
    [ "$(next_token --try job)" -eq 1 ]
    [ "$(lock_names)" = job ]
  done
  configured "s3://$bucket/locks/?endpoint=$s3_endpoint"
  run -124 next_token --try job
  end_holder holder
}

@test "a missing bucket is named" {
  configured "s3://no-such/locks?endpoint=$s3_endpoint"
  run -125 next_token job
  [[ $output == *bucket* && $output == *no-such* && $output != *"$AWS_SECRET_ACCESS_KEY"* ]]
}

# bats test_tags=long
@test "list reads more than one page of keys" {
  next_token job
  s3 dump "$bucket" | json '{"locks/lock/copy%d" % n: d["locks/lock/job"] for n in range(2100)}' | s3 load "$bucket"
  [ "$(lock_names | wc -w)" -eq 2101 ]
}

@test "restored repairs a bucket that has lost its root, even on a new host" {
  dex-lock run --timeout 3 job -- true
  s3 damage "$bucket" delete-root
  run -125 on_new_host within "$PATIENCE" dex-lock run other -- true
  on_new_host dex-lock restored --yes
  run -0 on_new_host dex-lock run --verbose job -- true
  [[ $output == *"all locks are blocked"* && $output != *failover* ]]
  [ "$(next_token job)" -gt 1000 ]
}

@test "database refuses a bucket without asking for confirmation" {
  run -78 dex-lock database --lossless-failover yes </dev/null
  [[ $output == *"only for a PostgreSQL database"* && $output != *"two holders"* ]]
}
