"""Stops a `with` block whose lock is lost, as the last resort before the next holder can start.

The exception is raised once, only while the block's frame is on a thread's stack, and never inside this package or
after the program has noticed the loss. A signal delivers it to the main thread, and also ends a system call there.
Any other thread receives it when it next runs Python code.
"""

from __future__ import annotations

import functools
import itertools
import operator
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
from ._signals import handle_if_unused, is_handled_by

RETRY_PERIOD = 0.02  # seconds
SIGNAL = getattr(signal, "SIGRTMAX") - 3 if hasattr(signal, "SIGRTMAX") else int(signal.SIGURG)

_due: Dict[Interruption, None] = {}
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


class LossEvent(threading.Event):
    """Records whether the program has seen that the event is set."""

    is_noticed = False

    def is_set(self) -> bool:
        return self._note(super().is_set())

    def wait(self, timeout: Optional[float] = None) -> bool:
        return self._note(super().wait(timeout))

    def clear(self) -> None:
        super().clear()
        self.is_noticed = False

    def _note(self, is_set: bool) -> bool:
        self.is_noticed = self.is_noticed or is_set
        return is_set


class Interruption:

    def __init__(self, scope: Scope, scopes: Dict[Scope, Any], hold: Hold, event: threading.Event) -> None:
        self.scope = scope
        self.is_delivered = False
        self._scopes = scopes
        self.hold = hold
        self._event = event
        # Only a class can be raised in another thread, so each interruption has its own.
        self.exception = type(LockLost.__name__, (LockLost,), {"interruption": self, "__module__": "dexlock"})

    def run(self) -> None:
        """Runs on a thread of its own, from the loss until the block needs no interruption any longer."""
        try:
            while self._is_needed():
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
                return self._is_needed()
        return False

    def _is_needed(self) -> bool:
        return self.scope in self._scopes and not (
            self.is_delivered or self.hold.is_loss_noticed or getattr(self._event, "is_noticed", False))

    def _raise_in_greenlet(self) -> None:
        greenlet: Any = self.scope.owner.thread
        if self.applies_to(getattr(greenlet, "gr_frame", None)):
            greenlet.throw(self.exception())

    def _raise_in_thread(self) -> None:
        for thread, top in sys._current_frames().items():
            if not self.applies_to(top):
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


def prepare_main_thread() -> None:
    global _is_prepared
    if not _is_prepared:
        handle_if_unused(SIGNAL, _on_signal)
        _is_prepared = True


def _on_signal(number: int, frame: Optional[FrameType]) -> None:
    for interruption in _due.copy():
        if interruption.applies_to(frame):
            raise interruption.exception()
