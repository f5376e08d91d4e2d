"""PostgreSQL, Kubernetes or S3 as the only lock server, and the faults that only these stores have."""

import json
import os
import random
import subprocess
import sys
import time
from dataclasses import replace
from typing import Any, Callable, Optional

import faults
import hosts
import network
import plan
from workload import now

E2E = os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "e2e")
sys.path.append(E2E)
import s3_admin  # noqa: E402

MAX_TIMEOUT = 10  # Seconds. This is above the timeout plus the stop timeout of every worker.
LOSING_SHARE = 0.7  # This share of the promotions loses writes.
S3_CLOCK_JUMP = 600  # Seconds. S3 refuses a signature whose time is off by 15 minutes.

Heal = Optional[Callable[[], None]]


class Store(hosts.Server):
    """A store that is controlled by a program of tests/e2e, which reads its address from the variable `ADDRESS`."""

    native = True  # It has no shells.
    PROGRAM: str
    ADDRESS: str
    PROBE: str

    def __init__(self, host: network.Host, top: str) -> None:
        super().__init__(host, top, None)
        self.address = network.address(host.number)
        self.environment: dict[str, str] = {}  # The clients need these variables.
        self.exists = False

    @classmethod
    def missing(cls) -> str:
        """Returns the reason why this store cannot run here, or an empty text."""
        done = subprocess.run([cls.PROGRAM, cls.PROBE], capture_output=True, text=True, check=False)
        return (done.stdout + done.stderr).strip() if done.returncode != 0 else ""

    def control(self, *words: str) -> str:
        try:
            return self.host.run(["env", "%s=%s" % (self.ADDRESS, self.address), self.PROGRAM, *words], "").strip()
        except subprocess.CalledProcessError as error:
            raise OSError("%s failed: %s" % (" ".join(words), error.output)) from error

    def crashes(self) -> list[str]:
        return []


class Postgresql(Store):
    """A primary and an asynchronous standby. The URL lists both, so clients follow a promotion."""

    PROGRAM = os.path.join(E2E, "postgresql.bash")
    ADDRESS = "POSTGRESQL_ADDRESS"
    PROBE = "available"

    def __init__(self, host: network.Host, top: str) -> None:
        super().__init__(host, top)
        self.ports = {os.path.join(self.home, str(port)): str(port) for port in (hosts.PORT, hosts.PORT + 1)}
        self.primary, self.standby = self.ports
        self.entry = "postgresql://app@%s/app?max_timeout=%ds" % (
            ",".join("%s:%s" % (self.address, port) for port in self.ports.values()), MAX_TIMEOUT)

    def start(self) -> None:
        if self.exists:
            self.control("resume", self.primary)
            self.control("resume", self.standby)
        else:
            self.control("start", self.primary, self.ports[self.primary])
            self.create_standby()
        self.exists = True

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
        self.control("stop", self.primary)
        if standby_is_halted:
            self.control("resume", self.standby)
        self.control("promote", self.standby)
        self.primary, self.standby = self.standby, self.primary
        self.create_standby()


class Kubernetes(Store):
    """An API server with its own etcd. The clients have the rights of the shipped Role."""

    PROGRAM = os.path.join(E2E, "kubernetes-server")
    ADDRESS = "KUBERNETES_TEST_ADDRESS"
    PROBE = "find"

    def __init__(self, host: network.Host, top: str) -> None:
        super().__init__(host, top)
        self.entry = "kubernetes://locks"
        self.environment = {"KUBECONFIG": os.path.join(self.home, "kubeconfig"), "NO_PROXY": "*",
                            "DEXLOCK_SERVICE_ACCOUNT_DIR": os.path.join(self.home, "no-service-account")}

    def start(self) -> None:
        self.control("restart" if self.exists else "start", self.home)
        self.exists = True

    def kill(self) -> None:
        self.control("crash", self.home)

    def delete_lease(self, lock: str) -> bool:
        """Returns False if the lock has no Lease."""
        for lease in json.loads(self.control("kubectl", self.home, "get", "leases", "--output", "json"))["items"]:
            if "lock/" + lock in lease["metadata"].get("annotations", {}).values():
                self.control("kubectl", self.home, "delete", "lease", lease["metadata"]["name"], "--wait=false")
                return True
        return False


class S3(Store):
    """MinIO behind a proxy that can lose replies. The two are killed together."""

    PROGRAM = os.path.join(E2E, "s3-server")
    ADDRESS = "S3_TEST_ADDRESS"
    PROBE = "find"

    def __init__(self, host: network.Host, top: str) -> None:
        super().__init__(host, top)
        self.entry = "s3://locks/chaos?endpoint=http://%s:%d" % (self.address, hosts.PORT)
        self.environment = s3_admin.ENVIRONMENT
        self.proxy = os.path.join(self.home, "proxy")

    def start(self) -> None:
        if self.exists:
            self.control("restart", self.home)
        else:
            self.control("start", self.home, "minio", str(hosts.PORT + 1))
        self.exists = True
        self.launch([os.path.join(E2E, "s3-proxy"), self.home, self.proxy, str(hosts.PORT)], "is listening")

    def kill(self) -> None:
        self.control("stop", self.home)
        super().kill()

    def lose_replies(self, share: float) -> None:
        hosts.write(os.path.join(self.proxy, "lossy"), str(share))


STORES = {"postgresql": Postgresql, "kubernetes": Kubernetes, "s3": S3}


class StoreFaults(faults.Faults):
    """A fault that loses data records the time of the oldest write that may be lost as `loses_since`."""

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
