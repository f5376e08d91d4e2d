"""Records which thread or task holds which lock, to detect a caller that would wait for itself."""

from __future__ import annotations

import contextvars
import functools
import os
import sys
import weakref
from types import FrameType
from typing import Dict, Iterable, List, NamedTuple, Optional, Tuple

from ._anyio import current_series
from ._green import current_thread
from ._lazy import asyncio
from ._settings import Settings

# The same name stands for another lock on other servers.
FullName = Tuple[Optional[Settings], str]


class Owner(NamedTuple):
    process: int
    thread: object  # This is a thread, a greenlet, or a series of jobs in AnyIO's pool.
    task: Optional[object]
    pool_job: Optional[object]  # The jobs of a thread pool are separate owners, although they share threads.

    def is_blocked_by(self, waiter: Owner, blocks_thread: bool) -> bool:
        """Returns True if this owner cannot run while `waiter` waits."""
        same_thread = self.process == waiter.process and self.thread is waiter.thread
        same_thread = same_thread and self.pool_job is waiter.pool_job
        return same_thread and (blocks_thread or self.task is None or self.task is waiter.task)


def _pool_job(frame: Optional[FrameType]) -> Optional[object]:
    """Returns an object that identifies the job that a ThreadPoolExecutor is running on the thread of `frame`."""
    if "concurrent.futures.thread" not in sys.modules:
        return None
    while frame is not None:
        if frame.f_code.co_name == "run" and frame.f_globals.get("__name__") == "concurrent.futures.thread":
            return frame
        frame = frame.f_back
    return None


def current_owner() -> Owner:
    loop = asyncio._get_running_loop() if "asyncio" in sys.modules else None
    task = None if loop is None else asyncio.current_task(loop)
    return Owner(os.getpid(), current_series() or current_thread(), task, _pool_job(sys._getframe(1)))


def is_any_pool_job_running() -> bool:
    return any([_pool_job(frame) is not None for frame in sys._current_frames().values()])


class Holders:
    """The owners of one lock name, by their holds."""

    def __init__(self) -> None:
        self.owners: Dict[object, Owner] = {}


# The callbacks of a WeakValueDictionary are Python code, in which an exception from a signal handler would be lost.
_by_name: Dict[FullName, weakref.ref[Holders]] = {}
# An entry of _by_name exists for as long as one of these lists refers to it.
_by_hold: Dict[object, Iterable[Holders]] = {}
# This limits the cost of each request in a context that holds thousands of shared locks.
SHARED_HERE_MAX = 64
# These shared holds were acquired in this context. Tasks and asyncio.to_thread() inherit them.
_shared_here: contextvars.ContextVar[Tuple[weakref.ref[object], ...]] = contextvars.ContextVar(
    "dexlock shared holds", default=())


def _holders_of(name: FullName) -> Holders:
    holders, new = None, Holders()
    while holders is None:
        holders = _by_name.setdefault(name, weakref.ref(new, functools.partial(_by_name.pop, name)))()
    return holders


def register(hold: object, owner: Owner, names: Iterable[FullName]) -> None:
    _by_hold[hold] = entries = [_holders_of(name) for name in names]
    for holders in entries:
        holders.owners[hold] = owner


def unregister(hold: object) -> None:
    for holders in _by_hold.get(hold, ()):
        holders.owners.pop(hold, None)
    _by_hold.pop(hold, None)


def is_any_held() -> bool:
    return bool(_by_hold)


def note_shared(hold: object) -> None:
    outer = [other for other in _shared_here.get() if other() in _by_hold]
    _shared_here.set((*outer[-SHARED_HERE_MAX:], weakref.ref(hold)))


def shared_holds_here() -> List[object]:
    return [hold for hold in [reference() for reference in _shared_here.get()] if hold in _by_hold]


def holds_of_waiter(name: FullName, waiter: Owner, blocks_thread: bool) -> List[object]:
    """Returns the holds of this lock that cannot be released while `waiter` waits."""
    reference = _by_name.get(name)
    holders = None if reference is None else reference()
    owners = {} if holders is None else holders.owners.copy()
    return [hold for hold, owner in owners.items() if owner.is_blocked_by(waiter, blocks_thread)]
