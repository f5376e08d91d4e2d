"""The fixture for S3. The cells share one MinIO, on which each has its own bucket and its own user."""

import asyncio
from pathlib import Path

from fixture import SOURCES, Fixture, call, missing_plugin
from relay import PORTS
from s3_admin import ENVIRONMENT, READ, READ_AND_WRITE, Admin
from service_fixtures import missing_programs


class S3(Fixture):
    name = backend = "s3"
    try_limit = 4
    shares_server = True
    scratch_keys = {"locks/check", "locks/probe", "locks/race"}
    revoked_cause = "denied|permission"
    blocked_cause = "quota"
    script = SOURCES / "tests/e2e/s3-server"
    port = next(PORTS)
    server: Path
    admin: Admin

    @classmethod
    def missing(cls) -> str | None:
        return missing_programs(cls.script, "find", "minio") or missing_plugin("s3")

    @classmethod
    async def prepare(cls, directory: Path) -> None:
        cls.server = directory
        await call(cls.script, "start", directory, "minio", cls.port)
        cls.admin = Admin(directory)

    async def _allow(self, actions: list[str]) -> None:
        await asyncio.to_thread(self.admin.allow, self.id, self.id, actions)

    async def create(self) -> None:
        self.ports = [self.port]
        self.environment = {**ENVIRONMENT, "AWS_ACCESS_KEY_ID": self.id}
        await asyncio.to_thread(self.admin.request, "PUT", self.id)
        await self._allow(READ_AND_WRITE)

    def configuration(self, addresses: list[str]) -> dict[str, str]:
        return {"lock_servers": f"s3://{self.id}/locks?endpoint=http://{addresses[0]}"}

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
        self.environment["AWS_SECRET_ACCESS_KEY"] = "wrong"

    async def make_read_only(self) -> None:
        await self._allow(READ)
