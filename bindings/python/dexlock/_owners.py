"""Records who holds which lock, so that an RLock can nest and a caller that would wait for itself gets an error.

A thread alone does not identify an owner, because a pool runs unrelated jobs on it while a suspended generator or an
earlier job holds a lock. Unless one of the rules in Owner shows that two calls belong together, they are rivals.
"""

from __future__ import annotations

import contextvars
import functools
import itertools
import os
import sys
import threading
import weakref
from types import FrameType
from typing import Any, Dict, Iterable, List, Optional, Tuple

from ._frames import (ENTER_METHODS, driver_of, is_driving, is_entering_block, is_exit_stack, is_generator, is_looping,
                      is_wrapper, package_of, stack_of, tag_of)
from ._green import current_thread
from ._handlers import reraise_if_from_handler
from ._lazy import asyncio
from ._settings import Settings

# The same name stands for another lock on other servers.
FullName = Tuple[Optional[Settings], str]

# These packages start threads and jobs, but take no locks of their own.
_PLUMBING = ("threading", "concurrent", "multiprocessing", "contextlib")
_NO_FRAME = 0
# A thread puts a list of itself into its context. If a pool copies a context for each job, each job gets its own list.
_mark: contextvars.ContextVar[List[object]] = contextvars.ContextVar("dexlock owner", default=[None])


class Owner:
    """The code that has made one acquisition. A later call has the same owner in these cases:

    1. Both calls are in the same task.
    2. The frame of the `with` block, or of the generator that called acquire(), is on the later call's stack.
    3. That frame is suspended or there is none, and both calls have the same thread and context. On threads other than
       the main one, a base frame must also be on the stack: that of the `with` or `for` statement that drives the
       generator, or otherwise the outermost function of the job.

    A reference to a frame keeps its variables alive, including a generator whose end would release the lock. The
    frames of statements are therefore known only by their IDs.
    """

    outlives_job = False  # The lock is in a generator that no statement drives, so other jobs may resume it.
    _mark: Optional[List[object]] = None
    _base: Optional[int] = None
    _base_tag: object = None

    def __init__(self, frame: Optional[FrameType], is_statement: bool) -> None:
        """`frame` has called acquire() or __enter__(). `is_statement` means that its `with` statement did so."""
        self.process = os.getpid()
        self.thread = current_thread()
        self.task = _current_task()
        self.is_main_thread = threading.get_ident() == threading.main_thread().ident
        self._frame = id(frame) if is_statement else _NO_FRAME
        self.blocks = [self._frame]  # These frames have the block, and the blocks that use it as a context manager.
        if frame is None or not is_statement or is_wrapper(frame):
            self._examine(stack_of(frame))

    def is_caller(self) -> bool:
        return self.process == os.getpid() and self.task is _current_task() and (
            self.task is not None or self._encloses_caller())

    def is_blocked_by_caller(self, blocks_thread: bool) -> bool:
        """Returns True if this owner cannot run while the caller waits."""
        if self.process != os.getpid():
            return False
        if self.task is None:
            return self._encloses_caller()
        return self.thread is current_thread() and (blocks_thread or self.task is _current_task())

    def _encloses_caller(self) -> bool:
        frames = {id(frame): frame for frame in stack_of(sys._getframe().f_back)}
        if self._frame in frames:
            return True
        return self._mark is _mark.get() and self.thread is current_thread() and (self._base is None or (
            self._base in frames and self._base_tag in (None, frames[self._base].f_trace)))

    def _examine(self, stack: List[FrameType]) -> None:
        for inner, outer in zip(itertools.takewhile(is_wrapper, stack), stack[1:]):
            name = inner.f_code.co_name
            if name in ENTER_METHODS and is_entering_block(outer, awaits=name == "__aenter__"):
                self.blocks.append(id(outer))
        if self.task is not None:
            return
        if _mark.get()[0] is not self.thread:
            _mark.set([self.thread])
        self._mark = _mark.get()
        generators = [index for index, frame in enumerate(stack) if is_generator(frame)]
        self._kept = [stack[generators[0]]] if generators and self._frame == _NO_FRAME else []
        self._frame = id(self._kept[0]) if self._kept else self._frame
        if not self.is_main_thread:
            self._base = self._base_of(stack, driver_of(stack[generators[0]:]) if generators else None)
            self.outlives_job = bool(generators) and not is_driving(driver_of(stack[generators[-1]:]))

    def _base_of(self, stack: List[FrameType], driver: Optional[FrameType]) -> int:
        if driver is not None and not is_exit_stack(driver):
            if is_looping(driver):  # The generator can outlive the loop, and a later frame can get the same ID.
                self._base_tag = tag_of(driver)
            return id(driver) if is_driving(driver) else _NO_FRAME
        job = [frame for frame in stack if package_of(frame) not in _PLUMBING and not is_wrapper(frame)][-1:]
        self._kept += job
        return id(job[0]) if job else _NO_FRAME


def _current_task() -> Optional[object]:
    loop = asyncio._get_running_loop() if "asyncio" in sys.modules else None
    if loop is not None:
        return asyncio.current_task(loop)
    trio: Any = sys.modules.get("trio")
    try:
        return None if trio is None else trio.lowlevel.current_task()
    except (RuntimeError, AttributeError):  # The latter means that another thread is still importing Trio.
        reraise_if_from_handler()
        return None


# This is the live table of a claim's scopes and their owners.
Scopes = Dict[Any, Owner]


class Holders:
    """The owners of one lock name, by their holds."""

    def __init__(self) -> None:
        self.owners: Dict[Any, Scopes] = {}


# The callbacks of a WeakValueDictionary are Python code, in which an exception from a signal handler would be lost.
_by_name: Dict[FullName, weakref.ref[Holders]] = {}
# An entry of _by_name exists for as long as one of these lists refers to it.
_by_hold: Dict[object, Iterable[Holders]] = {}
# This limits the cost of each request in a context that holds thousands of shared locks.
SHARED_HERE_MAX = 64
# These shared holds were acquired in this context. Tasks and asyncio.to_thread() inherit them.
_shared_here: contextvars.ContextVar[Tuple[weakref.ref[object], ...]] = contextvars.ContextVar(
    "dexlock shared holds", default=())


def _entry_of(name: FullName) -> Holders:
    holders, new = None, Holders()
    while holders is None:
        holders = _by_name.setdefault(name, weakref.ref(new, functools.partial(_by_name.pop, name)))()
    return holders


def register(hold: object, scopes: Scopes, names: Iterable[FullName]) -> None:
    _by_hold[hold] = entries = [_entry_of(name) for name in names]
    for holders in entries:
        holders.owners[hold] = scopes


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


def holders_of(name: FullName) -> Dict[Any, Scopes]:
    reference = _by_name.get(name)
    holders = None if reference is None else reference()
    return {} if holders is None else holders.owners.copy()


def holds_of_waiter(name: FullName, blocks_thread: bool) -> List[object]:
    """Returns the holds of this lock that cannot be released while the caller waits."""
    return [hold for hold, scopes in holders_of(name).items()
            if any([owner.is_blocked_by_caller(blocks_thread) for owner in scopes.copy().values()])]
