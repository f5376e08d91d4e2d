"""Stops a `with` block whose lock is lost, as the last resort before the next holder can start.

The exception is raised once, only while the block's frame is on a thread's stack, and never inside this package or
a cleanup that the loss has caused. A signal delivers it to the main thread, and also ends a system call there. Any
other thread receives it when it next runs Python code.
"""

from __future__ import annotations

import functools
import itertools
import operator
import os
import signal
import sys
import threading
import time
from types import FrameType
from typing import Any, Dict, Optional

from ._claim import Scope
from ._clock import now_ms
from ._errors import Lost
from ._frames import package_of, stack_of
from ._green import call_in_hub, has_greenlets
from ._hold import Hold
from ._lazy import asyncio
from ._signals import handle_if_unused, is_handled_by
from ._threads import start_thread

RETRY_PERIOD = 0.02  # seconds
SIGNAL = getattr(signal, "SIGRTMAX") - 3 if hasattr(signal, "SIGRTMAX") else int(signal.SIGURG)

_due: Dict[Interruption, None] = {}
_in_tasks: Dict[Interruption, None] = {}  # These have no thread yet.
_watchers: Dict[int, object] = {}  # A process has an entry while one of its threads watches _in_tasks.
_is_prepared = False


class LockLost(BaseException):
    """`except Exception` does not catch this. The block for which it was raised turns it into Lost."""

    interruption: Interruption

    def __init__(self) -> None:
        # If a thread's call was the last one of its block, the exception arrives too late for __exit__() to see it.
        if self.interruption.scope.has_left_block(sys._getframe().f_back):
            type(self).__bases__ = (LockLost, Lost)
        super().__init__("the lock is lost, and the time to stop is over")
        self.interruption.is_delivered = True


class Interruption:

    def __init__(self, scope: Scope, scopes: Dict[Scope, Any], hold: Hold) -> None:
        self.scope = scope
        self.is_delivered = False
        self._scopes = scopes
        self.hold = hold
        # Only a class can be raised in another thread, so each interruption has its own.
        self.exception = type(LockLost.__name__, (LockLost,), {"interruption": self, "__module__": "dexlock"})

    def run(self) -> None:
        """Runs on a thread of its own, until the block needs no interruption any longer."""
        try:
            while self.is_needed():
                if now_ms() >= self.hold.stop_at:
                    _due[self] = None
                    if has_greenlets():
                        call_in_hub(self._raise_in_greenlet)
                    else:
                        self._raise_in_thread()
                time.sleep(RETRY_PERIOD)
        finally:
            _due.pop(self, None)

    def applies_to(self, top: Optional[FrameType]) -> bool:
        """`top` is the innermost frame of a thread."""
        for frame in stack_of(top):
            if package_of(frame) == __package__ and (frame is top or frame.f_code.co_name != "call_with_lock"):
                return False
            if id(frame) in self.scope.owner.blocks:
                return self.is_needed()
        return False

    def is_cleaning_up(self, error: Optional[BaseException]) -> bool:
        """`error` is the exception that the block's thread is handling."""
        while error is not None and not self.hold.has_raised(error):
            error = error.__context__
        return error is not None

    def is_needed(self) -> bool:
        return self.scope in self._scopes and not self.is_delivered

    def _raise_in_greenlet(self) -> None:
        greenlet: Any = self.scope.owner.thread
        if self.applies_to(getattr(greenlet, "gr_frame", None)):
            greenlet.throw(self.exception())

    def _raise_in_thread(self) -> None:
        for thread, top in sys._current_frames().items():
            if not self.applies_to(top) or self.is_cleaning_up(_handled_by(thread)):
                continue
            if thread == threading.main_thread().ident and is_handled_by(SIGNAL, _on_signal):
                signal.pthread_kill(thread, SIGNAL)
                continue
            import ctypes  # Most programs never get here, and this import takes milliseconds.

            # The thread may have moved on. The last condition checks that and sends the exception without running any
            # Python code, so no other thread can run in between.
            tops = map(operator.methodcaller("get", thread), iter(sys._current_frames, None))
            is_unchanged = map(operator.and_, map(operator.is_, [top], tops),
                               map(self._scopes.__contains__, [self.scope]))
            send = functools.partial(ctypes.pythonapi.PyThreadState_SetAsyncExc, ctypes.c_ulong(thread))
            if any(map(send, itertools.compress([ctypes.py_object(self.exception)], is_unchanged))):
                self.is_delivered = True  # The exception stays pending, and must not be sent again.


def _handled_by(thread: int) -> Optional[BaseException]:
    """Python 3.9 cannot tell, and 3.10 and 3.11 return a triple."""
    by_thread: Dict[int, Any] = getattr(sys, "_current_exceptions", dict)()
    handled = by_thread.get(thread)
    error: Optional[BaseException] = handled[1] if isinstance(handled, tuple) else handled
    return error


def interrupt_in_time(scope: Scope, scopes: Dict[Scope, Any], hold: Hold) -> None:
    interruption = Interruption(scope, scopes, hold)
    if scope.owner.task is None:
        start_thread("dex-lock interruption", interruption.run)
    else:
        _in_tasks[interruption] = None
        _start_watcher()


def _start_watcher() -> None:
    mark = object()
    if _in_tasks and _watchers.setdefault(os.getpid(), mark) is mark:
        start_thread("dex-lock lost tasks", _watch_tasks)


def _watch_tasks() -> None:
    """Thousands of tasks can lose their locks together. Most are canceled in time, and never need a thread."""
    try:
        while _in_tasks:
            time.sleep(RETRY_PERIOD)
            for interruption in _in_tasks.copy():
                if not interruption.is_needed():
                    del _in_tasks[interruption]
                elif now_ms() >= interruption.hold.stop_at:
                    start_thread("dex-lock interruption", interruption.run)
                    del _in_tasks[interruption]
    finally:
        del _watchers[os.getpid()]
        _start_watcher()


def raise_if_interrupted(scope: Optional[Scope], error: Optional[BaseException], is_canceled: bool) -> None:
    """Raises Lost if the package itself has caused the exception that leaves the block."""
    if error is None or scope is None or scope.claim is None or scope.claim.hold is None:
        return
    if _is_interruption_of(scope, error) or (is_canceled and isinstance(error, asyncio.CancelledError)):
        raise Lost("the block was interrupted because the lock was lost: " + scope.claim.hold.loss) from error


def _is_interruption_of(scope: Scope, error: BaseException) -> bool:
    if type(error).__name__ == "BaseExceptionGroup":  # A task group inside the block wraps the exception.
        return any([_is_interruption_of(scope, inner) for inner in getattr(error, "exceptions")])
    return isinstance(error, LockLost) and error.interruption.scope is scope


def prepare_main_thread() -> None:
    global _is_prepared
    if not _is_prepared:
        handle_if_unused(SIGNAL, _on_signal)
        _is_prepared = True


def _on_signal(number: int, frame: Optional[FrameType]) -> None:
    for interruption in _due.copy():
        if interruption.applies_to(frame) and not interruption.is_cleaning_up(sys.exc_info()[1]):
            raise interruption.exception()
