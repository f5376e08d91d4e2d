"""The row `names` of bench/stores: what a new lock name and a report cost as a PostgreSQL table grows."""

import hashlib
import os
import pathlib
import subprocess
import sys
import time
from typing import Callable

from services import NotMeasured

NEW_NAMES = 1000
SIZES = [1_000, 100_000, 1_000_000]
PACKAGE = pathlib.Path(__file__).resolve().parent.parent / "bindings/python"

TAKE_LOCKS = """
import sys, time, dexlock
with dexlock.Lock("user:0"):
    pass
began = time.perf_counter()
for name in sys.stdin.read().split():
    with dexlock.Lock(name, wait=60):
        pass
print(time.perf_counter() - began)
"""
REGISTER = """
INSERT INTO dex_lock
SELECT 'entry/' || encode(substr(key, 6)::bytea, 'hex'), 1,
       'dex-lock-registry-1 1 1 0 1 ' || substr(encode(sha256(substr(key, 6)::bytea), 'hex'), 2, 16) || ':1001:30000'
FROM dex_lock WHERE key LIKE 'lock/%' ON CONFLICT DO NOTHING
"""


class GrowingTable:
    """A table that SQL fills with copies of one real lock, because a million acquisitions would take too long."""

    def __init__(self, program: str, environment: dict[str, str], sql: Callable[[str], str], is_random: bool) -> None:
        self.program, self.sql, self.is_random = program, sql, is_random
        path = os.path.dirname(program) + os.pathsep + environment["PATH"]
        self.environment = environment | {"PATH": path, "PYTHONPATH": str(PACKAGE)}
        self.size = 1

    def run(self, *words: str, text: str = "") -> str:
        done = subprocess.run(words, env=self.environment, input=text, capture_output=True, text=True)
        if done.returncode != 0:
            raise NotMeasured(done.stderr.strip()[-300:])
        return done.stdout

    def create(self) -> None:
        self.run(self.program, "run", "--schedule", "7 3 * * *", "backup", "--", "true")
        self.run(sys.executable, "-Bc", TAKE_LOCKS)

    def grow(self, size: int) -> None:
        name = "md5(n::text)" if self.is_random else "n"
        self.sql(f"INSERT INTO dex_lock SELECT 'lock/user:' || {name}, n, value FROM "
                 f"generate_series({self.size}, {size - 1}) AS n, dex_lock WHERE key = 'lock/user:0'")
        self.size = size
        for statement in (REGISTER, "VACUUM ANALYZE dex_lock"):
            self.sql(statement)

    def add_names(self) -> tuple[float, float]:
        """Returns the kB of WAL and the milliseconds for each new name."""
        numbers = map(str, range(self.size, self.size + NEW_NAMES))
        names = ["user:" + (hashlib.md5(one.encode()).hexdigest() if self.is_random else one) for one in numbers]
        self.size += NEW_NAMES
        self.sql("CHECKPOINT")
        start = self.sql("SELECT pg_current_wal_insert_lsn()")
        seconds = float(self.run(sys.executable, "-Bc", TAKE_LOCKS, text=" ".join(names)))
        wal = float(self.sql(f"SELECT pg_current_wal_insert_lsn() - '{start}'"))
        return wal / NEW_NAMES / 1000, 1000 * seconds / NEW_NAMES

    def report(self) -> tuple[float, float]:
        """Returns the seconds and the peak memory in MB of check --all."""
        began = time.perf_counter()
        child = subprocess.Popen([self.program, "check", "--all"], env=self.environment, stdout=subprocess.PIPE,
                                 text=True)
        _, status, usage = os.wait4(child.pid, 0)
        if status != 0:
            raise NotMeasured("check --all failed: " + child.communicate()[0].strip())
        return time.perf_counter() - began, usage.ru_maxrss / 1000


def measure_names(table: GrowingTable) -> None:
    print("\nPostgreSQL: a new lock name, and check --all")
    print("  %12s%15s%15s%15s%15s" % ("names", "WAL kB", "ms", "report s", "report MB"))
    table.create()
    for size in SIZES:
        table.grow(size)
        report = table.report()
        print("  %12d%15.1f%15.1f%15.2f%15.0f" % (size, *table.add_names(), *report), flush=True)
