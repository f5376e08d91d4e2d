"""A lock that its holder may acquire again, like threading.RLock."""

from __future__ import annotations

from types import TracebackType
from typing import Any, Dict, Optional, Tuple, Type

from . import _arguments
from ._lock import Lock
from ._owners import Owner, current_owner


class _Entry:
    """The plain lock that an owner has taken, and how often the owner has acquired it."""

    def __init__(self, lock: Lock) -> None:
        self.lock = lock
        self.depth = 1


_entries: Dict[Tuple[Owner, str], _Entry] = {}


class RLock(Lock):
    """A Lock that the thread or task which holds it may acquire again. The last release frees it.

    The holder may use any RLock object with the same names, sharing and `once` key. The times and callbacks of the
    outermost acquisition apply.
    """

    def release(self) -> None:
        """Raises Lost if the lock was lost, and RuntimeError if the caller does not hold it."""
        lock = self._leave()
        if lock is not None:
            lock.release()

    def __exit__(self, kind: Optional[Type[BaseException]], error: Optional[BaseException],
                 trace: Optional[TracebackType]) -> None:
        lock = self._leave()
        if lock is not None:
            lock.__exit__(kind, error, trace)

    def _key(self) -> Tuple[Owner, str]:
        identity = [self._keys.get(key) for key in ("name", "also", "any", "shared", "permits", "of", "once")]
        return current_owner()._replace(pool_job=None), repr(identity)

    def _take(self, wait: Optional[float]) -> None:
        if self._is_parents():
            self._begin_anew()
        entry = _entries.get(self._key())
        if entry is not None:
            _arguments.wait_seconds(wait)
            entry.lock.check()
            entry.depth += 1
            return
        lock = Lock.__new__(Lock)
        lock.__setstate__({**self.__dict__})
        lock._decorator = self._decorator or self
        lock._take(wait)
        _entries[self._key()] = _Entry(lock)
        lock._decorator._calls.append(lock)

    def _leave(self) -> Optional[Lock]:
        """Returns the plain lock if this was the outermost acquisition."""
        entry = _entries.get(self._key())
        if entry is None and self._is_parents():
            return None
        if entry is None:
            raise RuntimeError("cannot release a lock that this thread or task does not hold: " + self.name)
        entry.depth -= 1
        if entry.depth > 0:
            return None
        del _entries[self._key()]
        if entry.lock in entry.lock._decorator._calls:
            entry.lock._decorator._calls.remove(entry.lock)
        return entry.lock

    def _active(self) -> Any:
        entry = _entries.get(self._key())
        if entry is not None:
            return entry.lock
        # Callbacks run on other threads. They see the lock if it has exactly one holder.
        holders = [call for call in self._calls[:] if type(call) is Lock]
        return holders[0] if len(holders) == 1 else self
