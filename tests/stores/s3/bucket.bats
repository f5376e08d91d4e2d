# The region and the settings of a bucket on MinIO.
# shellcheck disable=SC2154  # s3_setup sets bucket and s3_entry.
bats_require_minimum_version 1.5.0
load ../../lib/s3.bash

setup_file() {
  MINIO_SITE_REGION=us-east-1 MINIO_KMS_SECRET_KEY=my-key:$(printf %032d 0 | base64) s3_setup_file minio
}
teardown_file() { s3_teardown_file; }
setup() { s3_setup; }

token() { dex-lock run --wait 30 job -- printenv DEXLOCK_TOKEN; }

@test "a wrong region is corrected, and the environment cannot select other locks" {
  [ "$(token)" -eq 1 ]
  [ "$(AWS_REGION=eu-west-1 token)" -eq 2 ]
  [ "$(DEXLOCK_SERVERS="$s3_entry&region=auto" token)" -eq 3 ]
  [ "$(AWS_ENDPOINT_URL=$s3_endpoint/other AWS_ENDPOINT_URL_S3=$s3_endpoint/other token)" -eq 4 ]
}

@test "doctor races writers and reports versioning" {
  PYTHONPATH=$BATS_TEST_DIRNAME/../../servers python3 -B - "$S3_DIR" "$bucket" <<'END'
import pathlib, sys, s3_admin
body = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
s3_admin.Admin(pathlib.Path(sys.argv[1])).request("PUT", sys.argv[2], body, {"versioning": ""})
END
  token
  run dex-lock doctor --clock-time 0
  [[ $output == *"accepted 1 of 8 racing"* && $output == *"keeps a version for every renewal"* ]]
}

@test "encryption parameters encrypt the objects, and select the same locks" {
  [ "$(token)" -eq 1 ]
  local parameter expected=1 stored=$S3_DIR/data/$bucket/locks/lock/job/xl.meta
  run ! grep -qai server-side-encryption "$stored"
  for parameter in sse=AES256 'sse=aws:kms&kms_key=my-key' kms_key=arn:aws:kms:my-key; do
    DEXLOCK_SERVERS="$s3_entry&$parameter" run -0 token
    [ "$output" = $((++expected)) ]
    grep -qai server-side-encryption "$stored"
  done
  [ "$(token)" -eq 5 ]
  mkdir "$HOME/encrypted"
  echo "$s3_entry&kms_key=my-key" >"$HOME/encrypted/lock_servers"
  run ! dex-lock migrate --from "$DEXLOCK_CONF" --to "$HOME/encrypted" job
  [[ $output == *same* ]]
  DEXLOCK_SERVERS="$s3_entry&kms_key=unknown" run -125 token
  [[ $output == *"refused the encryption settings"* && $output != *s3:PutObject* ]]
  export DEXLOCK_CONF=$HOME/encrypted
  run dex-lock doctor --clock-time 0
  [[ $output == *"accepted 1 of 8 racing"* ]]
  dex-lock prune --idle 0 --yes
  [[ $(dex-lock list) != *job* ]]
}

@test "a bucket with a default retention keeps locks" {
  PYTHONPATH=$BATS_TEST_DIRNAME/../../servers python3 -B - "$S3_DIR" <<'END'
import pathlib, sys, s3_admin
admin = s3_admin.Admin(pathlib.Path(sys.argv[1]))
admin.request("PUT", "retained", headers={"x-amz-bucket-object-lock-enabled": "true"})
admin.request("PUT", "retained", b"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>"
              b"<DefaultRetention><Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></Rule>"
              b"</ObjectLockConfiguration>", {"object-lock": ""})
END
  export DEXLOCK_SERVERS="s3://retained/locks?endpoint=$s3_endpoint"
  [ "$(token)" -eq 1 ]
  [ "$(token)" -eq 2 ]
}

@test "doctor warns if it may not read the lifecycle rules" {
  s3 user least "$bucket" s3:GetObject s3:PutObject s3:ListBucket
  token
  AWS_ACCESS_KEY_ID=least run dex-lock doctor --clock-time 0
  [[ $output == *"allow s3:GetLifecycleConfiguration"* ]]
}

@test "on MinIO, a running program becomes a second holder after the lock's object is deleted" {
  PYTHONPATH=$BATS_TEST_DIRNAME/../../../bindings/python python3 -B - "$BATS_TEST_DIRNAME/../../servers/s3" "$bucket" <<'END'
import os, subprocess, sys, dexlock
with dexlock.Lock("job"):
    pass
other_host = {**os.environ, "DEXLOCK_STATE": os.environ["DEXLOCK_STATE"] + ".rival"}
rival = int(subprocess.check_output(["get-lock", "--owner", "rival", "--print-token", "job", "240"], env=other_host))
subprocess.check_call([sys.argv[1], "request", os.environ["S3_DIR"], "DELETE", sys.argv[2] + "/locks/lock/job"])
with dexlock.Lock("job", wait=60) as lock:
    assert lock.token == rival
END
}
