"""A lock that its holder may acquire again, like threading.RLock."""

from __future__ import annotations

from typing import Any, Dict, Optional, Tuple

from . import _arguments
from ._claim import Scope
from ._cleanup import run_due_cleanups
from ._hold import Hold
from ._lock import Lock
from ._owners import FullName, Owner, current_owner

# These are the plain locks that owners have taken. Only its owner removes an entry, which can outlast the hold.
_entries: Dict[Tuple[Owner, FullName], Lock] = {}


class RLock(Lock):
    """A Lock that the thread or task which holds it may acquire again. The last release frees it.

    The holder may use any RLock object with the same client settings, names, sharing and `once` key. The times and
    callbacks of the outermost acquisition apply. release() raises RuntimeError if the caller does not hold the lock.
    """

    def _key(self) -> Tuple[Owner, FullName]:
        identity = [self._keys.get(key) for key in ("name", "also", "any", "shared", "permits", "of", "once")]
        return current_owner()._replace(pool_job=None), (self._connection.settings, repr(identity))

    def _take(self, scope: Scope, wait: Optional[float]) -> None:
        if self._is_parents():
            self._begin_anew()
        key = self._key()
        lock = _entries.get(key)
        claim = None if lock is None else lock._claim
        if lock is not None and claim is not None:
            _arguments.wait_seconds(wait)
            lock.check()
            scope.nest_in(claim)
            return
        lock = Lock.__new__(Lock)
        lock.__setstate__({**self.__dict__})
        lock._decorator = self._decorator or self
        lock._take(scope, wait)
        _entries[key] = lock

    def _scope_to_end(self) -> Scope:
        lock = _entries.get(self._key())
        return Scope() if lock is None else lock._scope_to_end()

    def _begin_release(self, scope: Scope) -> Optional[Hold]:
        if scope.claim is None:
            raise RuntimeError("cannot release a lock that this thread or task does not hold: " + self.name)
        hold = super()._begin_release(scope)
        if hold is not None:
            del _entries[self._key()]
        return hold

    def _active(self) -> Any:
        run_due_cleanups()
        lock = _entries.get(self._key())
        if lock is not None and lock._claim is not None:
            return lock
        # Callbacks run on other threads. They see the lock if it has exactly one holder.
        holders = list(self._calls)
        return holders[0] if len(holders) == 1 else self
