"""Processes rows on one host at a time. It continues after a lost lock or an outage, and stops at SIGTERM.

Install the dexlock package, then run:

    DATABASE_URL=postgresql://app@db/app python3 worker.py
"""

import logging
import os
import signal
import sys
import time

import dexlock


def store(row: str, token: int) -> None:
    """Stands in for a write that takes up to a second. Real storage should reject outdated tokens."""
    print(row, "with token", token)


locks = dexlock.Client(os.environ["DATABASE_URL"])
signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))  # Leaving the block releases the lock.
rows = ["row 1", "row 2", "row 3"]

while rows:
    try:
        with locks.lock("worker", stop_timeout=5) as lock:
            while rows:
                lock.check(need=2)
                store(rows[0], lock.token)
                del rows[0]
    except (dexlock.Lost, dexlock.NoMajority) as error:
        logging.warning("waiting for the lock again: %s", error)
        time.sleep(1)
