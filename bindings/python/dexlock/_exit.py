"""Makes a program that exits normally wait until its locks are released.

When the first process of a container exits, the kernel kills the agent before it can release anything.
"""

from __future__ import annotations

import posix
import sys
from typing import Callable, Optional

from ._green import blocking_sleep

RELEASE_LIMIT = 2.0  # seconds
POLL_PERIOD = 0.002  # seconds


class _FinalRelease:
    """Its destructor runs when modules are gone, so it keeps everything that it needs."""

    def __init__(self, take_input: Callable[[], Optional[int]], output: int) -> None:
        self._take_input = take_input
        self._output = output
        self._close = posix.close
        self._read = posix.read
        self._sleep = blocking_sleep()
        self._polls = int(RELEASE_LIMIT / POLL_PERIOD)
        self._period = POLL_PERIOD
        self._no_data = BlockingIOError
        self._failure = OSError

    def __del__(self) -> None:
        fd = self._take_input()
        if fd is None:
            return
        try:
            self._close(fd)
            while self._polls > 0 and not self._agent_has_exited():
                self._polls -= 1
                self._sleep(self._period)
        except self._failure:
            pass  # The program has closed the descriptors itself.

    def _agent_has_exited(self) -> bool:
        try:
            return not self._read(self._output, 65536)
        except self._no_data:
            return False


def release_when_finalized(take_input: Callable[[], Optional[int]], output: int) -> None:
    """Closes the agent's input and waits for the end of its output, once no code can be working under a lock.

    An atexit function would be too early, because daemon threads and other atexit functions still run then.
    The interpreter clears the module `sys` last.
    """
    setattr(sys, "_dexlock_final_release", _FinalRelease(take_input, output))
