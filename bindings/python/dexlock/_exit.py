"""Makes a program that exits normally wait until its locks are released.

When the first process of a container exits, the kernel kills the agent before it can release anything. The program
also reaps the agent, because a container without an init would keep it as a zombie.
"""

from __future__ import annotations

import posix
import sys
from typing import Callable, List, Optional, Tuple

from ._green import blocking_sleep

RELEASE_LIMIT = 2.0  # seconds
# An agent without locks exits promptly, unless a forked child keeps its input open.
IDLE_LIMIT = 0.5  # seconds
# An agent that has closed its output but keeps running is waiting for children, which may end only with this program.
REAP_LIMIT = 0.2  # seconds
POLL_PERIOD = 0.002  # seconds

# These are a function that gives up the descriptor of an agent's input, the descriptor of its output, and its ID.
AgentEnds = Tuple[Callable[[], Optional[int]], int, int]


class _FinalRelease:
    """Its destructor runs when modules are gone, so it keeps everything that it needs."""

    def __init__(self, agents: List[AgentEnds], limit: float) -> None:
        self._agents = agents
        self._waitpid = posix.waitpid
        self._no_hang = posix.WNOHANG
        self._close = posix.close
        self._read = posix.read
        self._sleep = blocking_sleep()
        self._polls = int(limit / POLL_PERIOD)
        self._reap_polls = int(REAP_LIMIT / POLL_PERIOD)
        self._period = POLL_PERIOD
        self._no_data = BlockingIOError
        self._failure = OSError

    def __del__(self) -> None:
        closed = [(output, pid) for take_input, output, pid in self._agents if self._close_input(take_input())]
        for output, pid in closed:
            self._reap(output, pid)

    def _close_input(self, fd: Optional[int]) -> bool:
        try:
            if fd is not None:
                self._close(fd)
        except self._failure:
            return False  # The program has closed the descriptor itself.
        return fd is not None

    def _reap(self, output: int, pid: int) -> None:
        try:
            while not self._has_ended(output) and self._polls > 0:
                self._polls -= 1
                self._sleep(self._period)
            while not self._waitpid(pid, self._no_hang)[0] and self._reap_polls > 0:
                self._reap_polls -= 1
                self._sleep(self._period)
        except self._failure:
            pass  # The program has closed the descriptors or reaped the agent itself.

    def _has_ended(self, output: int) -> bool:
        try:
            return not self._read(output, 65536)
        except self._no_data:
            return False


def release_when_finalized(agents: List[AgentEnds], has_locks: bool) -> None:
    """Closes each agent's input and waits for the end of its output, once no code can be working under a lock.

    An atexit function would be too early, because daemon threads and other atexit functions still run then.
    The interpreter clears the module `sys` last.
    """
    limit = RELEASE_LIMIT if has_locks else IDLE_LIMIT
    setattr(sys, "_dexlock_final_release", _FinalRelease(agents, limit))
