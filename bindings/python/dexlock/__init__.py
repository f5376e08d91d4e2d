"""Distributed locks for Python, provided by dex-lock.

    locks = dexlock.Client("postgresql://app@db.example.com/app")
    with locks.lock("nightly", wait=600) as lock:
        for row in rows:
            lock.check(need=2)              # raises dexlock.Lost if fewer than 2 s are left
            store(row, token=lock.token)
"""

from ._async_lock import AsyncLock
from ._client import Calls as _Calls, Client
from ._election import Leader
from ._errors import AlreadyDone, Busy, Deadlock, Error, LineFull, Lost, NoMajority, OutcomeUnknown, Superseded
from ._hold import Predecessor, Wanted
from ._inspect import HolderInfo, LockInfo, WaiterInfo
from ._last_job import LastJob
from ._lock import Lock
from ._reservations import Reservation
from ._rlock import RLock
from ._value import StoredValue

__version__ = "0.9.0"

__all__ = [
    "AlreadyDone", "AsyncLock", "Busy", "Deadlock", "Error", "Leader", "LineFull", "Lock", "Lost", "NoMajority",
    "OutcomeUnknown", "Predecessor", "RLock", "StoredValue", "Superseded", "Wanted", "observe", "observe_async",
    "read_value", "read_value_async", "LastJob", "Reservation", "last_job", "last_job_async", "list_reservations",
    "list_reservations_async", "reserve", "reserve_async", "unreserve", "unreserve_all", "unreserve_all_async",
    "unreserve_async", "Client", "HolderInfo", "LockInfo", "WaiterInfo", "inspect_async"
]

# These functions, and locks without a client, use the servers that the environment selects.
_default = _Calls()
inspect = _default.inspect  # It is not in __all__, because `import *` would replace the standard module.
inspect_async = _default.inspect_async
last_job = _default.last_job
last_job_async = _default.last_job_async
list_reservations = _default.list_reservations
list_reservations_async = _default.list_reservations_async
observe = _default.observe
observe_async = _default.observe_async
read_value = _default.read_value
read_value_async = _default.read_value_async
reserve = _default.reserve
reserve_async = _default.reserve_async
unreserve = _default.unreserve
unreserve_async = _default.unreserve_async
unreserve_all = _default.unreserve_all
unreserve_all_async = _default.unreserve_all_async
