"""The queue of the threads or tasks that share one lock object."""

from __future__ import annotations

import collections
from typing import Callable, Deque, Optional

from ._owners import Owner


class Turn:
    """A place in the queue. `wake` is called, on any thread, when the place becomes the first."""

    def __init__(self, owner: Owner, wake: Callable[[], None]) -> None:
        self.owner = owner
        self.wake = wake


class Turns:
    """The first turn may use the object.

    The queue relies on the atomic operations of a deque. A mutex would block all greenlets if the object had been
    created before gevent patched the threading module.
    """

    def __init__(self) -> None:
        self._queue: Deque[Turn] = collections.deque()

    def first(self) -> Optional[Turn]:
        try:
            return self._queue[0] if self._queue else None
        except IndexError:  # Another thread has just left.
            return None

    def join(self, turn: Turn) -> None:
        self._queue.append(turn)

    def leave(self, turn: Optional[Turn]) -> None:
        if turn is not None and turn in self._queue:
            self._queue.remove(turn)
        first = self.first()
        if first is not None:
            first.wake()
