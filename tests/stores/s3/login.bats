# Every source of AWS credentials, against a real MinIO. The endpoints that issue credentials are imitated on loopback.
# shellcheck disable=SC2154,SC2030,SC2031  # s3.bash sets the variables, and each test has its own environment.
bats_require_minimum_version 1.5.0
load ../../lib/s3.bash

setup_file() { s3_setup_file minio; }
teardown_file() { s3_teardown_file; }

setup() {
  s3_setup
  cd "$HOME" || return
  mkdir .aws
  KEY=$AWS_ACCESS_KEY_ID SECRET=$AWS_SECRET_ACCESS_KEY
  unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_REGION AWS_CONFIG_FILE AWS_SHARED_CREDENTIALS_FILE
  echo 'sesame+/=&' >token
  cp token my-token
  "$BATS_TEST_DIRNAME/aws-issuer" 3>&- &
  issuer=$!
  soon test -s url
  URL=$(<url)
}

teardown() {
  kill ${issuer:+"$issuer"} ${holder:+"$holder"} 2>/dev/null || true
}

soon() {
  local until=$((SECONDS + 60))
  until "$@"; do
    [ "$SECONDS" -lt "$until" ] || return 1
    sleep 0.05
  done
}

issue() { echo "$@" >next && mv next issued; }

# MinIO accepts these keys only together with their session token.
issue_session() {
  local reply
  reply=$(curl -qfsS --aws-sigv4 aws:amz:us-east-1:sts --user "$KEY:$SECRET" "$s3_endpoint/" \
    --data 'Action=AssumeRole&Version=2011-06-15')
  [[ $reply =~ AccessKeyId.([^<]+).*\<SecretAccessKey.([^<]+).*\<SessionToken.([^<]+) ]]
  KEY=${BASH_REMATCH[1]} SECRET=${BASH_REMATCH[2]} SESSION=${BASH_REMATCH[3]}
  issue "$KEY" "$SECRET" 3600 "$SESSION"
}

works() { dex-lock run --wait 1m job -- true; }

is_refused() { # TEXT
  run -125 works
  [[ $output == *"$1"* && $output != *"$SECRET"* && $output != *sesame* ]] || { echo "$output" && false; }
}

@test "keys come from the environment, a profile or a program" {
  issue_session
  is_refused "no AWS credentials were found"
  export AWS_PROFILE=work
  printf '[profile work]\nsso_session = a\n' >.aws/config
  is_refused "aws configure export-credentials --profile work"
  AWS_ACCESS_KEY_ID=$KEY AWS_SECRET_ACCESS_KEY=$SECRET AWS_SESSION_TOKEN=$SESSION works

  printf '[profile work]\ncredential_process = sh "my login"\n' >.aws/config
  echo "echo '{\"Version\":1,\"AccessKeyId\":\"$KEY\",\"SecretAccessKey\":\"$SECRET\",\"SessionToken\":\"$SESSION\"}'" \
    >"my login"
  works
  echo "echo sesame" >>"my login"
  is_refused "returned no AccessKeyId"
  echo "echo sesame >&2; exit 3" >>"my login"
  is_refused "exit status 3"

  printf '%s\r\n' $'\xef\xbb\xbf[work]' "aws_access_key_id=$KEY" "aws_secret_access_key = $SECRET" \
    "aws_session_token = $SESSION" >.aws/credentials
  works
}

@test "keys come from instance metadata, the container endpoint or web identity, and a failure is final" {
  issue_session
  export AWS_EC2_METADATA_SERVICE_ENDPOINT=$URL/ AWS_ENDPOINT_URL_STS=$URL
  is_refused "no AWS credentials were found"
  [ ! -e calls ]
  export AWS_EC2_METADATA_DISABLED=false
  works
  export AWS_CONTAINER_CREDENTIALS_FULL_URI=$URL/task AWS_CONTAINER_AUTHORIZATION_TOKEN=old-sesame
  is_refused "container endpoint: the endpoint returned HTTP status 403"
  export AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=my-token
  works
  export AWS_WEB_IDENTITY_TOKEN_FILE=jwt AWS_ROLE_ARN=arn:aws:iam::1:role/a+b
  is_refused "the token file is missing"
  echo old-sesame >jwt
  is_refused "web identity: the endpoint returned HTTP status 403"
  cp token jwt
  AWS_ENDPOINT_URL_STS=${URL#http://} is_refused "URL is not valid"
  works
}

@test "metadata requests never use a proxy" {
  # Expired keys end the command before it contacts the bucket. The proxy is MinIO, which would refuse the requests.
  issue "$KEY" "$SECRET" -60
  unset no_proxy NO_PROXY
  export {http_proxy,HTTP_PROXY,https_proxy,HTTPS_PROXY,ALL_PROXY}="$s3_endpoint"
  AWS_EC2_METADATA_SERVICE_ENDPOINT=$URL AWS_EC2_METADATA_DISABLED=false is_refused "they have expired"
  AWS_CONTAINER_CREDENTIALS_FULL_URI=$URL AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=token is_refused "they have expired"
}

# hold_with_first_keys SECONDS starts a holder whose keys last that long. It runs until the file "finish" exists.
hold_with_first_keys() {
  s3 user first "$bucket" s3:GetObject s3:PutObject s3:ListBucket
  issue first "$SECRET" "$1"
  export AWS_CONTAINER_CREDENTIALS_FULL_URI=$URL AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=my-token
  dex-lock run --timeout 10s job -- sh -c 'touch held; until [ -e finish ]; do sleep 0.1; done' 3>&- &
  holder=$!
  soon test -e held
}

differs_from() { [ "$(s3 dump "$bucket")" != "$1" ] || { sleep 0.5 && false; }; }

renews_and_finishes() {
  soon differs_from "$(s3 dump "$bucket")"
  touch finish
  wait "$holder"
  holder=
}

@test "a holder outlives its first keys and its first token" {
  hold_with_first_keys 5
  echo second-sesame | tee token >my-token
  issue "$KEY" "$SECRET" 3600
  soon grep -q "$KEY" calls
  s3 user first "$bucket"
  renews_and_finishes
  dex-lock run --try job -- true
}

# bats test_tags=long
@test "a refresh that hangs delays neither renewals nor the exit" {
  hold_with_first_keys 40
  touch hang
  rm calls
  soon test -e calls
  local since=$SECONDS
  renews_and_finishes
  [ $((SECONDS - since)) -lt 15 ]
}

@test "the Python package passes its AWS variables to the agent" {
  PYTHONPATH=$BATS_TEST_DIRNAME/../../../bindings/python python3 -B - "$KEY" "$SECRET" <<'END'
import os, sys, dexlock
os.environ.update(AWS_ACCESS_KEY_ID=sys.argv[1], AWS_SECRET_ACCESS_KEY=sys.argv[2])
with dexlock.Lock("job"):
    pass
END
}

@test "DEXLOCK_AWS_ variables hide the job's credentials from dex-lock, but not from its command" {
  export AWS_ACCESS_KEY_ID=deploy AWS_SECRET_ACCESS_KEY=sesame AWS_SESSION_TOKEN=sesame AWS_PROFILE=deploy
  DEXLOCK_AWS_ACCESS_KEY_ID=$KEY is_refused "DEXLOCK_AWS_SECRET_ACCESS_KEY"
  DEXLOCK_AWS_ACCESS_KEY_ID=$KEY DEXLOCK_AWS_SECRET_ACCESS_KEY=$SECRET works

  printf '[profile locks]\ncredential_process = sh\n  login\n' >.aws/config
  echo "env >seen; echo '{\"Version\":1,\"AccessKeyId\":\"$KEY\",\"SecretAccessKey\":\"$SECRET\"}'" >login
  export DEXLOCK_AWS_PROFILE=locks
  [ "$(dex-lock run --wait 1m job -- printenv AWS_ACCESS_KEY_ID)" = deploy ]
  [ "$(grep ^AWS_ seen | grep -v ^AWS_CA_BUNDLE)" = AWS_PROFILE=locks ]
  PYTHONPATH=$BATS_TEST_DIRNAME/../../../bindings/python python3 -B -c 'import dexlock
with dexlock.Lock("job"): pass'
}
