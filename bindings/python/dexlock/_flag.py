"""A replacement for threading.Event, which is slower and is not safe from signal handlers.

An exception inside Event.wait() can leave the event's mutex locked. The thread that sets it would then block forever.
"""

from __future__ import annotations

import threading
from typing import Optional

from ._handlers import reraise_if_from_handler


class Flag:
    """Any thread may set the flag, and one thread may wait for it."""

    is_set = False
    _gate: Optional[threading.Lock] = None

    def set(self) -> None:
        self.is_set = True
        if self._gate is not None and self._gate.locked():
            try:
                self._gate.release()
            except RuntimeError:  # Another thread has just opened the gate.
                reraise_if_from_handler()

    def wait(self, seconds: Optional[float]) -> bool:
        if self._gate is None:
            gate = threading.Lock()
            gate.acquire()
            self._gate = gate
        if not self.is_set:
            self._gate.acquire(True, -1 if seconds is None else seconds)
        return self.is_set
