"""The queue of the threads or tasks that share one lock object."""

from __future__ import annotations

import collections
import os
from typing import Callable, Deque, Dict, Optional

from ._handlers import reraise_if_from_handler


class Turn:
    """A place in the queue. `wake` is called, on any thread, when the place becomes the first."""

    def __init__(self, wake: Callable[[], None]) -> None:
        self.wake = wake


class Turns:
    """The first turn may use the object.

    The queue relies on the atomic operations of a deque. A mutex would block all greenlets if the object had been
    created before gevent patched the threading module.
    """

    def __init__(self) -> None:
        self._queue: Deque[Turn] = collections.deque()
        self._process = os.getpid()
        self._in_children: Dict[int, Turns] = {}

    def in_this_process(self) -> Turns:
        """Returns a new queue after fork(). All threads of the child get the same one."""
        return self if self._process == os.getpid() else self._in_children.setdefault(os.getpid(), Turns())

    def first(self) -> Optional[Turn]:
        try:
            return self._queue[0] if self._queue else None
        except IndexError:  # Another thread has just left.
            reraise_if_from_handler()
            return None

    def join(self, turn: Turn) -> None:
        self._queue.append(turn)

    def leave(self, turn: Turn) -> None:
        try:
            self._queue.remove(turn)
        except ValueError:  # The turn has never joined, or has already left.
            reraise_if_from_handler()
        first = self.first()
        if first is not None:
            first.wake()
