"""Locks that hold on many hosts at once: dex-lock from Python.

    with dexlock.Lock("nightly", wait=600) as lock:
        for row in rows:
            lock.check(need=2)              # raises dexlock.Lost if fewer than 2 s are left
            store(row, token=lock.token)
"""

from ._async_lock import AsyncLock
from ._election import Leader, observe
from ._errors import AlreadyDone, Busy, Error, LineFull, Lost, NoMajority, OutcomeUnknown, Superseded
from ._hold import Predecessor, Wanted
from ._lock import Lock
from ._value import StoredValue, read_value

__version__ = "0.3.0"

__all__ = [
    "AlreadyDone", "AsyncLock", "Busy", "Error", "Leader", "LineFull", "Lock", "Lost", "NoMajority", "OutcomeUnknown",
    "Predecessor", "StoredValue", "Superseded", "Wanted", "observe", "read_value"
]
