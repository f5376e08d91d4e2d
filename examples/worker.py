"""Processes rows on one host at a time, and checks before each row that the lock is still held.

Install the dexlock package from bindings/python, then run: python3 worker.py
"""

import dexlock


def store(row: str, token: int) -> None:
    """Stands in for a write that takes up to a second. Real storage should reject outdated tokens."""
    print(row, "with token", token)


with dexlock.Lock("worker", wait=600, timeout=30, stop_timeout=5) as lock:
    for number in range(1, 4):
        lock.check(need=2)
        store("row %d" % number, lock.token)
