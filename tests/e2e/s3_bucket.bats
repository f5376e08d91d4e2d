# The region and the settings of a bucket on MinIO.
# shellcheck disable=SC2154  # s3_setup sets bucket and s3_entry.
bats_require_minimum_version 1.5.0
load s3.bash

setup_file() { MINIO_SITE_REGION=us-east-1 s3_setup_file minio; }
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
  PYTHONPATH=$BATS_TEST_DIRNAME python3 -B - "$S3_DIR" "$bucket" <<'END'
import pathlib, sys, s3_admin
body = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
s3_admin.Admin(pathlib.Path(sys.argv[1])).request("PUT", sys.argv[2], body, {"versioning": ""})
END
  token
  run dex-lock doctor --clock-time 0
  [[ $output == *"accepted 1 of 8 racing"* && $output == *"keeps a version for every renewal"* ]]
}
