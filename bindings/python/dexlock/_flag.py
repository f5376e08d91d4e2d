"""A cheap replacement for threading.Event, for events that are usually set before a thread has to wait."""

from __future__ import annotations

import threading
from typing import Optional


class Flag:
    """Any thread may set the flag, and one thread may wait for it."""

    is_set = False
    _event: Optional[threading.Event] = None

    def set(self) -> None:
        self.is_set = True
        if self._event is not None:
            self._event.set()

    def wait(self, seconds: Optional[float]) -> bool:
        if self._event is None:
            self._event = threading.Event()
        return self.is_set or self._event.wait(seconds)
