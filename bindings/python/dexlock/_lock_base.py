"""What a lock for threads and one for asyncio have in common."""

from __future__ import annotations

import contextlib
import contextvars
import os
import sys
import time
from typing import Any, Callable, ContextManager, Dict, Iterator, List, Optional, Tuple, TypeVar

from . import _arguments
from ._acquire_request import AcquireRequest
from ._arguments import Names
from ._errors import Busy, Deadlock, Lost
from ._hold import Hold, Predecessor, Wanted
from ._owners import Owner, is_any_held, is_held_by_waiter
from ._turns import Turn, Turns

OneLock = TypeVar("OneLock", bound="LockBase")

# A caller that holds the lock itself waits this many seconds for an answer such as LineFull or AlreadyDone.
SELF_WAIT = 2.0

# The calls of decorated functions that are under way in this thread or task. Each has its own copy of the lock.
_calls_here: contextvars.ContextVar[Tuple[LockBase, ...]] = contextvars.ContextVar("dexlock calls", default=())


class LockBase:
    """The lock called `name`. See __init__ for the options."""

    _AWAITS_CALLBACKS = False
    _RUNTIME_STATE: Tuple[str, ...] = ("_hold", "_turns", "_turn", "_calls", "_process", "_decorator", "_lost",
                                       "_last_request")

    def __init__(self, name: str, *, wait: Optional[float] = None, timeout: float = 30, stop_timeout: float = 0,
                 shared: bool = False, permits: int = 1, of: Optional[int] = None, also: Names = (),
                 any_of: Names = (), fifo: bool = False, fences: bool = False,
                 on_lost: Optional[Callable[[str], object]] = None,
                 on_wait: Optional[Callable[[str], object]] = None,
                 once: Optional[str] = None, waiting_max: Optional[int] = None, replace: bool = False,
                 replaceable: bool = False, on_wanted: Optional[Callable[[Wanted], object]] = None,
                 order: Optional[int] = None, latest: bool = False, reservation_key: Optional[str] = None,
                 record_outcome: bool = False) -> None:
        """Times are in seconds.

        wait           How long to wait for the lock. 0 does not wait for a live holder. None waits indefinitely.
        timeout        The lock is lost after this long without a majority of the lock servers.
        stop_timeout   Other clients wait this much longer, so that the work has time to stop.
        shared         Holds the lock together with other shared holders.
        permits, of    Takes `permits` of the `of` permits of a semaphore.
        also           Names more locks to acquire, all or none.
        any_of         Names alternatives to `name`. The first free lock is taken, and `tokens` shows which.
        fifo           Serves waiters strictly in order of arrival.
        fences         Makes `previous` report a holder that did not release the lock. Call fenced() once it is stopped.
        on_lost        Is called with the reason when the lock is lost.
        on_wait        Is called with the reason for waiting. It must return immediately.
        once           The key of a job that must run only once. A `with` block raises AlreadyDone if the job is done,
                       and a decorated function returns None without being called.
        waiting_max    Raises LineFull, a subclass of Busy, if this many clients are already waiting.
        replace        Asks the holder to stop for this newer work. It implies `replaceable`.
        replaceable    Raises Superseded if newer work arrives during the wait. A holder should check `wanted`.
        on_wanted      Is called with a Wanted whenever another client asks for the lock while it is held.
        order          With `replace` or `latest`, a number such as a build number. A lower one is Superseded.
        latest         Lets the holder finish. Only the newest waiter gets the lock, and the others are Superseded.
        reservation_key  The key of the reservation to work under. The default is $DEXLOCK_AS. See reserve().
        record_outcome   Makes the release store whether the work succeeded, for `dex-lock check` and last_job().
        """
        self.name = name
        self.wait = wait
        self._keys: Dict[str, Any] = {
            "name": name,
            "timeout_ms": _arguments.milliseconds("timeout", timeout),
            "stop_timeout_ms": _arguments.milliseconds("stop_timeout", stop_timeout),
            "shared": shared,
            "also": _arguments.names("also", also),
            "any": _arguments.names("any_of", any_of),
            "fifo": fifo,
            "fences": fences,
            "once": once,
            "waiting_max": waiting_max,
            "replace": replace,
            "replaceable": replaceable,
            "order": order,
            "listen": on_wanted is not None,
            "reports_exit": True,
            "latest": latest,
            "reservation_key": reservation_key,
            "record_outcome": record_outcome,
            **_arguments.permits(permits, of),
        }
        self._on_lost = _arguments.callback("on_lost", on_lost, self._AWAITS_CALLBACKS)
        self._on_wait = _arguments.callback("on_wait", on_wait)
        self._on_wanted = _arguments.callback("on_wanted", on_wanted, self._AWAITS_CALLBACKS)
        self._begin_anew()

    def locked(self) -> bool:
        """Returns True if this object holds the lock and has not lost it."""
        return self.remaining() > 0

    def remaining(self) -> float:
        """Returns the number of seconds for which the lock is certain to be held. It contacts no lock server."""
        hold = self._active()._hold
        if hold is None:
            return 0.0
        left = self._time_left(hold)
        hold.seen_expired = left <= 0
        return left

    @property
    def token(self) -> int:
        """The fencing token, which increases with each holder. Send it with writes so stale ones can be rejected."""
        return self._held().token

    @property
    def tokens(self) -> Dict[str, int]:
        """The fencing token of each held lock, by lock name."""
        return dict(self._held().tokens)

    @property
    def previous(self) -> Optional[Predecessor]:
        """With `fences`: the latest holder that did not release the lock and has not been fenced yet."""
        return self._held().previous

    @property
    def wanted(self) -> Optional[Wanted]:
        """With `replace`, `replaceable` or `on_wanted`: the latest request for the lock since it was acquired."""
        return self._held().wanted

    def mark_done(self) -> None:
        """Makes release() record the `once` job as done, and with `record_outcome` a success.

        A `with` block or a decorator does this for you.
        """
        self._held().note_done()

    def __repr__(self) -> str:
        hold = self._active()._hold
        state = "held" if hold is not None and hold.remaining() > 0 else "not held"
        return "<dexlock.%s %r, %s>" % (type(self).__name__, self.name, state)

    def __copy__(self: OneLock) -> OneLock:
        """Returns a lock with the same options that is not held."""
        other = object.__new__(type(self))
        other.__dict__.update(self.__dict__)
        other._begin_anew()
        return other

    def __getstate__(self) -> Dict[str, Any]:
        if self._active()._hold is not None and self._process == os.getpid():
            raise TypeError("cannot pickle the lock %r while it is held; pass its token instead" % self.name)
        return {key: value for key, value in self.__dict__.items() if key not in self._RUNTIME_STATE}

    def __setstate__(self, state: Dict[str, Any]) -> None:
        self.__dict__.update(state)
        self._begin_anew()

    def _begin_anew(self) -> None:
        """It is held by nobody who uses this object."""
        self._hold: Optional[Hold] = None
        self._turns = Turns()
        self._turn: Optional[Turn] = None
        self._calls: List[Any] = []  # These are the copies that calls of a decorated function hold.
        self._decorator: Any = None  # This object is such a copy of that lock.
        self._last_request: Optional[AcquireRequest] = None
        self._process = os.getpid()

    def _is_parents(self) -> bool:
        """What this object has was acquired by the process that this one was forked from."""
        return self._process != os.getpid()

    def _time_left(self, hold: Hold) -> float:
        return hold.remaining()

    def _copy_for_call(self: OneLock) -> OneLock:
        other = self.__copy__()
        other._decorator = self
        return other

    @contextlib.contextmanager
    def _answering_for(self: OneLock, call: OneLock) -> Iterator[None]:
        """Makes this object report on the copy that a call of a decorated function holds."""
        calls = self._calls
        calls.append(call)
        previous = _calls_here.set((*_calls_here.get(), call))
        try:
            yield
        finally:
            calls.remove(call)
            _calls_here.reset(previous)

    def _active(self: OneLock) -> OneLock:
        """Returns the object that holds the lock for the caller."""
        calls: List[OneLock] = self._calls[:]
        if not calls:
            return self
        for here in reversed(_calls_here.get()):
            if here._decorator is self:
                return here  # type: ignore[return-value]
        # A callback, or a thread that the function has started, does not inherit the context.
        return calls[0] if len(calls) == 1 and self._hold is None else self

    def _held(self) -> Hold:
        hold = self._active()._hold
        if hold is None:
            raise Lost("the lock is not held: " + self.name)
        return hold

    def _take_hold(self) -> Tuple[Hold, Optional[Turn]]:
        """Marks this object as released, and returns what has to be given back."""
        hold, turn = self._hold, self._turn
        if hold is None:
            raise RuntimeError("cannot release a lock that is not held: " + self.name)
        self._hold = self._turn = None
        return hold, turn

    def _deadlock_check(self, wait: Optional[float], caller: Owner,
                        blocks_thread: bool) -> ContextManager[Optional[float]]:
        """Raises Deadlock if the caller would wait for itself indefinitely. It yields the time to wait."""
        is_exclusive = not self._keys["shared"] and "of" not in self._keys
        if wait is not None or not is_exclusive or not self._is_held_by(caller, blocks_thread):
            return contextlib.nullcontext(wait)
        return self._waiting_for_itself()

    @contextlib.contextmanager
    def _waiting_for_itself(self) -> Iterator[Optional[float]]:
        deadlock = Deadlock("this thread or task already holds the lock %r and would wait for itself indefinitely; "
                            "release it first, or use dexlock.RLock in both places" % self.name)
        if self._keys["once"] is None and self._keys["waiting_max"] is None:
            raise deadlock
        try:
            yield SELF_WAIT
        except Busy as busy:
            if type(busy) is Busy:
                raise deadlock from None
            raise

    def _is_held_by(self, caller: Owner, blocks_thread: bool) -> bool:
        turn = self._turn
        if turn is not None and turn.owner.is_blocked_by(caller, blocks_thread):
            return True
        if not is_any_held():
            return False
        keys = self._keys
        held = [is_held_by_waiter(name, caller, blocks_thread)
                for name in [keys["name"], *keys["also"], *keys["any"]] if name is not None]
        return all(held) if keys["any"] else any(held)

    @staticmethod
    def _rest_of(wait: Optional[float], began: float) -> Optional[float]:
        """A wait of 0 would be a different request, so some time is always left."""
        return max(wait - (time.monotonic() - began), 0.001) if wait else wait

    def _prepare(self) -> None:
        if self._is_parents():
            self._begin_anew()
        if self._last_request is None:
            _arguments.check_types(self._keys)

    def _request(self, wait: Optional[float]) -> AcquireRequest:
        options = (None if wait is None else round(wait * 1000),
                   _arguments.key_or_default(self._keys.get("reservation_key")), sys.argv[0] if sys.argv else "")
        if self._last_request is None or self._last_request.call_options != options:
            self._last_request = AcquireRequest(self._keys, options)
        return self._last_request
