"""Processes rows on one host at a time, and checks before each row that the lock is still held.

Install the dexlock package, then run:

    DATABASE_URL=postgresql://app@db/app python3 worker.py
"""

import os

import dexlock


def store(row: str, token: int) -> None:
    """Stands in for a write that takes up to a second. Real storage should reject outdated tokens."""
    print(row, "with token", token)


locks = dexlock.Client(os.environ["DATABASE_URL"])

with locks.lock("worker", wait=600, timeout=30, stop_timeout=5) as lock:
    for number in range(1, 4):
        lock.check(need=2)
        store("row %d" % number, lock.token)
