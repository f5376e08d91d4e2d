"""What a kind of lock server must supply to join the table, and helpers for running servers."""

import asyncio
import contextlib
import enum
import os
import signal
import socket
import subprocess
import time
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable
from pathlib import Path

SOURCES = Path(__file__).resolve().parents[3]
SERVERS = SOURCES / "tests/servers"
PROGRAMS = Path(os.environ.get("DEXLOCK_BIN", SOURCES / "build/dev/bin")).resolve()
LONG = bool(os.environ.get("DEXLOCK_LONG"))
# This many seconds are allowed for a step that normally takes a moment.
PATIENCE = 60


class Failed(Exception):
    """The message says what went wrong in a cell."""


class Need(enum.Enum):
    NETWORK = enum.auto()
    RESTART = enum.auto()
    CREDENTIALS = enum.auto()
    READ_ONLY_USER = enum.auto()
    READS_WITHOUT_WRITING = enum.auto()
    QUEUE = enum.auto()
    ADDRESS_CHOICE = enum.auto()
    PROXY = enum.auto()
    PLAIN_HTTP = enum.auto()


class Fixture(ABC):
    """An instance is the store of one cell. The class holds whatever the cells share."""

    name: str  # This is its program in tests/servers. A variant adds a dot and a suffix.
    backend: str  # This is its name in src/client/backends/registry.cpp.
    lacks: dict[Need, str] = {}  # A row with one of these needs is skipped for the given reason.
    shares_server = False  # If true, restart() and block_writes() affect all cells.
    is_direct = False  # If true, only the shell client can use the store, and it has no gateway.
    uses_plain_http = False
    has_spare_room = False  # If true, some writes still succeed after block_writes().
    scratch_keys: set[str] = set()  # A store that cannot delete safely keeps these, and all checks reuse them.
    try_limit = 10  # `run --try` gives up on a silent server after this many seconds.
    # Messages must match these patterns after revoke() and block_writes().
    revoked_cause: str
    blocked_cause: str

    def __init_subclass__(cls) -> None:
        if "name" not in vars(cls):
            return
        traits = subprocess.check_output([SERVERS / Path(cls.name).stem, "traits"], text=True)
        if reason := dict(line.split(": ", 1) for line in traits.splitlines()).get("queue"):
            cls.lacks = cls.lacks | {Need.QUEUE: reason}
        if cls.through_proxy is Fixture.through_proxy:
            cls.lacks = cls.lacks | {Need.PROXY: "This kind of server does not come with a proxy."}
        if not cls.uses_plain_http:
            cls.lacks = cls.lacks | {Need.PLAIN_HTTP: "The relay can only forge a reply in unencrypted HTTP/1.1."}

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.conf = directory / "conf"  # The files of configuration() are written here.
        self.id = directory.name
        self.ports: list[int] = []
        self.environment: dict[str, str] = {}
        self.command_prefix: list[str] = []

    @classmethod
    def missing(cls) -> str | None:
        """Returns the reason if this machine cannot run the server."""
        return None

    @classmethod
    async def prepare(cls, directory: Path) -> None:
        """Starts what the cells share. It ends with the test's namespaces."""

    @abstractmethod
    async def create(self) -> None:
        """Creates an empty store and a user for it, and sets `ports`."""

    @abstractmethod
    def configuration(self, addresses: list[str]) -> dict[str, str]:
        """Returns the client's configuration files, given a HOST:PORT for each of `ports`."""

    def state_directory(self, home: Path) -> Path:
        return home / "state"

    @abstractmethod
    async def contents(self) -> list[str]:
        """Lists the files or keys of the store without using dex-lock."""

    @abstractmethod
    async def replace(self) -> None:
        """Replaces the store with an empty one. This may change `ports`."""

    @abstractmethod
    async def block_writes(self) -> None:
        """Makes the store run out of space, or fail to commit in another typical way."""

    async def restart(self) -> None:
        """Kills all servers and starts them again."""
        raise NotImplementedError

    async def revoke(self) -> None:
        """Withdraws the user's access."""
        raise NotImplementedError

    async def spoil_credentials(self) -> None:
        """Makes the next configuration() contain credentials that the server does not know."""
        raise NotImplementedError

    async def rotate_credentials(self) -> None:
        """Makes the server reject the current credentials, even for requests on connections that are already open.

        The next configuration() contains valid new credentials in the same files.
        """
        raise NotImplementedError

    async def through_proxy(self) -> None:
        """Starts the server's own proxy in front of the server, and changes `ports` to the proxy's ports."""
        raise NotImplementedError

    async def make_read_only(self) -> None:
        """Leaves the user only the permission to read."""
        raise NotImplementedError

    async def close(self) -> None:
        """Stops the servers that belong to this cell alone."""


class Service(Fixture):
    """The cells share one server, on which `new-store` of tests/servers gives each its own store and user."""

    shares_server = True
    server: Path
    port: int

    @classmethod
    async def control(cls, verb: str, directory: Path, *arguments: object) -> str:
        return await call(SERVERS / cls.name, verb, directory, *arguments)

    async def create(self) -> None:
        self.ports = [self.port]
        await self.control("new-store", self.server, self.id, self.conf)
        self._files = {path.name: path.read_text().strip() for path in self.conf.iterdir()}
        self.environment = dict(line.split("=", 1) for line in self._files.pop("environment").splitlines())
        self.secret = self._first_secret = self._files.pop("secret")
        self._first_address = f"127.0.0.1:{self.port}"

    def configuration(self, addresses: list[str]) -> dict[str, str]:
        return {name: text.replace(self._first_address, addresses[0]).replace(self._first_secret, self.secret)
                for name, text in self._files.items()}

    async def restart(self) -> None:
        await self.control("restart", self.server)

    async def spoil_credentials(self) -> None:
        self.secret = "wrong"


def missing_plugin(name: str) -> str | None:
    is_built = any((PROGRAMS / "../lib/dex-lock").glob(f"libdexlock_{name}-*.so"))
    return None if is_built else f"The {name} plugin is not built."


def missing_programs(kind: str, *arguments: str) -> str | None:
    result = subprocess.run([SERVERS / kind, "available", *arguments], stdout=subprocess.PIPE, text=True)
    return result.stdout.strip() + "." if result.returncode == 77 else None


async def call(*command: object) -> str:
    process = await asyncio.create_subprocess_exec(*map(str, command), stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    output, errors = await process.communicate()
    if process.returncode != 0:
        raise Failed(f"{command[0]} failed: {errors.decode()}")
    return output.decode()


async def eventually(what: str, condition: Callable[[], Awaitable[object]], interval: float = 0.05) -> None:
    deadline = time.monotonic() + PATIENCE
    while not await condition():
        if time.monotonic() > deadline:
            raise Failed(f"waited {PATIENCE} s for {what}")
        await asyncio.sleep(interval)


def kill_descendants(pid: int) -> None:
    for children in Path(f"/proc/{pid}/task").glob("*/children"):
        for child in children.read_text().split():
            kill_tree(int(child))


def kill_tree(pid: int) -> None:
    with contextlib.suppress(ProcessLookupError, FileNotFoundError):
        os.kill(pid, signal.SIGSTOP)
        kill_descendants(pid)
    with contextlib.suppress(ProcessLookupError):
        os.kill(pid, signal.SIGKILL)


class Daemon:
    """A server that a program of tests/servers runs in the foreground."""

    def __init__(self, directory: Path, port: int, *command: object) -> None:
        self.log = directory / f"{port}.log"
        self.port = port
        self.command = [str(word) for word in command]

    async def start(self) -> "Daemon":
        with self.log.open("a") as log:
            self.process = await asyncio.create_subprocess_exec(
                *self.command, stdout=log, stderr=log, env={**os.environ, "PATH": f"{PROGRAMS}:{os.environ['PATH']}"})

        async def is_ready() -> bool:
            if self.process.returncode is not None:
                raise Failed(f"{self.command[0]} exited: {self.log.read_text()}")
            return not await self._is_port_closed()

        await eventually(f"{self.command[0]} to listen", is_ready, 0.02)
        return self

    async def kill(self) -> None:
        if self.process.returncode is None:
            kill_tree(self.process.pid)
        await self.process.wait()
        # With io_uring, a listener can outlive its process for a moment.
        await eventually("the port to close", self._is_port_closed)

    async def _is_port_closed(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) != 0
