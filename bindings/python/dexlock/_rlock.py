"""A lock that its holder may acquire again, like threading.RLock."""

from __future__ import annotations

import functools
from typing import Any, List, Optional

from . import _owners
from ._claim import Scope
from ._cleanup import run_due_cleanups
from ._hold import Hold
from ._lock import Lock


class RLock(Lock):
    """A Lock that its owner may acquire again. The last release frees it.

    The owner may use any RLock object with the same client settings, names, sharing and `once` key. The times and
    callbacks of the outermost acquisition apply. release() raises RuntimeError if the caller does not hold the lock.
    """

    def _full_name(self) -> _owners.FullName:
        identity = [self._keys.get(key) for key in ("name", "also", "any", "shared", "permits", "of", "once")]
        return self._connection.settings, repr(identity)

    def _own_lock(self) -> Optional[Lock]:
        """Returns the plain lock through which the caller holds this one."""
        run_due_cleanups()
        own: List[Lock] = []
        for lock, scopes in _owners.holders_of(self._full_name()).items():
            claim = lock._claim
            if claim is not None and claim.exiting_scope() is not None:
                return lock  # type: ignore[no-any-return]
            if claim is not None and any([owner.is_caller() for owner in scopes.copy().values()]):
                own.append(lock)
        return own[0] if own else None

    def _take(self, scope: Scope, wait: Optional[float]) -> None:
        if self._is_parents():
            self._begin_anew()
        lock = self._own_lock()
        claim = None if lock is None else lock._claim
        if lock is not None and claim is not None:
            lock.check()
            scope.nest_in(claim)
            return
        lock = Lock.__new__(Lock)
        lock.__setstate__({**self.__dict__})
        lock._decorator = self._decorator or self
        lock._take(scope, wait)
        assert scope.claim is not None
        scope.claim.on_release.append(functools.partial(_owners.unregister, lock))
        _owners.register(lock, scope.claim.scopes, [self._full_name()])

    def _scope_to_end(self) -> Scope:
        lock = self._own_lock()
        return Scope() if lock is None else lock._scope_to_end()

    def _begin_release(self, scope: Scope) -> Optional[Hold]:
        if scope.claim is None:
            raise RuntimeError("cannot release a lock that this thread, task or job does not hold: %s; use a Lock to "
                               "release it elsewhere" % self.name)
        return super()._begin_release(scope)

    def _active(self) -> Any:
        lock = self._own_lock()
        if lock is not None:
            return lock
        # Callbacks and the other jobs of a request are not the owner. They see the lock if it has exactly one holder.
        holders = list(self._calls)
        return holders[0] if len(holders) == 1 else self
