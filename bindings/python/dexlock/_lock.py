"""A lock like threading.Lock, on many hosts at once."""

from __future__ import annotations

import contextlib
import functools
import inspect
import threading
import time
from types import TracebackType
from typing import Any, Callable, Optional, Type, TypeVar

from . import _arguments
from ._agent import agent
from ._errors import AlreadyDone, Busy, Error, Lost
from ._flag import Flag
from ._hold import Hold, Wanted
from ._lock_base import LockBase
from ._outcome import has_succeeded
from ._owners import Owner, current_owner
from ._turns import Turn

SomeLock = TypeVar("SomeLock", bound="Lock")
Function = TypeVar("Function", bound=Callable[..., Any])


class Lock(LockBase):
    """A distributed lock. Threads that share one Lock object hold it one at a time.

    After a fork, the parent still holds the lock. The child can acquire it separately.
    `on_lost` and `on_wanted` are called on separate threads.
    """

    @property
    def lost(self) -> threading.Event:
        """This event is set when the lock is lost, but not when it is released."""
        return self._active()._lost

    @lost.setter
    def lost(self, event: threading.Event) -> None:
        self._lost = event

    def acquire(self, blocking: bool = True, wait: Optional[float] = None, *, timeout: Optional[float] = None) -> bool:
        """Returns False if another client still holds the lock. Any other failure raises an Error.

        `wait` overrides the lock's own. `timeout` is another name for it, as in threading.Lock.
        """
        try:
            self._take(_arguments.wait_of_call(blocking, wait, timeout, self.wait))
        except Busy:
            return False
        return True

    def release(self) -> None:
        """Releases the lock. Stop the work first. Raises Lost if the lock was lost while it was held.

        After mark_done(), any other Error means that the job may not have been recorded as done.
        """
        if self._is_parents():
            return
        hold, turn = self._take_hold()
        try:
            hold.release()
            self._turns.leave(turn)
        except BaseException:
            hold.cancel_unless_forgotten()
            self._turns.leave(turn)
            raise
        if hold.loss:
            raise Lost("the lock was lost: " + hold.loss)

    def check(self, need: float = 0) -> None:
        """Raises Lost unless the lease lasts `need` more seconds. Call this before each critical step."""
        hold = self._held()
        if not hold.lasts(need):
            hold.refresh()
        hold.require(need)

    def fenced(self) -> None:
        """Records that the previous holder (`previous`) has been stopped."""
        self._held().call("fenced")

    def store_value(self, text: str) -> None:
        """Stores a string with the lock until a holder replaces it. Use read_value() to read it."""
        self._held().call("store_value", value=text)

    def answer(self, text: str) -> None:
        """Sets the reply that is shown to clients that ask for the lock."""
        self._held().call("answer", text=text)

    def __enter__(self: SomeLock) -> SomeLock:
        self._take(self.wait)
        return self

    def __exit__(self, kind: Optional[Type[BaseException]], error: Optional[BaseException],
                 trace: Optional[TracebackType]) -> None:
        if self._hold is not None:
            self._hold.note_outcome(error)
        try:
            self.release()
        except Error:
            if has_succeeded(error):
                raise

    def __call__(self, function: Function) -> Function:
        """Decorates a function so that each call acquires and releases the lock."""
        if (inspect.iscoroutinefunction(function) or inspect.isgeneratorfunction(function)
                or inspect.isasyncgenfunction(function)):
            raise TypeError("this function returns before its body runs, so the lock would be released too early; "
                            "take the lock inside it, or use AsyncLock for an async def")

        @functools.wraps(function)
        def locked(*arguments: Any, **named: Any) -> Any:
            with contextlib.ExitStack() as held:
                try:
                    call = held.enter_context(self._copy_for_call())
                except AlreadyDone:
                    return None
                with self._answering_for(call):
                    return function(*arguments, **named)

        return locked  # type: ignore[return-value]

    def _begin_anew(self) -> None:
        super()._begin_anew()
        self._lost = threading.Event()

    def _time_left(self, hold: Hold) -> float:
        if hold.remaining() <= 0:
            hold.refresh()  # Under gevent, no renewals are read while the work keeps the processor.
        return hold.remaining()

    def _take(self, wait: Optional[float]) -> None:
        self._prepare()
        woken = Flag()
        turn = Turn(current_owner(), woken.set)
        with self._deadlock_check(_arguments.wait_seconds(wait), turn.owner, blocks_thread=True) as wait:
            began = time.monotonic()
            try:
                self._turns.join(turn)
                if self._turns.first() is not turn and not woken.wait(wait):
                    raise Busy("another thread of this program holds the lock: " + self.name)
                hold = self._ask(turn.owner, self._rest_of(wait, began))
                self._turn, self._hold = turn, hold
            except BaseException:
                self._turns.leave(turn)
                raise
        hold.listen(self._tell_wanted)

    def _ask(self, owner: Owner, wait: Optional[float]) -> Hold:
        settled = Flag()
        if self._lost.is_set():
            self._lost.clear()
        hold = Hold(agent(), owner, settled.set, self._tell_lost, self._on_wait)
        try:
            hold.begin(self._request(wait))
            hold.wait(settled, wait)
            hold.granted()
        except BaseException:  # Ctrl-C, most likely
            hold.cancel_unless_forgotten()
            raise
        if self._decorator is not None and not hold.loss:
            self._decorator._lost.clear()
        return hold

    def _tell_lost(self, why: str) -> None:
        self._lost.set()
        if self._decorator is not None:
            self._decorator._lost.set()
        if self._on_lost is not None:
            threading.Thread(target=self._on_lost, args=(why,), name="dex-lock on_lost", daemon=True).start()

    def _tell_wanted(self, wanted: Wanted) -> None:
        if self._on_wanted is not None:
            threading.Thread(target=self._on_wanted, args=(wanted,), name="dex-lock on_wanted", daemon=True).start()
