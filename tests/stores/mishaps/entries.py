"""The entry points through which users reach the lock servers. Each is one layer of the table."""

import enum
import os
import shlex
import sys
from dataclasses import dataclass
from pathlib import Path

from fixture import LONG, PROGRAMS, SOURCES, Fixture

HERE = Path(__file__).resolve().parent


class Ability(enum.Enum):
    """The value is the reason for skipping an entry point that lacks the ability."""
    WRITES = "This entry point only reads."
    INSPECTS = "This mishap concerns only the commands that inspect the servers."
    WAITS = "This entry point does not wait for a lock or for the servers."
    HOLDS = "This entry point holds no lease between its calls."
    FOLLOWS_UP = "This entry point has no second command that undoes its first."
    QUEUES = "This entry point does not keep a connection open while it waits for a lease."


@dataclass
class Request:
    """A job asks for the lock with these settings."""
    timeout: float = 30
    once: bool = False  # The job has the key "key", if the entry point records jobs.


class Entry:
    name: str
    abilities: set[Ability]
    lock = "job"
    records_jobs = False
    exits_when_lost = True
    # The entry point promises to work with these delays of each reply and of each new connection.
    reply_delay: float = 2
    connect_delay: float = 12
    # These commands do not wait for a lock, and succeed in this order on healthy servers.
    calls: list[str]
    # The first call exits with one of these statuses during an outage, and after an error that needs a correction.
    outage_statuses: tuple[int, ...] = (1,)
    refusal_statuses: tuple[int, ...] = (77, 78)

    def __init__(self, store: Fixture) -> None:
        self.store = store

    def prepare(self, home: Path) -> dict[str, str]:
        """Creates the files of a host, and returns its additional environment."""
        return {}

    def job(self, request: Request) -> str:
        """Returns a command that prints "started TOKEN" once it has the lock, and "stopped" if it loses the lock.

        The command releases the lock and exits when its standard input is closed.
        """
        raise NotImplementedError

    def slow_calls(self) -> list[str]:
        """Returns the commands for slow servers, if the entry point has no job."""
        return self.calls

    def silence_limit(self) -> float:
        """Returns the seconds after which the first call gives up on silent servers."""
        raise NotImplementedError


class Run(Entry):
    name = "run"
    abilities = set(Ability) - {Ability.INSPECTS, Ability.FOLLOWS_UP}
    records_jobs = True
    # The short delays just exceed the limits for a fast server: 5 s for a request, and 15 s for a connection.
    reply_delay = 20 if LONG else 5.5
    connect_delay = 40 if LONG else 16
    calls = ["dex-lock run --try --quiet -E 9 job -- true"]
    outage_statuses = (124,)
    refusal_statuses = (125,)

    def job(self, request: Request, locks: str = "job") -> str:
        script = shlex.quote('trap "echo stopped; exit" TERM; echo started $DEXLOCK_TOKEN; read line; exit 0')
        once = "--once key " if request.once else ""
        return f"dex-lock run --no-cgroup --timeout {request.timeout} {once}{locks} -- sh -c {script}"

    def silence_limit(self) -> float:
        return self.store.try_limit


class Library(Run):
    name = "agent"
    program = f"{sys.executable} -BS {HERE}/jobs/library.py"
    calls = [f"{program} try"]

    def prepare(self, home: Path) -> dict[str, str]:
        return {"PYTHONPATH": str(SOURCES / "bindings/python")}

    def job(self, request: Request, locks: str = "job") -> str:
        command = f"{self.program} {request.timeout} {'key' if request.once else ''}"
        # The agent connects before it knows the timeout, so docs/reference/connections.md asks for this option.
        if self.reply_delay > 15 and request.timeout == 6 * self.reply_delay:
            return f"env DEXLOCK_SSH='ssh -o ServerAliveCountMax={int(request.timeout) // 20}' {command}"
        return command


class GetLock(Entry):
    name = "get-lock"
    abilities = {Ability.WRITES, Ability.WAITS, Ability.HOLDS, Ability.FOLLOWS_UP}
    calls = ["get-lock job 90", "release-lock job"]

    def prepare(self, home: Path) -> dict[str, str]:
        return {"DEXLOCK_OWNER": "script"}

    def job(self, request: Request, locks: str = "job") -> str:
        step = max(1, int(request.timeout) // 15)
        return f"{HERE}/jobs/loop {int(request.timeout)} {step} {locks}"

    def silence_limit(self) -> float:
        return 5


class ShellClient(GetLock):
    """A gateway runs as a local process, so all mishaps are between it and the lock servers."""
    name = "shell"

    def prepare(self, home: Path) -> dict[str, str]:
        environment = super().prepare(home) | {"PATH": f"{SOURCES}/bindings/sh/bin:{os.defpath}"}
        if self.store.is_direct:
            return environment
        if not (home / "conf").exists():
            (home / "gateway").mkdir()
            (home / "gateway/conf").symlink_to(self.store.conf)
            (home / "conf").mkdir()
            (home / "conf/lock_servers").symlink_to(self.store.conf / "lock_servers")
            (home / "conf/gateways").write_text("gateway\n")
        return environment | {
            "DEXLOCK_CONF": str(home / "conf"), "DEXLOCK_SSH": str(SOURCES / "tests/lib/direct-gateway"),
            "DEXLOCK_BIN": str(PROGRAMS), "GATEWAYS": str(home)}

    def silence_limit(self) -> float:
        return 90 if self.store.is_direct else 7  # Without a gateway, the limit follows the lease.


class Reserve(Entry):
    name = "reserve"
    abilities = {Ability.WRITES, Ability.WAITS, Ability.FOLLOWS_UP}
    calls = ["dex-lock reserve --try --as key job", "dex-lock unreserve --as key job"]
    outage_statuses = (75,)

    def job(self, request: Request) -> str:
        return f"{HERE}/jobs/reserve"

    def silence_limit(self) -> float:
        return 10


class Check(Entry):
    name = "check"
    abilities = {Ability.INSPECTS}
    calls = ["dex-lock check --succeeded-within 1h job", "dex-lock list", "dex-lock status"]
    outage_statuses = refusal_statuses = (3,)

    def slow_calls(self) -> list[str]:
        return [f"{call} --patience 60" for call in self.calls]

    def silence_limit(self) -> float:
        return 10


class Administration(Entry):
    name = "admin"
    abilities = {Ability.WRITES, Ability.FOLLOWS_UP}
    calls = ["dex-lock freeze job", "dex-lock unfreeze job", "dex-lock prune --dry-run"]

    def prepare(self, home: Path) -> dict[str, str]:
        (home / "new").mkdir(exist_ok=True)
        (home / "new/lock_servers").write_text(f"dir:{home}/new-store\n")
        return {}

    def slow_calls(self) -> list[str]:
        return ["dex-lock migrate --to new job", "dex-lock prune --yes --idle 0 other"]

    def silence_limit(self) -> float:
        return 30


class Failover(Entry):
    name = "failover"
    abilities = set(Ability) - {Ability.INSPECTS}
    lock = "failover/job"
    exits_when_lost = False
    calls = ["dex-lock failover maintenance job on", "dex-lock failover maintenance job off",
             "dex-lock failover status"]

    def prepare(self, home: Path) -> dict[str, str]:
        packages = self.store.conf / "failover"
        if not packages.exists():
            packages.mkdir()
            (packages / "job").symlink_to(HERE / "jobs/package")
        return {"DEXLOCK_HOST": home.name}

    def job(self, request: Request) -> str:
        return f"{HERE}/jobs/supervisor {request.timeout}"

    def silence_limit(self) -> float:
        return 31


ENTRIES: list[type[Entry]] = [Run, GetLock, ShellClient, Library, Reserve, Check, Administration, Failover]
