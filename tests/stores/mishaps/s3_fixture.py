"""The fixture for S3. The cells share one MinIO, on which each has its own bucket and its own user."""

import asyncio
import sys
from pathlib import Path

from fixture import SERVERS, Service, missing_plugin, missing_programs
from relay import PORTS

sys.path.append(str(SERVERS))
from s3_admin import READ, READ_AND_WRITE, Admin  # noqa: E402


class S3(Service):
    name = backend = "s3"
    try_limit = 4
    uses_plain_http = True
    scratch_keys = {"locks/check", "locks/probe", "locks/race"}
    revoked_cause = "denied|permission"
    blocked_cause = "quota"
    port = next(PORTS)
    actions = READ_AND_WRITE
    admin: Admin

    @classmethod
    def missing(cls) -> str | None:
        return missing_programs("s3", "minio") or missing_plugin("s3")

    @classmethod
    async def prepare(cls, directory: Path) -> None:
        cls.server = directory
        await cls.control("start", directory, cls.port, "minio")
        cls.admin = Admin(directory)

    async def _allow(self, actions: list[str]) -> None:
        self.actions = actions
        await asyncio.to_thread(self.admin.allow, self.id, self.id, actions, self.secret)

    async def contents(self) -> list[str]:
        return await asyncio.to_thread(self.admin.keys, self.id)

    async def replace(self) -> None:
        for key in await self.contents():
            await asyncio.to_thread(self.admin.request, "DELETE", f"{self.id}/{key}")

    async def block_writes(self) -> None:
        await asyncio.to_thread(self.admin.exhaust_quota, self.id)

    async def revoke(self) -> None:
        await self._allow([])

    async def rotate_credentials(self) -> None:
        self.secret += "-new"
        await self._allow(self.actions)

    async def make_read_only(self) -> None:
        await self._allow(READ)
