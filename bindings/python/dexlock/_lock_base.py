"""What a lock for threads and one for asyncio have in common."""

from __future__ import annotations

import contextvars
import functools
import os
import sys
import time
from typing import TYPE_CHECKING, Any, Callable, Dict, List, Optional, Tuple, TypeVar

from . import _arguments
from ._acquire_request import AcquireRequest
from ._arguments import Names
from ._claim import Claim, Scope
from ._cleanup import run_due_cleanups
from ._connection import Connected
from ._errors import Busy, Deadlock, Lost
from ._handlers import reraise_if_from_handler
from ._hold import Hold, Predecessor, Wanted
from ._owners import holds_of_waiter, is_any_held, note_shared, shared_holds_here
from ._settings import OMITTED
from ._turns import Turns

if TYPE_CHECKING:
    from ._client import Client

OneLock = TypeVar("OneLock", bound="LockBase")

# A caller that holds the lock itself waits this many seconds for an answer such as LineFull or AlreadyDone.
SELF_WAIT = 2.0
# A caller that waits for its turn runs due cleanups this often, in case no agent is running to trigger them.
TURN_CHECK_PERIOD = 5.0  # seconds

# The calls of decorated functions that are under way in this thread or task. Each has its own copy of the lock.
calls_here: contextvars.ContextVar[Tuple[LockBase, ...]] = contextvars.ContextVar("dexlock calls", default=())


class LockBase(Connected):
    """The lock called `name`. See __init__ for the options."""

    _AWAITS_CALLBACKS = False
    _RUNTIME_STATE: Tuple[str, ...] = ("_turns", "_calls", "_process", "_decorator", "_lost", "_last_request")

    def __init__(self, name: str, *, wait: Optional[float] = None, timeout: float = 30, stop_timeout: float = 0,
                 shared: bool = False, permits: int = 1, of: Optional[int] = None, also: Names = (),
                 any_of: Names = (), fifo: bool = False, fences: bool = False,
                 on_lost: Optional[Callable[[str], object]] = None,
                 on_wait: Optional[Callable[[str], object]] = None,
                 once: Optional[str] = None, waiting_max: Optional[int] = None, replace: bool = False,
                 replaceable: bool = False, on_wanted: Optional[Callable[[Wanted], object]] = None,
                 order: Optional[int] = None, latest: bool = False, reservation_key: Optional[str] = None,
                 record_outcome: bool = False, client: Client = OMITTED) -> None:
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
        on_lost        Is called with the reason when the lock is lost. The block of a Lock is then not interrupted, so
                       the callback must stop the work.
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
        client         The Client whose servers have the lock. By default, the environment selects the servers.
        """
        if isinstance(client, Connected):
            self._connection = client._connection
        elif client is not OMITTED:
            raise TypeError("client must be a dexlock.Client, not %s" % type(client).__name__)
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

        A `with` block or a decorated function does this when it returns. Call it yourself before sys.exit().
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

    def _begin_anew(self, turns: Optional[Turns] = None) -> None:
        """It is held by nobody who uses this object."""
        self._turns = turns or Turns()
        self._calls: Dict[Any, None] = {}  # These are the copies that calls of a decorated function hold.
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

    @property
    def _claim(self) -> Optional[Claim]:
        """The claim through which this object holds the lock."""
        run_due_cleanups()
        first = self._turns.first()
        return first if isinstance(first, Claim) and first.is_held else None

    @property
    def _hold(self) -> Optional[Hold]:
        claim = self._claim
        return None if claim is None else claim.hold

    def _active(self: OneLock) -> OneLock:
        """Returns the object that holds the lock for the caller."""
        run_due_cleanups()
        calls: List[OneLock] = list(self._calls)
        if not calls:
            return self
        for here in reversed(calls_here.get()):
            if here._decorator is self:
                return here  # type: ignore[return-value]
        # A callback, or a thread that the function has started, does not inherit the context.
        return calls[0] if len(calls) == 1 and self._hold is None else self

    def _held(self) -> Hold:
        hold = self._active()._hold
        if hold is None:
            raise Lost("the lock is not held: " + self.name)
        return hold

    def _scope_to_end(self) -> Scope:
        """Returns the scope that a release would end. The scope has no claim if the lock is not held."""
        claim = self._claim
        return Scope() if claim is None else claim.next_to_end()

    def _note_acquired(self, claim: Claim, hold: Hold) -> None:
        hold.is_in_use = claim.is_held = True
        if self._keys["shared"]:
            note_shared(hold)
        if self._decorator is not None:
            claim.on_release.append(functools.partial(self._decorator._calls.pop, self, None))
            self._decorator._calls[self] = None

    def _begin_release(self, scope: Scope) -> Optional[Hold]:
        """Marks this object as released and returns its hold, unless the scope is a nested one."""
        if scope.claim is None:
            raise RuntimeError("cannot release a lock that is not held: " + self.name)
        hold = scope.last_hold()
        if hold is not None:
            scope.claim.mark_released()
        return hold

    def _waits_for_itself(self, wait: Optional[float], blocks_thread: bool) -> bool:
        """Raises Deadlock if the caller would wait for itself indefinitely, or returns True if it may be refused."""
        if wait == 0 or (wait is not None and self._is_exclusive()) or not self._is_held_by(blocks_thread):
            return False
        hold = self._hold
        # Another thread may end this wait, which is a common way to use a semaphore.
        may_be_released = blocks_thread and not self._is_exclusive() and hold is not None and not hold.is_in_block
        if wait is not None or may_be_released:
            _arguments.warn(self._second_acquisition("waits until another thread or task releases it"))
            return False
        if self._keys["once"] is None and self._keys["waiting_max"] is None:
            raise self._deadlock()
        return True

    def _is_exclusive(self) -> bool:
        return not self._keys["shared"] and "of" not in self._keys

    def _second_acquisition(self, consequence: str) -> str:
        return ("this thread or task already holds the lock %r through this object, and %s; an object has one holder "
                "at a time, so create a lock object for each acquisition" % (self.name, consequence))

    def _on_busy(self, busy: Busy, waits_for_itself: bool) -> None:
        if waits_for_itself and type(busy) is Busy:
            reraise_if_from_handler()
            raise self._deadlock() from None

    def _deadlock(self) -> Deadlock:
        if not self._is_exclusive():
            return Deadlock(self._second_acquisition("would wait for itself indefinitely"))
        return Deadlock("this thread or task already holds the lock %r and would wait for itself indefinitely; "
                        "release it first, or use dexlock.RLock in both places" % self.name)

    def _turn_pause(self, wait: Optional[float], began: float, kind: str) -> float:
        """Returns how long to sleep while another thread or task has the turn. Raises Busy when the wait is over."""
        run_due_cleanups()
        left = TURN_CHECK_PERIOD if wait is None else began + wait - time.monotonic()
        if left <= 0:
            raise Busy("another %s of this program holds the lock: %s" % (kind, self.name))
        return min(left, TURN_CHECK_PERIOD)

    def _is_held_by(self, blocks_thread: bool) -> bool:
        claim = self._claim
        if claim is not None and claim.owner.is_blocked_by_caller(blocks_thread):
            return True
        if not self._is_exclusive() or not is_any_held():
            return False
        held = self._holds_of(blocks_thread)
        return all(held) if self._keys["any"] else any(held)

    def _holds_of(self, blocks_thread: bool) -> List[List[Any]]:
        """Returns the caller's holds of each requested lock."""
        return [holds_of_waiter((self._connection.settings, name), blocks_thread) for name in self._names()]

    def _names(self) -> List[str]:
        return [name for name in [self._keys["name"], *self._keys["also"], *self._keys["any"]] if name is not None]

    def _enclosing_tokens(self, blocks_thread: bool) -> Optional[str]:
        """Names the holds that a shared request is nested in, so that it passes a writer that waits for them."""
        if not self._keys["shared"] or not is_any_held():
            return None
        holds: List[Any] = sum(self._holds_of(blocks_thread), shared_holds_here())
        tokens = {(name, hold.tokens[name]) for name in self._names() for hold in holds if name in hold.tokens}
        return " ".join(["%s=%d" % pair for pair in tokens]) or None

    @staticmethod
    def _rest_of(wait: Optional[float], began: float) -> Optional[float]:
        """A wait of 0 would be a different request, so some time is always left."""
        return max(wait - (time.monotonic() - began), 0.001) if wait else wait

    def _prepare(self) -> None:
        self._connection.require_open()
        run_due_cleanups()
        if self._is_parents():
            self._begin_anew(self._turns.in_this_process())
        if self._last_request is None:
            _arguments.check_types(self._keys)

    def _request(self, wait: Optional[float], blocks_thread: bool) -> AcquireRequest:
        options = (None if wait is None else round(wait * 1000),
                   _arguments.key_or_default(self._keys.get("reservation_key")), sys.argv[0] if sys.argv else "",
                   self._enclosing_tokens(blocks_thread))
        if self._last_request is None or self._last_request.call_options != options:
            self._last_request = AcquireRequest(self._keys, options)
        return self._last_request
