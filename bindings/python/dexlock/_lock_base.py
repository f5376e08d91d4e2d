"""What a lock for threads and one for asyncio have in common."""

from __future__ import annotations

import copy
import os
import sys
from typing import Any, Callable, Dict, Optional, Sequence, TypeVar

from ._errors import Lost
from ._hold import Hold, Predecessor, Wanted

OneLock = TypeVar("OneLock", bound="LockBase")


class LockBase:
    """The lock `name`; see __init__ for what it takes."""

    def __init__(self, name: str, *, wait: Optional[float] = None, timeout: float = 30, stop_timeout: float = 0,
                 shared: bool = False, permits: int = 1, of: Optional[int] = None, also: Sequence[str] = (),
                 any_of: Sequence[str] = (), fifo: bool = False, fences: bool = False,
                 on_lost: Optional[Callable[[str], None]] = None,
                 on_wait: Optional[Callable[[str], None]] = None,
                 once: Optional[str] = None, waiting_max: Optional[int] = None, replace: bool = False,
                 replaceable: bool = False, on_wanted: Optional[Callable[[Wanted], None]] = None,
                 order: Optional[int] = None) -> None:
        """Times are in seconds.

        wait           for the lock; 0: do not wait for a live holder; None: for ever
        timeout        without a majority of the lock servers for so long it is lost
        stop_timeout   then others wait that much longer, while the work stops
        shared         together with all others who ask so
        permits, of    so many (1) of so many permits
        also           names of more locks: all or none
        any_of         or one of `name` and these, whichever is free first: see `tokens`
        fifo           strictly first come, first served
        fences         deal with `previous` first, then call fenced()
        on_lost        is called with the reason when the lock is lost, not when it is released
        on_wait        is called with the reason for waiting; it must return at once
        once           the key of a job that is done once, whoever comes for it: AlreadyDone if it is. A `with` block
                       that ends without an exception has done it; so has a decorated function, which is not called
                       again but gives None
        waiting_max    LineFull, a kind of Busy, if so many wait already
        replace        whoever holds the lock is asked to stop for this newer work; implies `replaceable`
        replaceable    while it waits, Superseded when somebody newer comes; while it is held, see `wanted`
        on_wanted      is called with a Wanted each time that somebody asks for the lock while it is held
        order          with `replace`, a number such as a build number; a lower one than the latest is Superseded
        """
        self.name = name
        self.wait = wait
        self._keys: Dict[str, Any] = {
            "name": name,
            "timeout_ms": round(timeout * 1000),
            "stop_timeout_ms": round(stop_timeout * 1000),
            "shared": shared,
            "also": list(also),
            "any": list(any_of),
            "fifo": fifo,
            "fences": fences,
            "once": once,
            "waiting_max": waiting_max,
            "replace": replace,
            "replaceable": replaceable,
            "order": order,
            "listen": on_wanted is not None,
        }
        if of is not None:
            self._keys.update(permits=permits, of=of)
        self._on_lost = on_lost
        self._on_wait = on_wait
        self._on_wanted = on_wanted
        self._hold: Optional[Hold] = None
        self._begin_anew()

    def locked(self) -> bool:
        """Held by this object, and not lost."""
        return self.remaining() > 0

    def remaining(self) -> float:
        """For so many seconds it is surely held, whatever happens. Costs no question to anybody."""
        hold = self._hold
        return hold.remaining() if hold is not None else 0.0

    @property
    def token(self) -> int:
        """Rises from holder to holder: pass it on to what you write to, which can refuse older ones."""
        return self._held().token

    @property
    def tokens(self) -> Dict[str, int]:
        """That of each lock which is held, by its name."""
        return dict(self._held().tokens)

    @property
    def previous(self) -> Optional[Predecessor]:
        """With `fences`: the latest holder that did not give the lock up, if nobody has dealt with it."""
        return self._held().previous

    @property
    def wanted(self) -> Optional[Wanted]:
        """With `replace`, `replaceable` or `on_wanted`: who asked for the lock last, since it is held."""
        return self._held().wanted

    def mark_done(self) -> None:
        """The job of `once` is done, and release() tells the others. Who uses `with` or a decorator needs no call."""
        self._held().note_done()

    def __repr__(self) -> str:
        return "<dexlock.%s %r, %s>" % (type(self).__name__, self.name, "held" if self.locked() else "not held")

    def _begin_anew(self) -> None:
        """It is held by nobody who uses this object."""
        self._hold = None

    def _another(self: OneLock) -> OneLock:
        other = copy.copy(self)
        other._begin_anew()
        return other

    def _held(self) -> Hold:
        if self._hold is None:
            raise Lost("the lock is not held: " + self.name)
        return self._hold

    def _request(self, wait: Optional[float]) -> Dict[str, Any]:
        script = os.path.basename(sys.argv[0] if sys.argv else "")
        return {
            **self._keys,
            "wait_ms": None if wait is None else max(0, round(wait * 1000)),
            "command": "%s (pid %d)" % ("python" if script in ("", "-c", "-m") else script, os.getpid()),
        }
