"""One cell of the table: a store, the relays in front of it, and the commands that use it."""

import asyncio
import contextlib
import json
import os
import re
import shlex
import subprocess
import textwrap
import time
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

from entries import Ability, Entry, Request, Run, ShellClient
from fixture import PATIENCE, PROGRAMS, Failed, Fixture, eventually, kill_tree
from relay import Relay


def expect(condition: object, otherwise: str) -> None:
    if not condition:
        raise Failed(otherwise)


def kill_hosts(directory: Path) -> None:
    """Kills every process whose home is at or below `directory`. That includes keepers and guards."""
    pattern = re.compile(b"(^|\0)HOME=" + re.escape(bytes(directory)) + b"[/\0]")
    for process in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError), open(f"/proc/{process}/environ", "rb") as environment:
            if pattern.search(environment.read()):
                kill_tree(int(process))


class Command:
    def __init__(self, line: str, process: asyncio.subprocess.Process, cell: "Cell") -> None:
        self.line = textwrap.shorten(line, 140)
        self.process = process
        self.output = ""  # This has both stdout and stderr.
        self._started: asyncio.Future[int] = asyncio.Future()
        self.stopped: asyncio.Future[None] = asyncio.Future()
        self._exited = asyncio.create_task(self._follow(cell))

    async def _follow(self, cell: "Cell") -> None:
        assert self.process.stdout
        async for data in self.process.stdout:
            line = data.decode(errors="replace")
            self.output += line
            if not line.startswith(("# ", "dexlock_", "ok ", "{")):
                cell.note(f"[{self.process.pid}] {line.rstrip()}")
            if line.startswith("started ") and not self._started.done():
                self._started.set_result(int(line.split()[1]))
            elif line == "stopped\n" and not self.stopped.done():
                self.stopped.set_result(None)
        cell.note(f"[{self.process.pid}] exit status {await self.process.wait()}")
        if not self.stopped.done():  # The job was killed before it could print anything.
            self.stopped.set_result(None)

    def has_started(self) -> bool:
        return self._started.done()

    async def starts(self, within: float = PATIENCE) -> int:
        """Waits for a job to start, and returns its token."""
        outcomes: list[asyncio.Future] = [self._started, self._exited]
        await asyncio.wait(outcomes, timeout=within, return_when=asyncio.FIRST_COMPLETED)
        expect(self._started.done(), f"`{self.line}` did not start its job")
        return self._started.result()

    async def keeps_running(self, seconds: float) -> None:
        await asyncio.wait([self.stopped], timeout=seconds)
        expect(not self.stopped.done(), f"`{self.line}` ended early")

    async def finishes(self, within: float = PATIENCE) -> None:
        """Lets a job end, and expects success."""
        assert self.process.stdin
        self.process.stdin.close()
        await self.exits(0, within=within)

    async def exits(self, *statuses: int, within: float = PATIENCE, says: str = "") -> int | None:
        await asyncio.wait([self._exited], timeout=within)
        expect(self._exited.done(), f"`{self.line}` did not exit within {within:g} s")
        expect(self.process.returncode in statuses, f"`{self.line}` exited with status {self.process.returncode}")
        expect(re.search(says, self.output, re.IGNORECASE), f"`{self.line}` did not print /{says}/")
        return self.process.returncode

    async def prints(self, pattern: str) -> None:
        async def has_printed() -> object:
            return re.search(pattern, self.output, re.IGNORECASE)

        await eventually(f"`{self.line}` to print /{pattern}/", has_printed, 0.2)


class SharedStep:
    """Cells that share a server take one step together, once each of them is ready for it or has ended."""

    def __init__(self, cells: int) -> None:
        self._missing = cells
        self._all_ready = asyncio.Event()
        self._action: asyncio.Future[None] | None = None

    def leave(self) -> None:
        self._missing -= 1
        if self._missing == 0:
            self._all_ready.set()

    async def arrive(self) -> None:
        self.leave()
        await self._all_ready.wait()

    async def run_once(self, action: Callable[[], Awaitable[None]]) -> None:
        self._action = self._action or asyncio.ensure_future(action())
        await self._action


class Cell:
    def __init__(self, store: Fixture, entry: type[Entry], step: SharedStep) -> None:
        self.store = store
        self.entry = entry(store)
        # The rival prepares the store, and competes with the entry point.
        self.rival: Run | ShellClient = ShellClient(store) if store.is_direct else Run(store)
        self.relays: list[Relay] = []
        self.transcript: list[str] = []
        self.is_set_up = asyncio.Event()  # The first job has started, or the cell has ended.
        self._step: SharedStep | None = step
        self._hosts = store.directory / "hosts"

    async def open(self) -> None:
        self._began = time.monotonic()
        self.store.conf.mkdir(parents=True)
        await self.store.create()
        self.relays = [Relay(port) for port in self.store.ports]
        await self.end_outage()
        self.configure()

    async def close(self) -> None:
        self.is_set_up.set()
        if self._step:
            self._step.leave()
        kill_hosts(self._hosts)
        for relay in self.relays:
            relay.close()
        await self.store.close()

    def note(self, text: str) -> None:
        self.transcript.append(f"{time.monotonic() - self._began:6.1f} s  {text[:500]}")

    def configure(self, server: str = "127.0.0.1") -> None:
        self.note("The configuration is written.")
        for name, text in self.store.configuration([f"{server}:{relay.port}" for relay in self.relays]).items():
            path = self.store.conf / f"{name}.new"
            path.touch(0o600)
            path.write_text(text + "\n")
            path.rename(self.store.conf / name)

    def follow_ports(self) -> None:
        for relay, port in zip(self.relays, self.store.ports):
            relay.target = port

    def delay(self, replies: float = 0, connections: float = 0) -> None:
        self.note(f"Replies now take {replies} s, and connecting takes {connections} s.")
        for relay in self.relays:
            relay.reply_delay, relay.connect_delay = replies, connections

    def begin_outage(self) -> None:
        self.note("The servers refuse connections.")
        for relay in self.relays:
            relay.close()

    async def end_outage(self) -> None:
        self.note("The servers accept connections.")
        for relay in self.relays:
            await relay.listen()

    async def _wait_for_peers(self) -> SharedStep:
        step, self._step = self._step, None
        assert step
        await step.arrive()
        return step

    async def restart_servers(self) -> None:
        await (await self._wait_for_peers()).run_once(self.store.restart)
        self.note("The servers have restarted.")

    async def block_writes(self) -> None:
        await self._wait_for_peers()
        await self.store.block_writes()
        self.note("Writes are now blocked.")

    def crash(self, host: str) -> None:
        self.note(f"Host {host} crashes.")
        kill_hosts(self._hosts / host)

    async def start(self, line: str, host: str, entry: Entry) -> Command:
        """Starts a command. Each host has its own saved state."""
        home = self._hosts / host
        home.mkdir(parents=True, exist_ok=True)
        environment = {"PATH": f"{PROGRAMS}:{os.defpath}", "HOME": str(home), "DEXLOCK_CONF": str(self.store.conf),
                       "DEXLOCK_STATE": str(self.store.state_directory(home)),
                       **self.store.environment, **entry.prepare(home)}
        process = await asyncio.create_subprocess_exec(
            *self.store.command_prefix, *shlex.split(line), env=environment, cwd=home,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, limit=1 << 22)
        command = Command(line.replace(str(Path(__file__).parent), "."), process, self)
        self.note(f"[{process.pid}] {host}$ {command.line}")
        return command

    async def run(self, arguments: str, *statuses: int, host: str = "a", within: float = PATIENCE,
                  says: str = "") -> Command:
        """Runs dex-lock itself, whatever the entry point is."""
        command = await self.start(f"dex-lock {arguments}", host, self.rival)
        await command.exits(*statuses or [0], within=within, says=says)
        return command

    async def also_run(self, arguments: str, *statuses: int, **expectations: Any) -> None:
        """Makes an additional check with dex-lock, unless the store is only for the shell client."""
        if not self.store.is_direct:
            await self.run(arguments, *statuses, **expectations)

    async def take_turn(self, lock: str, host: str, waits: bool = True) -> None:
        """The rival acquires a free lock, and releases it."""
        if self.store.is_direct:
            await self.call([f"get-lock {lock} 600 0 20", f"release-lock {lock}"], host)
        else:
            await self.run(f"run {'' if waits else '--try '}{lock} -- true", host=host)

    async def try_busy_lock(self, host: str) -> Command:
        if not self.store.is_direct:
            return await self.run(f"run --try --quiet -E 9 {self.entry.lock} -- true", 9, host=host)
        # A script's first call may explain that it cannot tell yet whether the holder is alive.
        for _ in range(2):
            command = await self.start(self.rival.calls[0], host, self.rival)
            await command.exits(1)
        return command

    async def prepare(self) -> None:
        """Forms the group, and leaves a successful run of the lock "job"."""
        await self.take_turn("job", "setup")
        self.is_set_up.set()

    async def call(self, lines: list[str] | None = None, host: str = "a", within: float = PATIENCE) -> None:
        """Expects success from the entry point's calls."""
        for line in lines or self.entry.calls:
            await (await self.start(line, host, self.entry)).exits(0, within=within)

    async def call_fails(self, statuses: tuple[int, ...], says: str, host: str = "a", within: float = PATIENCE) -> None:
        await (await self.start(self.entry.calls[0], host, self.entry)).exits(*statuses, within=within, says=says)

    async def job(self, timeout: float = 30, host: str = "a", once: bool = False) -> Command:
        """Requests the lock for a job that runs until it is stopped, or until finishes() is called."""
        return await self.start(self.entry.job(Request(timeout, once)), host, self.entry)

    async def rival_job(self, timeout: float, locks: str = "") -> Command:
        job = await self.start(self.rival.job(Request(timeout), locks or self.entry.lock), "rival", self.rival)
        await job.starts()
        self.is_set_up.set()
        return job

    async def holder(self, timeout: float = 30, host: str = "a", once: bool = False) -> Command:
        job = await self.job(timeout, host, once)
        await job.starts()
        self.is_set_up.set()
        return job

    async def waiter(self, timeout: float, host: str, position: int = 1) -> Command:
        async def is_queued() -> bool:
            return len((await self.show())["waiters"] or []) == position

        job = await self.job(timeout, host)
        await eventually("the waiter to join the queue", is_queued, 0.5)
        return job

    async def use(self, timeout: float = 30, host: str = "a", within: float = PATIENCE) -> int:
        """Uses the entry point in its most patient way. Returns the token, or 0 if there is none."""
        if Ability.WAITS not in self.entry.abilities:
            await self.call(self.entry.slow_calls(), host, within)
            return 0
        job = await self.job(timeout, host)
        token = await job.starts(within)
        await job.finishes(within)
        return token

    async def is_lost(self, job: Command, timeout: float, says: str = "") -> None:
        """Expects the job to stop within its lease, and to report the cause."""
        await asyncio.wait([job.stopped], timeout=timeout + 1)
        expect(job.stopped.done(), "the job outlived its lease")
        await (job.exits(121, says=says) if self.entry.exits_when_lost else job.prints(says))

    async def show(self) -> Any:
        shown = await self.run(f"show --json {self.entry.lock}", host="observer")
        return json.loads(shown.output.splitlines()[-1])["lock"]
