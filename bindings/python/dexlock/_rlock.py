"""A lock that its holder may acquire again, like threading.RLock."""

from __future__ import annotations

import time
from typing import Any, Dict, Optional, Tuple

from . import _arguments
from ._anyio import JobSeries, current_series, is_used_by_abandoned_job, request_spare_thread
from ._claim import Scope
from ._cleanup import run_due_cleanups
from ._hold import Hold
from ._lock import Lock
from ._owners import FullName, Owner, current_owner

# These are the plain locks that owners have taken. Only its owner removes an entry, which can outlast the hold.
_entries: Dict[Tuple[Owner, FullName], Lock] = {}
# AnyIO does not report the end of an abandoned job, so a caller that waits for one checks this often.
JOB_CHECK_PERIOD = 0.02  # seconds


class RLock(Lock):
    """A Lock that the thread or task which holds it may acquire again. The last release frees it.

    The holder may use any RLock object with the same client settings, names, sharing and `once` key. The times and
    callbacks of the outermost acquisition apply. release() raises RuntimeError if the caller does not hold the lock.
    """

    def _key(self) -> Tuple[Owner, FullName]:
        identity = [self._keys.get(key) for key in ("name", "also", "any", "shared", "permits", "of", "once")]
        owner, name = current_owner()._replace(pool_job=None), (self._connection.settings, repr(identity))
        if isinstance(owner.thread, JobSeries):  # The task may have acquired the lock before it abandoned a job.
            for series in owner.thread, *owner.thread.earlier():
                key = owner._replace(thread=series), name
                lock = _entries.get(key)
                if lock is not None and lock._claim is not None:
                    return key
        return owner, name

    def _key_when_usable(self, wait: Optional[float], began: float) -> Tuple[Owner, FullName]:
        """Waits while a job that the caller's task has abandoned may be working under the lock."""
        key, spare_thread = self._key(), None
        try:
            while is_used_by_abandoned_job(key[0].thread):
                spare_thread = spare_thread or request_spare_thread(current_series())
                time.sleep(min(self._turn_pause(wait, began, "thread"), JOB_CHECK_PERIOD))
                key = self._key()
            return key
        finally:
            if spare_thread is not None:
                spare_thread.cancel()

    def _take(self, scope: Scope, wait: Optional[float]) -> None:
        if self._is_parents():
            self._begin_anew()
        wait, began = _arguments.wait_seconds(wait), time.monotonic()
        key = self._key_when_usable(wait, began)
        lock = _entries.get(key)
        claim = None if lock is None else lock._claim
        if lock is not None and claim is not None:
            lock.check()
            scope.nest_in(claim)
            return
        lock = Lock.__new__(Lock)
        lock.__setstate__({**self.__dict__})
        lock._decorator = self._decorator or self
        lock._take(scope, self._rest_of(wait, began))
        _entries[key] = lock

    def _scope_to_end(self) -> Scope:
        lock = _entries.get(self._key_when_usable(None, 0))
        return Scope() if lock is None else lock._scope_to_end()

    def _begin_release(self, scope: Scope) -> Optional[Hold]:
        if scope.claim is None:
            raise RuntimeError("cannot release a lock that this thread or task does not hold: " + self.name)
        key = self._key()
        hold = super()._begin_release(scope)
        if hold is not None:
            del _entries[key]
        return hold

    def _active(self) -> Any:
        run_due_cleanups()
        lock = _entries.get(self._key())
        if lock is not None and lock._claim is not None:
            return lock
        # Callbacks run on other threads. They see the lock if it has exactly one holder.
        holders = list(self._calls)
        return holders[0] if len(holders) == 1 else self
