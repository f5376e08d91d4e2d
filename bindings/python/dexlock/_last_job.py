"""The outcome that the last job stored with its lock."""

from __future__ import annotations

from typing import NamedTuple, Optional

from ._agent import Event
from ._calls import call, call_async
from ._connection import Connected


class LastJob(NamedTuple):
    """Times are in seconds. They come from time.time() on the hosts that ran the jobs."""
    token: int
    exit_status: int
    succeeded: bool
    host: str
    started: float
    duration: float
    last_success: Optional[float]  # This is when the latest successful job ended.


class JobCalls(Connected):

    def last_job(self, name: str) -> Optional[LastJob]:
        """Returns the outcome of the last `dex-lock run` or lock with `record_outcome`, or None if there is none."""
        return _last_job(call(self._connection.agent(), "last_job", name=name))

    async def last_job_async(self, name: str) -> Optional[LastJob]:
        """last_job() for asyncio."""
        return _last_job(await call_async(await self._connection.agent_async(), "last_job", name=name))


def _last_job(answer: Event) -> Optional[LastJob]:
    job = answer["job"]
    if job is None:
        return None
    success = job["last_success_ms"]
    return LastJob(job["token"], job["exit_status"], job["succeeded"], job["host"], job["started_ms"] / 1000,
                   job["duration_ms"] / 1000, None if success is None else success / 1000)
