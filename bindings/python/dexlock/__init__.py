"""Distributed locks for Python, provided by dex-lock.

    with dexlock.Lock("nightly", wait=600) as lock:
        for row in rows:
            lock.check(need=2)              # raises dexlock.Lost if fewer than 2 s are left
            store(row, token=lock.token)
"""

from ._async_lock import AsyncLock
from ._election import Leader, observe, observe_async
from ._errors import AlreadyDone, Busy, Deadlock, Error, LineFull, Lost, NoMajority, OutcomeUnknown, Superseded
from ._hold import Predecessor, Wanted
from ._last_job import LastJob, last_job, last_job_async
from ._lock import Lock
from ._reservations import (Reservation, list_reservations, list_reservations_async, reserve, reserve_async, unreserve,
                            unreserve_all, unreserve_all_async, unreserve_async)
from ._rlock import RLock
from ._value import StoredValue, read_value, read_value_async

__version__ = "0.7.0"

__all__ = [
    "AlreadyDone", "AsyncLock", "Busy", "Deadlock", "Error", "Leader", "LineFull", "Lock", "Lost", "NoMajority",
    "OutcomeUnknown", "Predecessor", "RLock", "StoredValue", "Superseded", "Wanted", "observe", "observe_async",
    "read_value", "read_value_async", "LastJob", "Reservation", "last_job", "last_job_async", "list_reservations",
    "list_reservations_async", "reserve", "reserve_async", "unreserve", "unreserve_all", "unreserve_all_async",
    "unreserve_async"
]
