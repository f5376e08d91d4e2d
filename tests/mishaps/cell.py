"""One cell of the table: a store, the relays in front of it, and the commands that use it."""

import asyncio
import json
import os
import re
import shlex
import subprocess
import textwrap
import time
from typing import Any

from fixture import PATIENCE, PROGRAMS, Failed, Fixture, eventually, kill_tree
from relay import Relay


def expect(condition: object, otherwise: str) -> None:
    if not condition:
        raise Failed(otherwise)


class Command:
    def __init__(self, line: str, process: asyncio.subprocess.Process, cell: "Cell") -> None:
        self.line = textwrap.shorten(line, 100)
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
            if line.startswith("started "):
                self._started.set_result(int(line.split()[1]))
            elif line == "stopped\n":
                self.stopped.set_result(None)
        cell.note(f"[{self.process.pid}] exit status {await self.process.wait()}")
        if not self.stopped.done():  # The job was killed before it could print anything.
            self.stopped.set_result(None)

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

    async def kill(self) -> None:
        if self.process.returncode is None:
            kill_tree(self.process.pid)
        await asyncio.wait([self._exited], timeout=PATIENCE)


class Cell:
    def __init__(self, store: Fixture) -> None:
        self.store = store
        self.relays: list[Relay] = []
        self.transcript: list[str] = []
        self.peers: list[Cell] = []  # These cells use the same server at the same time.
        self.is_set_up = asyncio.Event()  # The first job has started, or the cell has ended.
        self._needs_no_writes = asyncio.Event()
        self._commands: list[Command] = []

    async def open(self) -> None:
        self._began = time.monotonic()
        (self.store.directory / "conf").mkdir(parents=True)
        await self.store.create()
        self.relays = [Relay(port) for port in self.store.ports]
        for relay in self.relays:
            await relay.listen()
        self.configure()

    async def close(self) -> None:
        self.is_set_up.set()
        self._needs_no_writes.set()
        for command in self._commands:
            await command.kill()
        for relay in self.relays:
            relay.close()
        await self.store.close()

    def note(self, text: str) -> None:
        self.transcript.append(f"{time.monotonic() - self._began:6.1f} s  {text[:500]}")

    def configure(self, server: str = "127.0.0.1") -> None:
        for name, text in self.store.configuration([f"{server}:{relay.port}" for relay in self.relays]).items():
            path = self.store.directory / "conf" / name
            path.touch(0o600)
            path.write_text(text + "\n")

    def delay(self, replies: float = 0, connections: float = 0) -> None:
        self.note(f"Replies now take {replies} s, and connecting takes {connections} s.")
        for relay in self.relays:
            relay.reply_delay, relay.connect_delay = replies, connections

    async def block_writes(self) -> None:
        self._needs_no_writes.set()
        for peer in self.peers:
            await peer._needs_no_writes.wait()
        await self.store.block_writes()
        self.note("Writes are now blocked.")

    async def start(self, line: str, *more: str, host: str = "a") -> Command:
        """Starts dex-lock with these arguments. Each host has its own saved state."""
        home = self.store.directory / host
        home.mkdir(exist_ok=True)
        environment = {"PATH": f"{PROGRAMS}:{os.defpath}", "HOME": str(home), "DEXLOCK_STATE": str(home / "state"),
                       "DEXLOCK_CONF": str(self.store.directory / "conf"), **self.store.environment}
        process = await asyncio.create_subprocess_exec(
            *self.store.command_prefix, PROGRAMS / "dex-lock", *shlex.split(line), *more, env=environment, cwd=home,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, limit=1 << 22)
        command = Command(line, process, self)
        self._commands.append(command)
        self.note(f"[{process.pid}] {host}$ dex-lock {command.line}")
        return command

    async def run(self, line: str, *statuses: int, host: str = "a", within: float = PATIENCE,
                  says: str = "") -> Command:
        command = await self.start(line, host=host)
        await command.exits(*statuses or [0], within=within, says=says)
        return command

    async def job(self, options: str = "", host: str = "a", lock: str = "job") -> Command:
        """Requests a lock for a job that runs until it is stopped, or until finishes() is called."""
        script = 'trap "echo stopped; exit" TERM; echo started $DEXLOCK_TOKEN; read line; exit 0'
        return await self.start(f"run --no-cgroup {options} {lock}", "--", "sh", "-c", script, host=host)

    async def holder(self, options: str = "", host: str = "a") -> Command:
        job = await self.job(options, host)
        await job.starts()
        self.is_set_up.set()
        return job

    async def waiter(self, options: str, host: str, position: int = 1) -> Command:
        async def is_queued() -> bool:
            return len((await self.show())["waiters"]) == position

        job = await self.job(options, host)
        await eventually("the waiter to join the queue", is_queued, 0.5)
        return job

    async def use(self, options: str = "", host: str = "a") -> int:
        """Acquires and releases the lock, and returns the token."""
        job = await self.holder(options, host)
        await job.finishes()
        return await job.starts()

    async def show(self) -> Any:
        return json.loads((await self.run("show --json job", host="observer")).output.splitlines()[-1])["lock"]
