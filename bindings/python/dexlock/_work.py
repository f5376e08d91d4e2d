"""Finds the threads that still work under a lock after its block has ended. A cancellation cannot stop a thread.

Two documented interfaces lead to them. asyncio passes every job through the event loop's run_in_executor(), and AnyIO
runs every job in a copy of its caller's context.
"""

from __future__ import annotations

import contextlib
import contextvars
import functools
import gc
import itertools
import math
import operator
import sys
import threading
import time
import types
import weakref
from typing import TYPE_CHECKING, Any, Callable, Collection, Dict, List, Tuple

from ._lazy import asyncio

if TYPE_CHECKING:
    from ._claim import Claim

POLL_PERIOD = 0.05  # seconds
WARNING_DELAY = 10.0  # seconds
SCAN_SHARE = 0.1  # Searches for contexts take at most this share of the time.

_blocks: contextvars.ContextVar[Tuple[TaskWork, ...]] = contextvars.ContextVar("dexlock blocks", default=())
_last_request: contextvars.ContextVar[Tuple[weakref.ref[Claim], List[str]]] = contextvars.ContextVar("dexlock request")


class Work:
    """The work of a generator in AnyIO's pool. Nothing links it to its request, so all later jobs count."""

    def __init__(self) -> None:
        self._earlier = _scanner.latest()

    def close(self) -> None:
        """Later jobs no longer belong to the block."""

    def may_continue(self, was_interrupted: bool) -> bool:
        return self._has_jobs(was_interrupted) or (was_interrupted and self._needs_search())

    def wait(self, was_interrupted: bool, names: Collection[str]) -> None:
        """Blocks until the threads have finished. `names` are the locks that are held for them."""
        warn_at = time.monotonic() + WARNING_DELAY
        contexts = _scanner.running_contexts() if was_interrupted and self._needs_search() else []
        while True:
            contexts = [context for context in filter(self._includes, contexts)
                        if _is_running(context) and not _is_rival(context, names)]
            if not contexts and not self._has_jobs(was_interrupted):
                return
            if time.monotonic() >= warn_at:
                warn_at = math.inf
                with contextlib.suppress(OSError, ValueError):  # The release must follow even if stderr is closed.
                    print("dex-lock: warning: lock %r stays held until the threads of its canceled work have ended; "
                          "give their calls a time limit" % min(names), file=sys.stderr)
            time.sleep(POLL_PERIOD)

    def _has_jobs(self, was_interrupted: bool) -> bool:
        return False

    def _needs_search(self) -> bool:
        return True

    def _includes(self, context: contextvars.Context) -> bool:
        return all([reference() is not context for reference in self._earlier])


class TaskWork(Work):
    """The work of a block in an asyncio task, which includes the jobs of the tasks that it starts."""

    def __init__(self) -> None:
        self._jobs: Dict[Any, asyncio.Future[Any]] = {}  # The keys are futures that end with the job's function.
        self.is_open = True
        loop: Any = asyncio.get_running_loop()
        if getattr(loop.run_in_executor, "func", None) is not _run_in_executor:
            loop.run_in_executor = functools.partial(_run_in_executor, loop.run_in_executor)
        _blocks.set((*_open_blocks(), self))

    def close(self) -> None:
        self.is_open = False
        _blocks.set(_open_blocks())

    def add(self, job: Any, result: asyncio.Future[Any]) -> None:
        self._jobs[job] = result
        job.add_done_callback(self._jobs.pop)

    def _has_jobs(self, was_interrupted: bool) -> bool:
        """A block that ends by itself may leave jobs behind on purpose. Only those that it tried to cancel count."""
        return any([not job.done() and (was_interrupted or result.cancelled())
                    for job, result in self._jobs.copy().items()])

    def _needs_search(self) -> bool:
        """Many programs import AnyIO only through an HTTP client, and have no thread that could be in its pool."""
        return "anyio" in sys.modules and not all([thread.name.startswith(("MainThread", "dex-lock ", "asyncio_"))
                                                   for thread in threading.enumerate()])

    def _includes(self, context: contextvars.Context) -> bool:
        return self in context.get(_blocks, ())


def _open_blocks() -> Tuple[TaskWork, ...]:
    return tuple([work for work in _blocks.get() if work.is_open])


def _run_in_executor(original: Callable[..., Any], executor: Any, func: Callable[..., Any], *args: Any) -> Any:
    """Calls the loop's own method, and records the job with the blocks around the caller."""
    works = _open_blocks()
    if not works:
        return original(executor, func, *args)
    jobs: List[Any] = []

    def submit(*call: Any) -> Any:
        jobs.append(executor.submit(*call))
        return jobs[0]

    if executor is not None:
        result = original(types.SimpleNamespace(submit=submit), func, *args)
    else:  # The default executor is private, so a second future follows the job.
        jobs.append(sys.modules["concurrent.futures"].Future())
        result = original(None, _run_job, jobs[0], func, *args)
        result.add_done_callback(lambda _: jobs[0].cancel())
    for work in works:
        work.add(jobs[0], result)
    return result


def _run_job(job: Any, function: Callable[..., Any], *arguments: Any) -> Any:
    if not job.set_running_or_notify_cancel():
        return None
    try:
        return function(*arguments)
    finally:
        job.set_result(None)


def note_request(claim: Claim, names: List[str]) -> None:
    """A job calls this before it waits for a lock, so that the lock does not wait for the job in turn."""
    _last_request.set((weakref.ref(claim), names))


def _is_rival(context: contextvars.Context, held: Collection[str]) -> bool:
    """Returns True if the job is waiting for the held lock, or is the dependency of a request that has yet to start."""
    request = context.get(_last_request)
    claim = None if request is None else request[0]()
    if request is None or claim is None or claim.is_held or not claim.scopes:
        return False
    return claim.owner.outlives_job or not set(held).isdisjoint(request[1])


def _is_running(context: contextvars.Context) -> bool:
    try:
        context.run(int)
    except RuntimeError:  # Only one thread at a time can enter a context.
        return True
    return False


class _Scanner:
    """Only the garbage collector can list contexts. That takes long, so concurrent callers share the result."""

    def __init__(self) -> None:
        self._began = self._allowed_at = 0.0
        self._running: List[weakref.ref[contextvars.Context]] = []

    def latest(self) -> List[weakref.ref[contextvars.Context]]:
        """Returns contexts that were already running before this call. Only the first call searches for them."""
        if not self._began:
            self._scan()
        return self._running

    def running_contexts(self) -> List[contextvars.Context]:
        due = time.monotonic() + POLL_PERIOD  # A worker that has just taken a job needs a moment to enter its context.
        while self._began < due:
            time.sleep(POLL_PERIOD)
            if self._began < due and max(due, self._allowed_at) <= time.monotonic():
                self._scan()
        return [context for context in [reference() for reference in self._running] if context is not None]

    def _scan(self) -> None:
        began = time.monotonic()
        self._allowed_at = began + 1  # This keeps other threads out until the duration is known.
        running = [weakref.ref(context) for context in _contexts_of_jobs() if _is_running(context)]
        if began > self._began:  # Another thread may have begun later and finished first.
            self._running, self._began = running, began
        self._allowed_at = began + (time.monotonic() - began) / SCAN_SHARE


def _contexts_of_jobs() -> List[contextvars.Context]:
    # No Python code runs while the list of all objects exists. Other threads could not finish their tuples meanwhile.
    objects, again = itertools.tee(itertools.chain.from_iterable(map(gc.get_objects, [None])))
    contexts = list(itertools.compress(objects, map(operator.is_, map(type, again),
                                                    itertools.repeat(contextvars.Context))))
    # Since Python 3.14, each thread spends its whole life in a context of its own.
    permanent = {id(value) for thread in threading.enumerate() for value in list(vars(thread).values())}
    return [context for context in contexts if id(context) not in permanent]


_scanner = _Scanner()
