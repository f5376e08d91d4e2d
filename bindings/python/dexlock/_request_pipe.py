"""The pipe that carries requests to the agent."""

from __future__ import annotations

import _thread
import collections
import os
import posix  # eventlet makes os.write() wait.
import sys
import threading
from typing import Any, Deque, Optional

from ._green import ready_waiter
from ._handlers import reraise_if_from_handler

ATOMIC_BYTES = 4096 if sys.platform == "linux" else 512  # PIPE_BUF: a shorter write is never split.


class RequestPipe:
    """Sends lines in order, and never blocks the caller.

    A thread sends whatever does not fit into the pipe. Signal handlers never run on that thread, so no line is left
    half written.
    """

    def __init__(self, fd: int) -> None:
        os.set_blocking(fd, False)
        self._fd: Optional[int] = fd
        self._process = os.getpid()
        self._backlog: Deque[bytes] = collections.deque()
        self._has_sender = False
        self._guard: Any = threading.RLock()  # A signal handler may send a line too.

    def send(self, line: bytes) -> None:
        is_nested = self._guard._is_owned()
        try:
            with self._guard:
                if self._backlog or len(line) > ATOMIC_BYTES or self._write(line) == 0:
                    if not self._has_sender:  # A second sender after an interruption does no harm.
                        _thread.start_new_thread(self._send_backlog, ())
                        self._has_sender = True
                    self._backlog.append(line)
        except BaseException:
            if not is_nested and self._guard._is_owned():  # Python 3.9 runs handlers between a block and its __exit__.
                self._guard.release()
            raise

    def detach(self) -> Optional[int]:
        """Returns the descriptor, which the caller must close. Later lines are discarded."""
        fd, self._fd = self._fd, None
        return fd

    def close(self) -> None:
        with self._guard:
            fd = self.detach()
        if fd is not None:
            posix.close(fd)

    def _write(self, data: bytes) -> int:
        """Returns the number of bytes that have been dealt with."""
        try:
            return len(data) if self._fd is None else posix.write(self._fd, data)
        except BlockingIOError:
            reraise_if_from_handler()
            return 0
        except OSError:
            reraise_if_from_handler()
            return len(data)  # The agent has exited, and the thread that reads its events reports that.

    def _send_backlog(self) -> None:
        wait_ready = ready_waiter()
        while self._process == os.getpid():  # A greenlet survives fork().
            with self._guard:
                if not self._backlog:
                    self._has_sender = False
                    return
                written = self._write(self._backlog[0])
                self._backlog[0] = self._backlog[0][written:]
                if not self._backlog[0]:
                    self._backlog.popleft()
                fd = self._fd
            if written == 0 and fd is not None:
                wait_ready(fd, True, 1.0)
