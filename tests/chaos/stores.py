"""etcd, PostgreSQL, Kubernetes or S3 as the only store, and the faults that only these stores have."""

import json
import os
import random
import sys
import time
from dataclasses import replace
from typing import Any, Callable, Optional

import faults
import hosts
import network
import plan
from workload import now

sys.path.append(hosts.FIXTURES)
import s3_admin  # noqa: E402

MAX_TIMEOUT = 10  # Seconds. This is above the timeout plus the stop timeout of every worker.
LOSING_SHARE = 0.7  # This share of the promotions loses writes.
S3_CLOCK_JUMP = 600  # Seconds. S3 refuses a signature whose time is off by 15 minutes.
S3_PROXY = os.path.join(hosts.FIXTURES, "../lib/s3-proxy")

Heal = Optional[Callable[[], None]]


class Store(hosts.Server):
    """A server of a store that is not dex-lock's own. All servers of a store have the same `entry`."""

    native = True  # It has no shells.
    HOSTS = 1

    def __init__(self, host: network.Host, top: str) -> None:
        super().__init__(host, top, None)
        self.environment: dict[str, str] = {}  # The clients need these variables.
        self.exists = False

    def wait_until_ready(self) -> None:
        """This is called once, after all servers have been started."""

    def crashes(self) -> list[str]:
        return []


class Etcd(Store):
    """A member of a cluster of three, which runs on the first three hosts."""

    KIND = "etcd"
    HOSTS = 3

    def __init__(self, host: network.Host, top: str) -> None:
        super().__init__(host, top)
        addresses = [network.address(number) for number in range(1, self.HOSTS + 1)]
        self.entry = "etcd://" + ",".join("%s:%d" % (address, hosts.PORT) for address in addresses)
        self.cluster = ",".join("%s=http://%s:%d" % (address, address, hosts.PORT + 1) for address in addresses)
        self.url = "http://%s:%d" % (self.address, hosts.PORT)

    def start(self) -> None:
        """This does not wait, because a member serves clients only when it has found a majority."""
        self.launch(self.fixture("member", self.home, self.url, self.address, self.cluster))

    def wait_until_ready(self) -> None:
        self.control("wait", self.url)

    def crashes(self) -> list[str]:
        """All faults have ended by now, so every member must be running."""
        if self.listener.poll() is None:
            return []
        return ["%s: etcd exited with status %d: %s" % (self.name, self.listener.returncode, self.said()[-300:])]


class Postgresql(Store):
    """A primary and an asynchronous standby. The URL lists both, so clients follow a promotion."""

    KIND = "postgresql"

    def __init__(self, host: network.Host, top: str, max_timeout: int = MAX_TIMEOUT) -> None:
        super().__init__(host, top)
        self.ports = {os.path.join(self.home, str(port)): str(port) for port in (hosts.PORT, hosts.PORT + 1)}
        self.primary, self.standby = self.ports
        self.pooler: Optional[str] = None
        self.entry = "postgresql://app@%s/app?max_timeout=%ds" % (
            ",".join("%s:%s" % (self.address, port) for port in self.ports.values()), max_timeout)

    def start(self) -> None:
        if self.exists:
            self.control("restart", self.primary)
            self.control("restart", self.standby)
        else:
            self.control("start", self.primary, self.ports[self.primary])
            self.create_standby()
        self.exists = True

    def add_pooler(self) -> None:
        """The URL then names only PgBouncer, which is redirected after each promotion."""
        self.pooler = os.path.join(self.home, "pooler")
        url = self.control("pooler", self.pooler, str(hosts.PORT + 2), self.primary)
        self.entry = url + "?" + self.entry.partition("?")[2]

    def create_standby(self) -> None:
        self.control("standby", self.standby, self.ports[self.standby], self.primary)

    def wait_for_standby(self) -> None:
        """Returns when the standby has everything that was committed before this call."""
        position = self.control("sql", self.primary, "-c", "SELECT pg_current_wal_flush_lsn()")
        deadline = time.monotonic() + hosts.START_PATIENCE
        while self.control("sql", self.standby, "-c", "SELECT pg_last_wal_receive_lsn() >= '%s'" % position) != "t":
            if time.monotonic() > deadline:
                raise OSError("the standby does not catch up")
            time.sleep(0.05)

    def fail_over(self, standby_is_halted: bool) -> None:
        self.control("halt", self.primary)
        if standby_is_halted:
            self.control("restart", self.standby)
        self.control("promote", self.standby)
        self.primary, self.standby = self.standby, self.primary
        if self.pooler:
            self.control("redirect", self.pooler, self.primary)
        self.control("stop", self.standby)
        self.create_standby()


class Kubernetes(Store):
    """An API server with its own etcd. The clients have the rights of the shipped Role."""

    KIND = "kubernetes"

    def __init__(self, host: network.Host, top: str) -> None:
        super().__init__(host, top)
        self.entry = "kubernetes://locks"
        self.environment = {"KUBECONFIG": os.path.join(self.home, "kubeconfig"), "NO_PROXY": "*",
                            "DEXLOCK_SERVICE_ACCOUNT_DIR": os.path.join(self.home, "no-service-account")}

    def start(self) -> None:
        if self.exists:
            self.control("restart", self.home)
        else:
            self.control("start", self.home, str(hosts.PORT))
        self.exists = True

    def kill(self) -> None:
        self.control("halt", self.home)

    def delete_lease(self, lock: str) -> bool:
        """Returns False if the lock has no Lease."""
        for lease in json.loads(self.control("kubectl", self.home, "get", "leases", "--output", "json"))["items"]:
            if "lock/" + lock in lease["metadata"].get("annotations", {}).values():
                self.control("kubectl", self.home, "delete", "lease", lease["metadata"]["name"], "--wait=false")
                return True
        return False


class S3(Store):
    """MinIO behind a proxy that can lose replies. The two are killed together."""

    KIND = "s3"

    def __init__(self, host: network.Host, top: str) -> None:
        super().__init__(host, top)
        self.entry = "s3://locks/chaos?endpoint=http://%s:%d" % (self.address, hosts.PORT)
        self.environment = s3_admin.ENVIRONMENT
        self.proxy = os.path.join(self.home, "proxy")

    def start(self) -> None:
        if self.exists:
            self.control("restart", self.home)
        else:
            self.control("start", self.home, str(hosts.PORT + 1), "minio")
        self.exists = True
        self.launch([S3_PROXY, self.home, self.proxy, str(hosts.PORT)], "is listening")

    def kill(self) -> None:
        self.control("halt", self.home)
        super().kill()

    def lose_replies(self, share: float) -> None:
        hosts.write(os.path.join(self.proxy, "lossy"), str(share))


STORES = {"etcd": Etcd, "postgresql": Postgresql, "kubernetes": Kubernetes, "s3": S3}


class StoreFaults(faults.Faults):
    """A fault that loses data records the time of the oldest write that may be lost as `loses_since`."""

    def _isolate(self, fault: plan.Fault, record: dict[str, Any]) -> Heal:
        """Separates a member from the other members. The clients can still reach it."""
        member = fault.servers[0].host.number
        others = [server.host.number for server in self.servers if server.host.number != member]
        links = [(other, member) for other in others if fault.how["direction"] != "out"]
        links += [(member, other) for other in others if fault.how["direction"] != "in"]
        record["takes"] = True
        self.network.apply(id(fault), links, {"cut": True})
        return lambda: self.network.heal(id(fault))

    def _promote(self, fault: plan.Fault, record: dict[str, Any]) -> Heal:
        server = fault.servers[0]
        if not self._begin(server, "processes"):
            return None
        loses = fault.draw < LOSING_SHARE
        record.update(takes=True, loses_since=now())
        server.wait_for_standby()
        if loses:
            server.control("halt", server.standby, "fast")

        def heal() -> None:
            server.fail_over(standby_is_halted=loses)
            self.busy.remove((server, "processes"))
        return heal

    def _delete(self, fault: plan.Fault, record: dict[str, Any]) -> Heal:
        server = fault.servers[0]
        lock = random.Random(fault.draw).choice(sorted({worker.lock for worker in self.workers}))
        if (server, "processes") in self.busy or not server.delete_lease(lock):
            return None
        record.update(loses_since=0, lock=lock)
        return lambda: None

    def _lose(self, fault: plan.Fault, record: dict[str, Any]) -> Heal:
        server = fault.servers[0]
        if not self._begin(server, "replies"):
            return None
        record["takes"] = True
        server.lose_replies(0.1 + fault.draw / 2)

        def heal() -> None:
            server.lose_replies(0)
            self.busy.remove((server, "replies"))
        return heal

    def _jump(self, fault: plan.Fault, record: dict[str, Any]) -> Heal:
        """A client rightly refuses a certificate that is not valid yet, so with TLS its clock only jumps forward."""
        if isinstance(self.servers[0], Kubernetes):
            fault = replace(fault, how={"offset": abs(fault.how["offset"])})
        elif isinstance(self.servers[0], S3):
            fault = replace(fault, how={"offset": fault.how["offset"] * S3_CLOCK_JUMP // plan.CLOCK_JUMP})
        return super()._jump(fault, record)
