# Replies that other S3 servers give and MinIO does not, and connections through a proxy.
# shellcheck disable=SC2154  # s3_setup sets bucket, s3_entry and s3_endpoint.
bats_require_minimum_version 1.5.0
load ../../lib/cluster.bash
load ../../lib/holders.bash
load ../../lib/s3.bash

setup_file() { s3_setup_file minio; }
teardown_file() { s3_teardown_file; }

setup() {
  s3_setup
  commands_setup "$s3_entry"
}

teardown() {
  [ -z "${has_own_server-}" ] || s3_teardown_file
  [ -z "${PLACE-}" ] || cluster_teardown
}

use_fault() { # NAME [TEXT]
  beside proxy "$BATS_TEST_DIRNAME/../../lib/s3-proxy" "$S3_DIR" "$PLACE/proxy"
  eventually test -s proxy/endpoint
  echo "${2-}" >"proxy/$1"
  configured "s3://$bucket/locks?endpoint=$(<proxy/endpoint)"
}

use_tls_server() {
  has_own_server=1
  s3_setup_file minio-tls
  s3_setup
  export AWS_CA_BUNDLE=$S3_DIR/ca.crt
}

@test "409 ConditionalRequestConflict counts as a lost race" {
  use_fault collide probe
  [ "$(next_token --wait 30 job)" -eq 1 ]
  grep -q '^PUT .*/probe .* 409$' proxy/log
  echo lock/job >proxy/collide
  [ "$(next_token --wait 30 job)" -eq 2 ]
  [ ! -e proxy/collide ]
}

@test "only the status 412 proves that a server honors conditions" {
  use_fault conflict
  run -124 dex-lock run --wait 20 job -- true
  [[ $output == *"keeps answering 409 or 404 instead of 412"* ]]
  run ! grep '^PUT .*/lock/' proxy/log
}

@test "a server that matches only unquoted ETags keeps locks" {
  use_fault bare
  [ "$(next_token --wait 30 job)" -eq 1 ]
  [[ $(s3 request GET "$bucket/locks/probe") == "dex-lock-probe-1 bare"* ]]
  [ "$(next_token --wait 30 job)" -eq 2 ]
}

@test "a 301 with x-amz-bucket-region corrects the region" {
  use_fault region eu-west-1
  [ "$(next_token --wait 30 job)" -eq 1 ]
  grep -q '^GET .* 301$' proxy/log
  run ! grep -q '^PUT .* 301$' proxy/log
}

@test "HTTPS_PROXY carries the requests, and errors hide its password" {
  use_tls_server
  cp "$S3_DIR/certs/public.crt" server.crt
  cp "$S3_DIR/certs/private.key" server.key
  echo "${s3_endpoint##*:}" >port
  beside tunnel "$BATS_TEST_DIRNAME/../kubernetes/kubernetes-tunnel" "$PWD" me:sesame
  eventually test -s tunnel.out
  local tunnel
  tunnel=127.0.0.1:$(head -n 1 tunnel.out)
  # Both 127.0.0.1 and localhost itself would bypass the proxy.
  echo "${s3_entry/127.0.0.1/s3.localhost}" >"$DEXLOCK_CONF/lock_servers"
  unset NO_PROXY no_proxy
  HTTPS_PROXY=http://me:old-sesame@$tunnel run ! next_token --try job
  [[ $output == *"proxy http://$tunnel"* && $output != *sesame* ]]
  [ "$(HTTPS_PROXY=http://me:sesame@$tunnel next_token --wait 30 job)" -eq 1 ]
  grep -qx "http s3.localhost:$(<port)" tunnel.out
}

@test "writes carry a checksum, and a refusal shows the server's reason" {
  use_fault demand Content-MD5
  [ "$(next_token --wait 30 job)" -eq 1 ]
  echo X-Amz-Server-Side-Encryption >proxy/demand
  run ! next_token --wait 30 job
  [[ $output == *'AccessDenied): "Please try again."'* && $output != *s3:PutObject* ]]
}

@test "only MinIO gets a new connection after a refused write" {
  use_fault server MinIO
  [ "$(next_token --wait 30 job)" -eq 1 ]
  # A process opens three connections. The probe has two writes refused, and the grant is the third.
  echo lock/job >proxy/collide
  : >proxy/connections
  [ "$(next_token --wait 30 job)" -eq 2 ]
  local with_minio
  with_minio=$(wc -l <proxy/connections)
  echo AmazonS3 >proxy/server
  echo lock/job >proxy/collide
  : >proxy/connections
  [ "$(next_token --wait 30 job)" -eq 3 ]
  echo "connections: $with_minio, then $(wc -l <proxy/connections)"
  [ "$(wc -l <proxy/connections)" -lt "$with_minio" ]
}

@test "a server that closes connections like MinIO works under another name" {
  use_fault server Renamed
  [ "$(next_token --wait 30 job)" -eq 1 ]
  [ "$(next_token --wait 30 job)" -eq 2 ]
}

@test "DEXLOCK_AWS_CA_BUNDLE replaces AWS_CA_BUNDLE" {
  use_tls_server
  [ "$(DEXLOCK_AWS_CA_BUNDLE=$S3_DIR/ca.crt AWS_CA_BUNDLE=missing next_token --wait 30 job)" -eq 1 ]
  DEXLOCK_AWS_CA_BUNDLE=missing run ! next_token --try job
  [[ $output == *"the file in DEXLOCK_AWS_CA_BUNDLE"* ]]
}
