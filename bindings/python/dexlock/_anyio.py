"""Support for AnyIO's thread pool, in which FastAPI and Starlette run the synchronous parts of a request.

Each dependency runs as two jobs and the endpoint as another one, on any threads. The jobs that one asyncio task runs
one after another therefore count as one thread. AnyIO has no interface that names a job's task, so this module reads
the job's future from the worker's frame.
"""

from __future__ import annotations

import importlib
import sys
import threading
import weakref
from typing import Any, List, Optional

from ._lazy import asyncio

BACKEND = "anyio._backends._asyncio"
# The pool gets another thread once a job has waited this long for a lock.
SPARE_THREAD_DELAY = 0.1  # seconds


class JobSeries:
    """The jobs of one task that have used a lock. The task and the futures of these jobs refer to their series.

    A task starts a new series if it has abandoned a job that is still running.
    """

    def __init__(self, previous: Optional[JobSeries]) -> None:
        self._earlier = [weakref.ref(series) for series in ([previous, *previous.earlier()] if previous else [])]

    def earlier(self) -> List[JobSeries]:
        """Returns the task's earlier series that are still in use, newest first."""
        return [series for series in [reference() for reference in self._earlier] if series is not None]

    def add(self, job: Any) -> None:
        """The job must call this on its own thread."""
        self.latest = weakref.ref(job)
        self._worker = threading.current_thread()
        self._idle_since = getattr(self._worker, "idle_since", None)  # AnyIO replaces this object after each job.

    def is_abandoned(self) -> bool:
        """Returns True if the task has stopped waiting for a job that is still running."""
        job = self.latest()
        return (job is not None and job.cancelled() and self._worker.is_alive()
                and getattr(self._worker, "idle_since", None) is self._idle_since)


def _current_job() -> Any:
    """Returns the future of the job that this thread is running for AnyIO, or None."""
    if BACKEND not in sys.modules or type(threading.current_thread()).__module__ != BACKEND:
        return None
    frame = sys._getframe()
    while frame.f_back is not None:
        frame = frame.f_back
        if frame.f_code.co_name == "run" and frame.f_globals.get("__name__") == BACKEND:
            variables = frame.f_locals
            job = variables.get("future")
            if isinstance(variables, dict):  # Before Python 3.13, this is a copy that would keep the job alive.
                variables.clear()
            return job
    return None


def _task_of(job: Any) -> Optional[object]:
    """Returns the task that waits for the job, or None if that task has been canceled."""
    running = asyncio.current_task(job.get_loop())  # The task runs until it has added its callback to the future.
    callbacks = list(job._callbacks or ())
    if job.cancelled():
        return None
    return getattr(callbacks[0][0], "__self__", None) if callbacks else running


def current_series() -> Optional[JobSeries]:
    """Returns the object that stands for the calling thread in AnyIO's pool, or None on any other thread."""
    job = _current_job()
    series: Optional[JobSeries] = getattr(job, "_dexlock_series", None)
    if job is None or series is not None:
        return series
    task = _task_of(job)
    series = getattr(task, "_dexlock_series", None)
    if series is None or series.is_abandoned():
        series = JobSeries(series)
    series.add(job)
    for part in job, task or job:
        setattr(part, "_dexlock_series", series)
    return series


def is_used_by_abandoned_job(owner: object) -> bool:
    """Returns True if `owner` is an earlier series of the caller's task, and an abandoned job may be using its lock."""
    caller = current_series() if isinstance(owner, JobSeries) else None
    earlier: List[Any] = [] if caller is None else caller.earlier()
    return owner in earlier and any([series.is_abandoned() for series in earlier[:earlier.index(owner) + 1]])


def request_spare_thread(thread: object) -> Any:
    """Enlarges the pool while a job waits for a lock. Returns None, or a future that the job must cancel afterward.

    Otherwise, waiters could occupy all threads while the holder's request needs one to run its endpoint.
    """
    job = thread.latest() if isinstance(thread, JobSeries) else None
    return None if job is None or job.done() else asyncio.run_coroutine_threadsafe(_add_thread(), job.get_loop())


async def _add_thread() -> None:
    await asyncio.sleep(SPARE_THREAD_DELAY)
    limiter = getattr(importlib.import_module("anyio.to_thread"), "current_default_thread_limiter")()
    limiter.total_tokens += 1
    try:
        # AnyIO 3 leaves the task that it has just admitted in its queue, where that entry would block later tasks.
        queue = getattr(limiter, "_wait_queue", {})
        for task in [task for task, admitted in queue.items() if admitted.is_set()]:
            del queue[task]
        await asyncio.Event().wait()
    finally:
        limiter.total_tokens -= 1
