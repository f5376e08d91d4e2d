"""Runs each printed recipe through a lost lock, a timeout and SIGTERM, while a rival waits for its lock.

The recipe's work keeps the file `running` locked, and the rival fails if it finds that file in use.
"""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Callable, Dict, NamedTuple, Tuple

from place import DEBIAN_PYTHON, PACKAGE, PATIENCE, recipe
from test_recipes import INVOICES, MANAGE, postgresql

TOP = PACKAGE.parents[1]
IS_LONG = bool(os.environ.get("DEXLOCK_LONG"))
# "loss" kills the agent. "expiry" stops the agent, and the rival then waits out the printed timeouts.
FAULTS = ["loss", "timeout", "sigterm", *["expiry"] * IS_LONG]
CHECK_IDLE = ["flock", "--shared", "--wait"]  # The rival and the test may check at the same moment.

WORK = """
import contextlib, fcntl, os, time

def steps():
    if os.path.exists("running"):
        os.write(1, b"resumed\\n")
        yield
        return
    with open("running", "w") as running:
        fcntl.flock(running, fcntl.LOCK_EX)
        os.write(1, b"working\\n")
        while not os.path.exists("may-end"):
            yield

def work(*arguments, **options):
    with contextlib.closing(steps()) as each:
        for _ in each:
            time.sleep(0.1)

async def work_async(*arguments):
    import asyncio
    with contextlib.closing(steps()) as each:
        for _ in each:
            await asyncio.sleep(0.1)

if __name__ == "__main__":
    work()
"""

# SIGALRM stands for a time limit, as it does in many frameworks.
START = """
import os, signal, dexlock
from work import work, work_async

def on_alarm(*_):
    raise TimeoutError("time is up")

signal.signal(signal.SIGALRM, on_alarm)
"""
CLIENT = 'locks = dexlock.Client(os.environ["DATABASE_URL"])\n'

RUN_TASK = """
async def run_task():
    asyncio.get_running_loop().add_signal_handler(signal.SIGALRM, asyncio.current_task().cancel)
    await main()
asyncio.run(run_task())
"""

SERVE = """
import asyncio, socket, uvicorn

async def with_time_limit(scope, receive, send):
    asyncio.get_running_loop().add_signal_handler(signal.SIGALRM, asyncio.current_task().cancel)
    await app(scope, receive, send)

with socket.create_server(("127.0.0.1", 0)) as listener, socket.create_connection(listener.getsockname()) as client:
    client.sendall(b"POST /withdrawals?amount=1 HTTP/1.1\\r\\nHost: shop\\r\\n\\r\\n")
    uvicorn.Server(uvicorn.Config(with_time_limit, lifespan="off")).run([listener])
"""

CELERY = """
import celery, celery.signals
os.mkdir("queue")
app = celery.Celery("main", broker="filesystem://")
app.conf.broker_transport_options = dict.fromkeys(["data_folder_in", "data_folder_out", "control_folder"], "queue")
%s
signal.signal(signal.SIGALRM, signal.SIG_IGN)
rebuild_index.apply_async(["1"], time_limit=30 if os.environ["FAULT"] == "timeout" else None)
app.worker_main("worker -c 1 -l info --without-gossip --without-mingle".split())
"""

MIGRATION = """
from django.db import migrations
from work import work

class Migration(migrations.Migration):
    operations = [migrations.RunPython(work)]
"""

DJANGO_SETTINGS = """
SECRET_KEY = "test"
INSTALLED_APPS = ["shop"]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "shop.sqlite"}}
"""


class Recipe(NamedTuple):
    lock: str
    program: str
    files: Dict[str, str] = {}
    prints: Dict[str, str] = {}  # This overrides the usual output after a fault.
    finishes_after: Tuple[str, ...] = ()  # The work continues after these faults, and keeps its lock.
    expires_after: Tuple[str, ...] = ()  # These faults kill a holder that has a stop timeout.
    rival_options: Tuple[str, ...] = ()
    needs_postgresql: bool = False


def first_block(page: pathlib.Path) -> str:
    """Returns the page's first Python block, with the test's store in place of the printed URL."""
    block = re.findall(r"```python\n(.*?)```", page.read_text(), re.DOTALL)[0]
    return re.sub(r'"postgresql://.*?"', 'os.environ["DATABASE_URL"]', block)


def recipes() -> Dict[str, Recipe]:
    campaigns = {"loss": "resumed"}
    canceled = {"timeout": "CancelledError"}
    table = {
        "README.md": Recipe("migrate", "migrate = work\n" + first_block(TOP / "README.md")),
        "Elect a leader": Recipe("scheduler", "schedule_next_task = work\n" + recipe("Elect a leader"),
                                 prints=campaigns),
        "Alembic": Recipe("migrate", recipe("Alembic"), {"alembic.ini": "[alembic]\nscript_location = changes\n",
                                                         "changes/env.py": "import work; work.work()"}),
        "FastAPI": Recipe("user/7", "withdraw, user_lock_name, current_user_id = work, 'user/{}'.format, lambda: 7\n"
                          + recipe("FastAPI") + SERVE, prints={**canceled, "sigterm": "Shutting down"},
                          finishes_after=("timeout", "sigterm")),
        "Once per tick": Recipe("sync", CLIENT + recipe("Once per tick") + "once_per_tick(locks, 'sync', 300, work)"),
    }
    return table if not IS_LONG else {
        **table,
        "Introduction": Recipe("nightly", "rows, store = [1], work\n" + first_block(PACKAGE / "README.md"),
                               expires_after=("sigterm",)),
        "worker.py": Recipe("worker", "print = work\n" + (TOP / "examples/worker.py").read_text(), prints=campaigns),
        "Semaphore": Recipe("downloads", CLIENT + "import asyncio\ndownload, main = work_async, lambda: "
                            "download_all([1])\n" + recipe("Use a semaphore in several tasks") + RUN_TASK,
                            prints=canceled, rival_options=("--permits", "5", "--of", "5")),
        "Nested locks": Recipe("orders", CLIENT + recipe("Nested locks") + "add_order(iter(work, None))"),
        "asyncio": Recipe("import", CLIENT + "import asyncio\nimport_all = work_async\nasync def main():\n "
                          + recipe("asyncio").replace("\n", "\n ") + RUN_TASK, prints=canceled),
        "Run a command": Recipe("backup", CLIENT + recipe("Run a command"), expires_after=("sigterm",)),
        "Monitor a job": Recipe("backup", CLIENT + "back_up = work\n" + recipe("Monitor a job")),
        "Fencing": Recipe("invoices", INVOICES + "due_invoices = lambda: iter(work, None)\n"
                          + recipe("Fence writes to PostgreSQL"), needs_postgresql=True),
        "Celery": Recipe("index-1", CELERY % recipe("Celery"), finishes_after=("sigterm",), expires_after=("timeout",),
                         prints={"loss": "Retry in", "timeout": "Hard time limit", "sigterm": "Warm shutdown"}),
        "Django": Recipe("migrate", "import sys; sys.argv = ['manage.py', 'migrate_locked']" + MANAGE, {
            "manage.py": MANAGE, "settings.py": recipe("Django") + DJANGO_SETTINGS, "shop/__init__.py": "",
            "shop/management/commands/migrate_locked.py": recipe("Django", 1), "shop/migrations/__init__.py": "",
            "shop/migrations/0001_initial.py": MIGRATION}),
    }


class Trial(contextlib.ExitStack):
    """One recipe and one fault, with a directory and a store of their own."""

    def __init__(self, row: Recipe, fault: str) -> None:
        super().__init__()
        self.row, self.fault = row, fault
        self.place = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="dexlock.")))
        self.log = self.place / "log"
        self.environment: Dict[str, Any] = {
            "PATH": ":".join([os.environ["DEXLOCK_BIN"], str(self.place), os.environ["PATH"]]), "HOME": self.place,
            "PYTHONPATH": "%s:%s" % (PACKAGE, self.place), "PYTHONDONTWRITEBYTECODE": "1", "FAULT": fault,
            "DEXLOCK_STATE": self.place / "state",
            **{name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}}

    def run(self) -> None:
        row, fault = self.row, self.fault
        self.prepare()
        program = self.start(DEBIAN_PYTHON, "main.py")
        self.until("the work has started", lambda: "working" in self.log.read_text())
        agent = int(re.findall(r" pid (\d+) ", self.first_hold()["who"])[0])
        rival = self.start("dex-lock", "run", *row.rival_options, row.lock, "--", *CHECK_IDLE, "0", "running", "true")
        os.kill(*{"loss": (agent, signal.SIGKILL), "expiry": (agent, signal.SIGSTOP),
                  "timeout": (program.pid, signal.SIGALRM), "sigterm": (program.pid, signal.SIGTERM)}[fault])
        text = {"loss": "Lost", "timeout": "time is up", "sigterm": "", **row.prints}[fault.replace("expiry", "loss")]
        if fault in row.finishes_after:
            self.until("it prints " + text, lambda: text in self.log.read_text())
            self.require("the lock is still held", self.first_hold()["how"] == "holding")
            (self.place / "may-end").touch()
        if fault == "expiry":
            try:
                self.until("the rival has taken over", lambda: rival.poll() is not None)
            finally:
                os.kill(agent, signal.SIGCONT)
        self.require("the work has ended", self.start(*CHECK_IDLE, str(PATIENCE), "running", "true").wait() == 0)
        if fault == "loss" or fault in row.expires_after:  # This only saves the wait for the expiry.
            self.start("dex-lock", "break", row.lock, "--token", "1").wait()
        self.require("the rival has worked alone", rival.wait(PATIENCE) == 0)
        if fault in ("timeout", "sigterm") and fault not in row.expires_after:
            self.require("the lock was released", self.first_hold()["how"] == "released")
        self.until("it prints " + text, lambda: text in self.log.read_text())
        if fault == "sigterm":
            program.wait(PATIENCE)
        if "once=" in row.program:
            self.require("the job is not done", ":00Z" not in self.output_of("dex-lock", "once", row.lock))

    def prepare(self) -> None:
        url = "dir:%s/locks" % self.place
        if self.row.needs_postgresql:
            self.place.chmod(0o755)
            self.callback(postgresql, "stop", str(self.place / "server"))
            url = postgresql("start", str(self.place / "server"), "0")
        self.environment.update(DATABASE_URL=url, DEXLOCK_SERVERS=url)
        command = "#!%s\n%s" % (sys.executable, WORK)
        for name, text in {"main.py": START + self.row.program, "work.py": WORK, "make-backup": command,
                           "rebuild-index": command, **self.row.files}.items():
            (self.place / name).parent.mkdir(parents=True, exist_ok=True)
            (self.place / name).write_text(text)
            (self.place / name).chmod(0o755)

    def start(self, *words: str) -> subprocess.Popen[bytes]:
        with self.log.open("a") as log:
            process = subprocess.Popen(words, cwd=self.place, env=self.environment, stdin=subprocess.DEVNULL,
                                       stdout=log, stderr=log, start_new_session=True)
        self.callback(self.end, process)
        return process

    @staticmethod
    def end(process: subprocess.Popen[bytes]) -> None:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()

    def output_of(self, *words: str) -> str:
        return subprocess.run(words, env=self.environment, stdout=subprocess.PIPE, text=True, check=True).stdout

    def first_hold(self) -> Any:
        return json.loads(self.output_of("dex-lock", "history", self.row.lock, "--json"))["holds"][-1]

    def until(self, what: str, is_true: Callable[[], bool]) -> None:
        end = time.monotonic() + PATIENCE
        while not is_true():
            self.require(what, time.monotonic() < end)
            time.sleep(0.1)

    def require(self, what: str, is_true: bool) -> None:
        if not is_true:
            raise AssertionError("expected that %s; the output was:\n%s" % (what, self.log.read_text()[-3000:]))


def try_recipe(row: Recipe, fault: str) -> None:
    with Trial(row, fault) as trial:
        trial.run()


class RecipeFaultTest(unittest.TestCase):

    def test_the_work_of_each_recipe_ends_before_the_next_holder_starts(self) -> None:
        with ThreadPoolExecutor(12 if IS_LONG else 5) as pool:
            trials = {(title, fault): pool.submit(try_recipe, row, fault)
                      for fault in reversed(FAULTS) for title, row in recipes().items()}
            for (title, fault), trial in trials.items():
                with self.subTest(title, fault=fault):
                    trial.result()
