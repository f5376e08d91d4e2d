"""Fixtures for etcd, PostgreSQL and Kubernetes. The cells share one server, on which each has its own user."""

import asyncio
import base64
import contextlib
import http.client
import json
import shutil
import ssl
import subprocess
from pathlib import Path
from typing import Any

from fixture import PATIENCE, SOURCES, Daemon, Failed, Fixture, call, eventually, missing_plugin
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


def missing_programs(*check: str | Path) -> str | None:
    result = subprocess.run(check, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return result.stdout.strip() + "." if result.returncode == 77 else None


class Etcd(Fixture):
    name = backend = "etcd"
    try_limit = 5
    shares_server = True
    revoked_cause = "permission"
    blocked_cause = "space|quota|full"
    password = "secret"
    server: Daemon
    # etcd refuses a request during which a user or a role has changed.
    administration = asyncio.Lock()

    @classmethod
    def missing(cls) -> str | None:
        return missing_plugin("etcd") if shutil.which("etcd") else "etcd is not installed."

    @classmethod
    async def prepare(cls, directory: Path) -> None:
        cls.server = await cls._start(directory)

    @staticmethod
    async def _start(directory: Path) -> Daemon:
        port = next(PORTS)
        client, peer = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{next(PORTS)}"
        server = await Daemon(directory, port, "env", "ETCD_UNSUPPORTED_ARCH=arm64", "etcd", "--bcrypt-cost", 4,
                              "--data-dir", directory / "etcd", "--listen-client-urls", client,
                              "--advertise-client-urls", client, "--listen-peer-urls", peer,
                              "--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}").start()
        await request(port, "POST", "/v3/auth/user/add", {"name": "root", "password": "root"})
        await request(port, "POST", "/v3/auth/user/grant", {"user": "root", "role": "root"})
        await request(port, "POST", "/v3/auth/enable", {})
        return server

    async def _token(self) -> str:
        login = {"name": "root", "password": "root"}
        return (await request(self.server.port, "POST", "/v3/auth/authenticate", login))["token"]

    async def _admin(self, path: str, **body: object) -> Any:
        async with self.administration:
            return await request(self.server.port, "POST", f"/v3/{path}", body, await self._token())

    def _keys(self) -> dict[str, str]:
        return {field: base64.b64encode(f"/{self.id}{end}".encode()).decode()
                for field, end in (("key", "/"), ("range_end", "0"))}

    async def create(self) -> None:
        self.ports = [self.server.port]
        await self._admin("auth/user/add", name=self.id, password=self.password)
        await self._admin("auth/role/add", name=self.id)
        await self._admin("auth/role/grant", name=self.id, perm={"permType": "READWRITE", **self._keys()})
        await self._admin("auth/user/grant", user=self.id, role=self.id)

    def configuration(self, addresses: list[str]) -> dict[str, str]:
        return {"lock_servers": f"etcd://{addresses[0]}", "user": f"{self.id}:{self.password}",
                "options": f"etcd_prefix /{self.id}/\netcd_user_file user"}

    async def contents(self) -> list[str]:
        found = await self._admin("kv/range", **self._keys())
        return [base64.b64decode(entry["key"]).decode() for entry in found.get("kvs", [])]

    async def replace(self) -> None:
        self.server = await self._start(self.directory)
        await self.create()

    async def block_writes(self) -> None:
        await raise_space_alarm(self.server.port, await self._token())

    async def restart(self) -> None:
        await self.server.kill()
        await self.server.start()
        await self._token()

    async def revoke(self) -> None:
        await self._admin("auth/user/revoke", name=self.id, role=self.id)

    async def spoil_credentials(self) -> None:
        self.password = "wrong"

    async def make_read_only(self) -> None:
        await self._admin("auth/role/grant", name=self.id, perm={"permType": "READ", **self._keys()})

    async def close(self) -> None:
        if self.server is not Etcd.server:
            await self.server.kill()


class Postgresql(Fixture):
    name = backend = "postgresql"
    try_limit = 3
    shares_server = True
    revoked_cause = "permission"
    blocked_cause = "standby"
    script = SOURCES / "tests/e2e/postgresql.bash"
    port = next(PORTS)
    login = ""
    server: Path

    @classmethod
    def missing(cls) -> str | None:
        return missing_programs(cls.script, "available") or missing_plugin("postgresql")

    @classmethod
    async def prepare(cls, directory: Path) -> None:
        cls.server = directory
        await call(cls.script, "start", directory, cls.port, "autovacuum=off")

    async def _sql(self, database: str, *statements: str) -> str:
        return await call(self.script, "sql", self.server, "-d", database, *(f"-c{one}" for one in statements))

    async def create(self) -> None:
        self.ports = [self.port]
        await self._sql("app", f'CREATE ROLE "{self.id}" LOGIN', self._create_database())

    def _create_database(self) -> str:
        return f'CREATE DATABASE "{self.id}" OWNER "{self.id}" STRATEGY file_copy'

    def configuration(self, addresses: list[str]) -> dict[str, str]:
        return {"lock_servers": f"postgresql://{self.login or self.id}@{addresses[0]}/{self.id}"}

    async def contents(self) -> list[str]:
        tables = (await self._sql(self.id, "SELECT relname FROM pg_stat_user_tables")).split()
        return tables and tables + (await self._sql(self.id, "SELECT key FROM dex_lock")).split()

    async def replace(self) -> None:
        await self._sql("app", f'DROP DATABASE "{self.id}" WITH (FORCE)', self._create_database())

    async def block_writes(self) -> None:
        await self._sql("app", "ALTER SYSTEM SET synchronous_standby_names = absent", "SELECT pg_reload_conf()")

    async def restart(self) -> None:
        await call(self.script, "restart", self.server)

    async def revoke(self) -> None:
        await self._sql(self.id, "ALTER TABLE dex_lock OWNER TO postgres")

    async def spoil_credentials(self) -> None:
        await self._sql("app", "CREATE ROLE guarded LOGIN PASSWORD 'secret'")
        self.login = "guarded:wrong"

    async def make_read_only(self) -> None:
        await self.revoke()
        await self._sql(self.id, f'GRANT SELECT ON dex_lock TO "{self.id}"')


class Kubernetes(Fixture):
    name = backend = "kubernetes"
    try_limit = 4
    shares_server = True
    revoked_cause = "forbidden|Role|permission"
    blocked_cause = "space|quota|full"
    script = SOURCES / "tests/e2e/kubernetes-server"
    port, etcd_port, peer_port = next(PORTS), next(PORTS), next(PORTS)
    rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces"
    server: Path
    tls: ssl.SSLContext

    @classmethod
    def missing(cls) -> str | None:
        return missing_programs(cls.script, "find") or missing_plugin("kubernetes")

    @classmethod
    async def prepare(cls, directory: Path) -> None:
        cls.server = directory
        await call(cls.script, "start", directory, cls.port, cls.etcd_port, cls.peer_port)
        cls.tls = ssl.create_default_context(cafile=directory / "ca.crt")

    async def _admin(self, method: str, path: str, body: object = None) -> Any:
        token = (self.server / "admin.token").read_text().strip()
        return await request(self.port, method, path, body, f"Bearer {token}", self.tls)

    async def _allow(self, verbs: list[str]) -> None:
        rules = [{"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": verbs}] if verbs else []
        await self._admin("PUT", f"{self.rbac}/{self.id}/roles/app", {"metadata": {"name": "app"}, "rules": rules})

        async def has_effect() -> bool:
            review = await self._admin("POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", {"spec": {
                "user": "system:serviceaccount:locks:dex-lock", "resourceAttributes": {
                    "namespace": self.id, "group": "coordination.k8s.io", "resource": "leases", "verb": "update"}}})
            return review["status"]["allowed"] == ("update" in verbs)

        await eventually("the Role to take effect", has_effect)

    async def create(self) -> None:
        self.ports = [self.port]
        self.leases = f"/apis/coordination.k8s.io/v1/namespaces/{self.id}/leases"
        self.token = (self.server / "locks.token").read_text().strip()
        self.environment = {"KUBECONFIG": str(self.directory / "conf/kubeconfig")}
        await self._admin("POST", "/api/v1/namespaces", {"metadata": {"name": self.id}})
        await self._admin("POST", f"{self.rbac}/{self.id}/rolebindings", {
            "metadata": {"name": "app"}, "roleRef": {"kind": "Role", "name": "app"},
            "subjects": [{"kind": "ServiceAccount", "namespace": "locks", "name": "dex-lock"}]})
        shipped_role = await self._admin("GET", f"{self.rbac}/locks/roles/dex-lock")
        await self._allow(shipped_role["rules"][0]["verbs"])

    def configuration(self, addresses: list[str]) -> dict[str, str]:
        cluster = {"server": f"https://{addresses[0]}", "tls-server-name": "kubernetes.test",
                   "certificate-authority": str(self.server / "ca.crt")}
        return {"lock_servers": f"kubernetes://{self.id}", "kubeconfig": json.dumps({
            "current-context": "test", "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": self.token}}]})}

    async def contents(self) -> list[str]:
        return [lease["metadata"]["name"] for lease in (await self._admin("GET", self.leases))["items"]]

    async def replace(self) -> None:
        await self._admin("DELETE", self.leases)

    async def block_writes(self) -> None:
        await raise_space_alarm(self.etcd_port)

    async def restart(self) -> None:
        await call(self.script, "restart", self.server)

    async def revoke(self) -> None:
        await self._allow([])

    async def spoil_credentials(self) -> None:
        self.token = "wrong"

    async def make_read_only(self) -> None:
        await self._allow(["get", "list", "watch"])
