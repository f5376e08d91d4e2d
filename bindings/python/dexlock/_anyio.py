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
from typing import Any, Optional

from ._lazy import asyncio

BACKEND = "anyio._backends._asyncio"
# The pool gets another thread once a job has waited this long for a lock.
SPARE_THREAD_DELAY = 0.1  # seconds


class JobSeries:
    """The jobs of one task that have used a lock. The task and the futures of these jobs refer to their series."""

    def __init__(self, job: Any) -> None:
        self.latest = weakref.ref(job)

    def is_abandoned(self) -> bool:
        """Returns True if the task has stopped waiting for a job, which may then run concurrently with later ones."""
        job = self.latest()
        return job is not None and job.cancelled()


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
        series = JobSeries(job)
    series.latest = weakref.ref(job)
    for part in job, task or job:
        setattr(part, "_dexlock_series", series)
    return series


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
