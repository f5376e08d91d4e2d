"""The fixture for S3. The cells share one MinIO, on which each has its own bucket and its own user."""

import asyncio
import sys
from pathlib import Path

from fixture import SERVERS, Fixture, call, missing_plugin, missing_programs
from relay import PORTS

sys.path.append(str(SERVERS))
from s3_admin import ENVIRONMENT, READ, READ_AND_WRITE, SECRET_KEY, Admin  # noqa: E402


class S3(Fixture):
    name = backend = "s3"
    try_limit = 4
    shares_server = uses_plain_http = True
    scratch_keys = {"locks/check", "locks/probe", "locks/race"}
    revoked_cause = "denied|permission"
    blocked_cause = "quota"
    script = SERVERS / "s3"
    port = next(PORTS)
    secret = SECRET_KEY
    server: Path
    admin: Admin

    @classmethod
    def missing(cls) -> str | None:
        return missing_programs("s3", "minio") or missing_plugin("s3")

    @classmethod
    async def prepare(cls, directory: Path) -> None:
        cls.server = directory
        await call(cls.script, "start", directory, cls.port, "minio")
        cls.admin = Admin(directory)

    async def _allow(self, actions: list[str]) -> None:
        self.actions = actions
        await asyncio.to_thread(self.admin.allow, self.id, self.id, actions, self.secret)

    async def create(self) -> None:
        self.ports = [self.port]
        self.environment = {**ENVIRONMENT, "AWS_SHARED_CREDENTIALS_FILE": str(self.conf / "credentials")}
        del self.environment["AWS_ACCESS_KEY_ID"], self.environment["AWS_SECRET_ACCESS_KEY"]
        await asyncio.to_thread(self.admin.request, "PUT", self.id)
        await self._allow(READ_AND_WRITE)

    def configuration(self, addresses: list[str]) -> dict[str, str]:
        return {"lock_servers": f"s3://{self.id}/locks?endpoint=http://{addresses[0]}",
                "credentials": f"[default]\naws_access_key_id = {self.id}\naws_secret_access_key = {self.secret}"}

    async def contents(self) -> list[str]:
        return await asyncio.to_thread(self.admin.keys, self.id)

    async def replace(self) -> None:
        for key in await self.contents():
            await asyncio.to_thread(self.admin.request, "DELETE", f"{self.id}/{key}")

    async def block_writes(self) -> None:
        await asyncio.to_thread(self.admin.exhaust_quota, self.id)

    async def restart(self) -> None:
        await call(self.script, "restart", self.server)

    async def revoke(self) -> None:
        await self._allow([])

    async def spoil_credentials(self) -> None:
        self.secret = "wrong"

    async def rotate_credentials(self) -> None:
        self.secret += "-new"
        await self._allow(self.actions)

    async def make_read_only(self) -> None:
        await self._allow(READ)
