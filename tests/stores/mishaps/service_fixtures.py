"""Fixtures for etcd, PostgreSQL and Kubernetes. The cells share one server, on which each has its own user."""

import asyncio
import base64
import contextlib
import http.client
import json
import ssl
from pathlib import Path
from typing import Any

from fixture import PATIENCE, SERVERS, Daemon, Failed, Service, eventually, missing_plugin, missing_programs
from relay import PORTS


async def request(port: int, method: str, path: str, body: object = None, authorization: str = "",
                  tls: ssl.SSLContext | None = None) -> Any:
    """Calls a JSON API, which costs much less than starting etcdctl or kubectl."""
    def exchange() -> Any:
        connection = (http.client.HTTPSConnection("127.0.0.1", port, timeout=PATIENCE, context=tls) if tls else
                      http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE))
        with contextlib.closing(connection):
            connection.request(method, path, None if body is None else json.dumps(body),
                               {"Authorization": authorization} if authorization else {})
            response = connection.getresponse()
            if response.status >= 300:
                raise Failed(f"{method} {path} failed: {response.read().decode()}")
            return json.load(response)

    return await asyncio.to_thread(exchange)


async def raise_space_alarm(port: int, token: str = "") -> None:
    """Puts etcd into the state that it enters when it exceeds its quota."""
    member = (await request(port, "POST", "/v3/maintenance/status", {}, token))["header"]["member_id"]
    alarm = {"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": member}
    await request(port, "POST", "/v3/maintenance/alarm", alarm, token)


class Etcd(Service):
    name = backend = "etcd"
    try_limit = 5
    revoked_cause = "permission"
    blocked_cause = "space|quota|full"
    port = next(PORTS)
    proxy: Daemon | None = None
    # etcd refuses a request during which a user or a role has changed.
    administration = asyncio.Lock()

    @classmethod
    def missing(cls) -> str | None:
        return missing_programs("etcd") or missing_plugin("etcd")

    @classmethod
    async def prepare(cls, directory: Path) -> None:
        cls.server = directory
        await cls.control("start", directory, cls.port)

    async def _token(self) -> str:
        login = {"name": "root", "password": "root"}
        return (await request(self.port, "POST", "/v3/auth/authenticate", login))["token"]

    async def _admin(self, path: str, **body: object) -> Any:
        async with self.administration:
            return await request(self.port, "POST", f"/v3/{path}", body, await self._token())

    def _keys(self) -> dict[str, str]:
        return {field: base64.b64encode(f"/{self.id}{end}".encode()).decode()
                for field, end in (("key", "/"), ("range_end", "0"))}

    async def create(self) -> None:
        async with self.administration:
            await super().create()

    async def contents(self) -> list[str]:
        found = await self._admin("kv/range", **self._keys())
        return [base64.b64decode(entry["key"]).decode() for entry in found.get("kvs", [])]

    async def replace(self) -> None:
        self.server, self.port = self.directory / "etcd", next(PORTS)
        await self.control("start", self.server, self.port)
        await self.control("new-store", self.server, self.id, self.directory / "unused")
        self.ports = [self.port]

    async def block_writes(self) -> None:
        await raise_space_alarm(self.port, await self._token())

    async def restart(self) -> None:
        await super().restart()
        await self._token()

    async def revoke(self) -> None:
        await self._admin("auth/user/revoke", name=self.id, role=self.id)

    async def rotate_credentials(self) -> None:
        """etcd also invalidates the user's tokens. A watch that is already open keeps receiving events."""
        self.secret += "-new"
        await self._admin("auth/user/changepw", name=self.id, password=self.secret)

    async def through_proxy(self) -> None:
        port = next(PORTS)
        self.proxy = await Daemon(self.directory, port, SERVERS / "etcd", "proxy", self.directory, port,
                                  f"127.0.0.1:{self.port}").start()
        self.ports = [port]

    async def make_read_only(self) -> None:
        await self._admin("auth/role/grant", name=self.id, perm={"permType": "READ", **self._keys()})

    async def close(self) -> None:
        if self.proxy:
            await self.proxy.kill()
        if self.server != Etcd.server:
            await self.control("stop", self.server)


class Postgresql(Service):
    name = backend = "postgresql"
    try_limit = 3
    revoked_cause = "permission"
    blocked_cause = "standby"
    port = next(PORTS)

    @classmethod
    def missing(cls) -> str | None:
        return missing_programs("postgresql") or missing_plugin("postgresql")

    @classmethod
    async def prepare(cls, directory: Path) -> None:
        cls.server = directory
        await cls.control("start", directory, cls.port, "autovacuum=off")
        await cls.control("sql", directory, "-c", "CREATE ROLE guarded")

    async def _sql(self, database: str, *statements: str) -> str:
        return await self.control("sql", self.server, "-d", database, *(f"-c{one}" for one in statements))

    async def contents(self) -> list[str]:
        tables = (await self._sql(self.id, "SELECT relname FROM pg_stat_user_tables")).split()
        return tables and tables + (await self._sql(self.id, "SELECT key FROM dex_lock")).split()

    async def replace(self) -> None:
        await self._sql("app", f'DROP DATABASE "{self.id}" WITH (FORCE)',
                        f'CREATE DATABASE "{self.id}" OWNER "{self.id}" STRATEGY file_copy')

    async def block_writes(self) -> None:
        await self._sql("app", "ALTER SYSTEM SET synchronous_standby_names = absent", "SELECT pg_reload_conf()")

    async def revoke(self) -> None:
        await self._sql(self.id, "ALTER TABLE dex_lock OWNER TO postgres")

    async def _require_password(self) -> None:
        """Until this is called, the server trusts the user."""
        await self._sql("app", f"""ALTER ROLE "{self.id}" PASSWORD '{self.secret}'""",
                        f'GRANT guarded TO "{self.id}"')

    async def spoil_credentials(self) -> None:
        await self._require_password()
        self.secret = "wrong"

    async def rotate_credentials(self) -> None:
        self.secret += "-new"
        await self._require_password()
        await self._sql("app", f"SELECT pg_terminate_backend(pid, {PATIENCE * 1000}) FROM pg_stat_activity "
                               f"WHERE usename = '{self.id}'")

    async def make_read_only(self) -> None:
        await self.revoke()
        await self._sql(self.id, f'GRANT SELECT ON dex_lock TO "{self.id}"')


class Kubernetes(Service):
    name = backend = "kubernetes"
    try_limit = 4
    revoked_cause = "forbidden|Role|permission"
    blocked_cause = "space|quota|full"
    port = next(PORTS)
    rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces"
    tls: ssl.SSLContext

    @classmethod
    def missing(cls) -> str | None:
        return missing_programs("kubernetes") or missing_plugin("kubernetes")

    @classmethod
    async def prepare(cls, directory: Path) -> None:
        cls.server = directory
        await cls.control("start", directory, cls.port)
        cls.tls = ssl.create_default_context(cafile=directory / "ca.crt")

    async def _admin(self, method: str, path: str, body: object = None) -> Any:
        token = (self.server / "admin.token").read_text().strip()
        return await request(self.port, method, path, body, f"Bearer {token}", self.tls)

    async def _allow(self, verbs: list[str]) -> None:
        rules = [{"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": verbs}] if verbs else []
        await self._admin("PUT", f"{self.rbac}/{self.id}/roles/dex-lock",
                          {"metadata": {"name": "dex-lock"}, "rules": rules})

        async def has_effect() -> bool:
            review = await self._admin("POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", {"spec": {
                "user": f"system:serviceaccount:{self.id}:dex-lock", "resourceAttributes": {
                    "namespace": self.id, "group": "coordination.k8s.io", "resource": "leases", "verb": "update"}}})
            return review["status"]["allowed"] == ("update" in verbs)

        await eventually("the Role to take effect", has_effect)

    async def _issue_token(self) -> None:
        """The token is bound to a Secret, and is valid only while that Secret exists."""
        await self._admin("POST", f"{self.namespace}/secrets", {"metadata": {"name": self.id}})
        issued = await self._admin("POST", f"{self.namespace}/serviceaccounts/dex-lock/token", {"spec": {
            "expirationSeconds": 86400, "boundObjectRef": {"apiVersion": "v1", "kind": "Secret", "name": self.id}}})
        self.secret = issued["status"]["token"]

    async def create(self) -> None:
        await super().create()
        self.namespace = f"/api/v1/namespaces/{self.id}"
        self.leases = f"/apis/coordination.k8s.io/v1/namespaces/{self.id}/leases"
        await self._issue_token()

    async def contents(self) -> list[str]:
        return [lease["metadata"]["name"] for lease in (await self._admin("GET", self.leases))["items"]]

    async def replace(self) -> None:
        await self._admin("DELETE", self.leases)

    async def block_writes(self) -> None:
        await raise_space_alarm(int((self.server / "etcd-port").read_text()))

    async def revoke(self) -> None:
        await self._allow([])

    async def rotate_credentials(self) -> None:
        """This takes up to 10 seconds, because the server caches logins. An open watch keeps receiving events."""
        async def is_rejected() -> bool:
            review = await self._admin("POST", "/apis/authentication.k8s.io/v1/tokenreviews",
                                       {"spec": {"token": self.secret}})
            return not review["status"].get("authenticated")

        await self._admin("DELETE", f"{self.namespace}/secrets/{self.id}")
        await eventually("the server to reject the token", is_rejected, 0.5)
        await self._issue_token()

    async def make_read_only(self) -> None:
        await self._allow(["get", "list", "watch"])
