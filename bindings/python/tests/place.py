"""A place of its own for each test: three real lock servers, and no trace of this user's locks."""

from __future__ import annotations

import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from typing import Any, Callable, Dict, List

import dexlock
from dexlock import _connection

PATIENCE = 120.0  # seconds; what takes milliseconds has failed by then on any machine
DEBIAN_PYTHON = "/usr/bin/python3"  # Only this interpreter finds the frameworks that Debian installs.
PACKAGE = pathlib.Path(__file__).resolve().parent.parent
SERVER = PACKAGE.parents[1] / "tests/servers/native"


def agent() -> Any:
    """Returns the agent of the locks that name no client."""
    return dexlock.Lock._connection.agent()


def eventually(true: Callable[[], Any]) -> None:
    end = time.monotonic() + PATIENCE
    while not true():
        if time.monotonic() > end:
            raise AssertionError("gave up waiting")
        time.sleep(0.02)


def recipe(heading: str, index: int = 0) -> str:
    """Returns a code block below this heading of the README."""
    section = (PACKAGE / "README.md").read_text().split("\n### %s\n" % heading)[1].split("\n##")[0]
    return re.findall(r"```python\n(.*?)```", section, re.DOTALL)[index]


class PlaceTest(unittest.TestCase):

    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory(prefix="dexlock.")
        self.addCleanup(directory.cleanup)
        self.place = pathlib.Path(directory.name)
        self.servers: List[subprocess.Popen[bytes]] = []
        self.addCleanup(self.set_environment, dict(os.environ))
        for name in [name for name in os.environ if name.startswith(("DEXLOCK_", "XDG_"))]:
            if name != "DEXLOCK_BIN":
                del os.environ[name]
        os.environ.update(HOME=directory.name, DEXLOCK_STATE=directory.name + "/state",
                          DEXLOCK_CONF=directory.name, PYTHONPATH=str(PACKAGE), PYTHONDONTWRITEBYTECODE="1",
                          PATH=os.environ["DEXLOCK_BIN"] + ":" + os.environ["PATH"])
        sockets = ["%s/%s.sock" % (directory.name, name) for name in "abc"]
        (self.place / "lock_servers").write_text(" ".join("unix:" + socket for socket in sockets))
        for socket in sockets:
            self.start_server([str(SERVER), "run", socket + ".store", "--listen", "unix:" + socket])
        for socket in sockets:
            eventually(pathlib.Path(socket).exists)
        self.addCleanup(self.end_agent)  # it has the environment of this test

    def start_server(self, words: List[str]) -> None:
        self.start(words, stderr=subprocess.DEVNULL, of=self.servers)

    def start(self, words: List[str], of: List[subprocess.Popen[bytes]], **options: Any) -> subprocess.Popen[bytes]:
        process = subprocess.Popen(words, start_new_session=True, **options)
        of.append(process)

        def end() -> None:
            process.kill()
            process.wait()
            if process.stdout is not None:
                process.stdout.close()

        self.addCleanup(end)
        return process

    @staticmethod
    def set_environment(environment: Dict[str, str]) -> None:
        os.environ.clear()
        os.environ.update(environment)

    @staticmethod
    def end_agent() -> None:
        running = _connection._current.get(dexlock.Lock._connection.settings)
        if running is not None:
            running._input.close()
            running._thread.join()

    def signal_agent(self, number: signal.Signals) -> None:
        os.kill(agent()._process.pid, number)

    def break_lock(self, name: str, token: int) -> None:
        subprocess.run(["dex-lock", "break", name, "--token", str(token)], check=True, capture_output=True)

    def signal_servers(self, number: signal.Signals) -> None:
        for server in self.servers:
            server.send_signal(number)

    def python(self, program: str) -> subprocess.Popen[bytes]:
        """Runs beside the test. What it prints is read with said()."""
        return self.start([sys.executable, "-c", program], of=[], stdout=subprocess.PIPE)

    def said(self, process: subprocess.Popen[bytes]) -> str:
        assert process.stdout is not None
        return process.stdout.readline().decode().strip()

    @staticmethod
    def has_exited(pid):
        try:
            with open("/proc/%s/stat" % pid) as stat:
                return ") Z " in stat.read()
        except OSError:
            return True

    def is_free(self, name: str) -> bool:
        return subprocess.run(["dex-lock", "run", "--try", name, "true"], stderr=subprocess.DEVNULL).returncode == 0
