"""Administers a server that the program s3 has started. It shares no code with dex-lock, so it can check dex-lock."""

import contextlib
import hashlib
import hmac
import http.client
import io
import json
import ssl
import time
import zipfile
from pathlib import Path
from urllib.parse import quote, urlencode, urlsplit
from xml.etree import ElementTree

# Garage requires keys of this form.
ACCESS_KEY = "GK" + "0123456789ab" * 2
SECRET_KEY = "5ec2e7" * 10 + "0000"
REGION = "us-east-1"
CREDENTIALS = {"AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET_KEY, "AWS_REGION": REGION,
               "AWS_EC2_METADATA_DISABLED": "true", "no_proxy": "*", "NO_PROXY": "*"}
# This also overrides the developer's own settings.
ENVIRONMENT = {**CREDENTIALS, "AWS_SESSION_TOKEN": "", "AWS_PROFILE": "", "AWS_CA_BUNDLE": "",
               "AWS_CONFIG_FILE": "/dev/null", "AWS_SHARED_CREDENTIALS_FILE": "/dev/null"}
READ = ["s3:GetObject", "s3:ListBucket"]
READ_AND_WRITE = [*READ, "s3:PutObject"]


def signed_headers(method: str, host: str, path: str, query: str, body: bytes) -> dict[str, str]:
    now, digest = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime()), hashlib.sha256(body).hexdigest()
    headers = {"host": host, "x-amz-content-sha256": digest, "x-amz-date": now}
    names, scope = ";".join(headers), f"{now[:8]}/{REGION}/s3/aws4_request"
    request = "\n".join([method, path, query, *map(":".join, headers.items()), "", names, digest])
    text = "\n".join(["AWS4-HMAC-SHA256", now, scope, hashlib.sha256(request.encode()).hexdigest()])
    signature = f"AWS4{SECRET_KEY}".encode()
    for part in *scope.split("/"), text:
        signature = hmac.digest(signature, part.encode(), "sha256")
    return headers | {"authorization": f"AWS4-HMAC-SHA256 Credential={ACCESS_KEY}/{scope}, SignedHeaders={names}, "
                                       f"Signature={signature.hex()}"}


class Admin:
    def __init__(self, directory: Path) -> None:
        self.endpoint = (directory / "endpoint").read_text().strip()
        self._host = urlsplit(self.endpoint).netloc
        has_tls = self.endpoint.startswith("https:")
        self._tls = ssl.create_default_context(cafile=directory / "ca.crt") if has_tls else None

    def request(self, method: str, path: str, body: bytes = b"", query: dict[str, str] | None = None,
                headers: dict[str, str] | None = None) -> bytes:
        """Takes a path that is not escaped, such as BUCKET/KEY. Raises OSError unless the request succeeds."""
        path, arguments = "/" + quote(path), urlencode(sorted((query or {}).items()), quote_via=quote)
        connection = (http.client.HTTPSConnection(self._host, timeout=60, context=self._tls) if self._tls else
                      http.client.HTTPConnection(self._host, timeout=60))
        with contextlib.closing(connection):
            connection.request(method, f"{path}?{arguments}".rstrip("?"), body,
                               signed_headers(method, self._host, path, arguments, body) | (headers or {}))
            response = connection.getresponse()
            if response.status >= 300:
                raise OSError(f"{method} {path} failed with status {response.status}: {response.read().decode()}")
            return response.read()

    def keys(self, bucket: str) -> list[str]:
        found: list[str] = []
        query = {"list-type": "2"}
        while True:
            page = ElementTree.fromstring(self.request("GET", bucket, query=query))
            found += [key.text or "" for key in page.iterfind("{*}Contents/{*}Key")]
            if not (token := page.findtext("{*}NextContinuationToken")):
                return found
            query["continuation-token"] = token

    def allow(self, user: str, bucket: str, actions: list[str], secret: str = SECRET_KEY) -> None:
        """Creates or changes a MinIO user. Unlike the call that adds a user, an import is plain."""
        statement = {"Effect": "Allow" if actions else "Deny", "Action": actions or ["s3:*"],
                     "Resource": [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"]}
        files = {"policies": {"Version": "2012-10-17", "Statement": [statement]},
                 "users": {"secretKey": secret, "status": "enabled"},
                 "user_mappings": {"version": 1, "policy": user}}
        packed = io.BytesIO()
        with zipfile.ZipFile(packed, "w") as archive:
            for name, content in files.items():
                archive.writestr(f"iam-assets/{name}.json", json.dumps({user: content}))
        self.request("PUT", "minio/admin/v3/import-iam", packed.getvalue())

    def exhaust_quota(self, bucket: str) -> None:
        """Limits a MinIO bucket to one byte."""
        quota = json.dumps({"quota": 1, "size": 1, "quotatype": "hard"}).encode()
        self.request("PUT", "minio/admin/v3/set-bucket-quota", quota, {"bucket": bucket})
