"""The pipe that carries events from the agent.

A background thread, the reader, handles all events. Waking it costs more than the rest of a call, so on Linux a
program that makes one call after another reads its replies itself.

A signal handler can raise an exception, block or take a lock between any two steps of such a caller. The caller
therefore never owns anything that the reader needs. Data stays in a shared queue until it has been handled, and both
threads may handle the same reply.
"""

from __future__ import annotations

import collections
import contextlib
import errno
import io
import itertools
import os
import posix  # eventlet makes os.read() wait.
import select
import sys
import threading
import time
from typing import Any, Callable, Deque, Dict, Optional

from ._flag import Flag
from ._green import has_greenlets, ready_waiter
from ._handlers import reraise_if_from_handler

READ_BYTES = 65536
# A caller waits this many seconds for its reply. The reader checks as often for data that a caller has left behind.
DIRECT_LIMIT = 0.05
EPOLLEXCLUSIVE = 1 << 28  # The select module lacks this flag if Python was built with old headers, as on conda-forge.


class EventPipe:
    """Only the reader uses this form of the pipe."""

    def __init__(self, fd: int) -> None:
        self.fd = fd
        self._wait_ready = ready_waiter()

    def read(self) -> Optional[bytes]:
        """Returns None if there is no data yet. Call discard() after handling the data."""
        try:
            return posix.read(self.fd, READ_BYTES)
        except BlockingIOError:
            return None

    def discard(self, data: bytes) -> None:
        pass

    def wait(self, seconds: Optional[float]) -> None:
        self._wait_ready(self.fd, False, seconds)

    def read_reply(self, answered: Flag, handle: Callable[[bytes], bool]) -> None:
        """May pass the next data to `handle` on this thread. The reader gets it too, unless that returns True."""

    def stop_sharing(self) -> None:
        """Closes all descriptors except the pipe itself."""


class SharedEventPipe(EventPipe):
    """With EPOLLEXCLUSIVE, the kernel wakes a waiting caller instead of the reader. Waking both is only slower."""

    def __init__(self, fd: int) -> None:
        super().__init__(fd)
        self._process = os.getpid()
        self._queue: Deque[Optional[bytes]] = collections.deque()
        self._callers: Dict[Flag, None] = {}
        self._was_called = False
        self._is_supervised = False  # The reader wakes up within DIRECT_LIMIT.
        with contextlib.ExitStack() as opened:
            self._caller_poll = opened.enter_context(select.epoll())
            fallback = opened.enter_context(select.epoll())
            self._wake_caller = _open_waker(opened)
            self._wake_reader = _open_waker(opened)
            self._caller_poll.register(fd, select.EPOLLIN | EPOLLEXCLUSIVE)
            self._caller_poll.register(self._wake_caller, select.EPOLLIN | select.EPOLLET)
            fallback.register(fd, select.EPOLLIN | EPOLLEXCLUSIVE)
            self._reader_poll = select.poll()
            self._reader_poll.register(fallback, select.POLLIN)
            self._reader_poll.register(self._wake_reader, select.POLLIN)
            self._reader_poll.register(fd, 0)  # epoll would not notice if the program closed all its descriptors.
            self._opened = opened.pop_all()
        # Each step of this iterator locks the mutex, appends one read to the queue, and unlocks the mutex. It runs no
        # Python code, so no signal handler can drop the data or keep the mutex locked.
        self._mutex: Any = threading.RLock()
        reads = map(io.FileIO(fd, closefd=False).read, itertools.repeat(READ_BYTES))
        self._fetches: Any = zip(iter(self._mutex.acquire, None), map(self._queue.append, reads),
                                 iter(self._mutex.release, True))

    def read(self) -> Optional[bytes]:
        try:
            next(self._fetches)
        except OSError:
            if self._mutex._is_owned():  # It is not if the error came from a signal handler.
                self._mutex.release()
            raise
        for data in self._queue.copy():
            if data is not None:
                return data
            self._remove(None)
        return None

    def discard(self, data: bytes) -> None:
        self._remove(data)
        if self._callers:
            _wake(self._wake_caller)

    def wait(self, seconds: Optional[float]) -> None:
        self._is_supervised = False  # A caller that arrives after the next line must not see the old value.
        if self._callers or self._was_called:
            self._was_called = False
            self._is_supervised = True
            seconds = DIRECT_LIMIT if seconds is None else min(seconds, DIRECT_LIMIT)
        if not self._queue:
            ready = self._reader_poll.poll(None if seconds is None else seconds * 1000)
            if (self._wake_reader.fileno(), select.POLLIN) in ready:
                self._wake_reader.read(8)

    def read_reply(self, answered: Flag, handle: Callable[[bytes], bool]) -> None:
        self._was_called = True
        try:
            self._callers[answered] = None
            # During finalization, the reader may have stopped while it held the mutex.
            if self._is_supervised and len(self._callers) == 1 and not has_greenlets() and not sys.is_finalizing():
                self._read_directly(answered, handle)
        except OSError as error:
            reraise_if_from_handler()
            if error.errno != errno.EBADF:  # The reader reports that the program has closed its descriptors.
                raise
        except ValueError:
            reraise_if_from_handler()
            if self._process == os.getpid():  # A signal handler may have forked, which closes the child's descriptors.
                raise
        finally:
            self._callers.pop(answered, None)

    def stop_sharing(self) -> None:
        self._is_supervised = False
        while self._callers and self._process == os.getpid():
            time.sleep(DIRECT_LIMIT)
        with contextlib.suppress(OSError):
            self._opened.close()

    def _read_directly(self, answered: Flag, handle: Callable[[bytes], bool]) -> None:
        for _ in range(2):  # The first wakeup may have been meant for an earlier call.
            if answered.is_set or not self._caller_poll.poll(DIRECT_LIMIT, 2) or self._process != os.getpid():
                return
            data = self.read()
            if data is not None:
                if handle(data):
                    self._remove(data)
                if self._queue:
                    _wake(self._wake_reader)
                return

    def _remove(self, data: Optional[bytes]) -> None:
        try:
            self._queue.remove(data)
        except ValueError:
            reraise_if_from_handler()


def _open_waker(opened: contextlib.ExitStack) -> io.FileIO:
    fd = getattr(os, "eventfd")(0, os.O_CLOEXEC | os.O_NONBLOCK)
    opened.callback(posix.close, fd)
    return opened.enter_context(io.FileIO(fd, "r+", closefd=False))


def _wake(waker: io.FileIO) -> None:
    waker.write((1).to_bytes(8, sys.byteorder))


def open_event_pipe(fd: int) -> EventPipe:
    has_gil = sys.implementation.name == "cpython" and getattr(sys, "_is_gil_enabled", lambda: True)()
    if has_gil and hasattr(os, "eventfd") and hasattr(select, "epoll") and not has_greenlets():
        with contextlib.suppress(OSError):  # Descriptors have run out.
            return SharedEventPipe(fd)
    return EventPipe(fd)
