"""Keeps AnyIO's thread pool working while its jobs use locks. FastAPI runs synchronous dependencies there.

Waiters could take every thread, although the holder's request needs one for its endpoint. And FastAPI never exits the
dependency of a canceled request, so its block ends only when the generator is freed.
"""

from __future__ import annotations

import gc
import importlib
import sys
import time
from typing import TYPE_CHECKING, Any, Dict, List

from ._handlers import reraise_if_from_handler
from ._lazy import asyncio

if TYPE_CHECKING:
    from ._claim import Claim

CHECK_PERIOD = 0.1  # seconds
FLUSH_PERIOD = 1.0  # seconds
COLLECTION_PERIOD = 10.0  # seconds, at most
COLLECTION_SHARE = 0.05  # Collections are more frequent if they take less than this share of the time.

_pools: Dict[object, _Pool] = {}  # The key is the pool's limiter, of which each event loop has one.
_collection_time = 0.0  # The latest collection took this many seconds of processor time.


def announce_to_pool(claim: Claim) -> bool:
    """Returns False if the caller is not a job of AnyIO's pool."""
    if "anyio" not in sys.modules or claim.owner.task is not None or claim.owner.is_main_thread:
        return False
    from_thread: Any = importlib.import_module("anyio.from_thread")
    try:
        from_thread.run(_add_claim, claim)
    except RuntimeError:
        reraise_if_from_handler()
        return False
    return True


async def _add_claim(claim: Claim) -> None:
    importlib.import_module("anyio.to_thread")
    anyio: Any = sys.modules["anyio"]
    limiter = anyio.to_thread.current_default_thread_limiter()
    if limiter not in _pools:
        _pools[limiter] = _Pool(anyio, limiter)
    _pools[limiter].claims[claim] = time.monotonic()


def _collect() -> None:
    global _collection_time
    began = time.thread_time()
    gc.collect()
    _collection_time = time.thread_time() - began


class _Pool:
    """Runs on the event loop for as long as the pool's jobs have claims."""

    def __init__(self, anyio: Any, limiter: Any) -> None:
        self.claims: Dict[Claim, float] = {}  # The value is the last time at which the claim was not held.
        self._anyio = anyio
        self._limiter = limiter
        self._limit = self._last_total = limiter.total_tokens
        self._flushed_at = self._collected_at = 0.0
        try:
            self._task = asyncio.get_running_loop().create_task(self._supervise())
        except RuntimeError:
            sys.modules["trio"].lowlevel.spawn_system_task(self._supervise)

    async def _supervise(self) -> None:
        try:
            while self.claims or self._last_total != self._limit:
                await self._anyio.sleep(CHECK_PERIOD)
                now = time.monotonic()
                self.claims = {claim: since if claim.is_held else now for claim, since in self.claims.items()
                               if claim.scopes and (claim.owner.outlives_job or not claim.is_held)}
                self._resize(sum([not claim.is_held for claim in self.claims]))
                await self._free_dropped_generators([now - since for since in self.claims.values()], now)
        finally:
            del _pools[self._limiter]

    def _resize(self, waiters: int) -> None:
        """Adds a thread for each waiter.

        If AnyIO 3 raises a limit while jobs are queued, it leaves their entries in the queue, where they block later
        jobs. Only another raise admits those, and the entries remain forever if the limit drops meanwhile.
        """
        state = self._limiter.statistics()
        if state.total_tokens != self._last_total:  # The program has set a new limit.
            self._limit = state.total_tokens
        total = self._limit + waiters
        if state.tasks_waiting:
            unused = max(0, total - state.borrowed_tokens)
            total = max(total, state.total_tokens)
            self._limiter.total_tokens = max(1, total - unused)
        self._limiter.total_tokens = self._last_total = total

    async def _free_dropped_generators(self, ages: List[float], now: float) -> None:
        """An idle worker may refer to its last job, and an idle program never collects its reference cycles."""
        age = max(ages, default=0)
        if min(age, now - self._flushed_at) >= FLUSH_PERIOD:
            self._flushed_at = now
            collects = min(age, now - self._collected_at) >= min(_collection_time / COLLECTION_SHARE, COLLECTION_PERIOD)
            if collects:
                self._collected_at = now
            await self._anyio.to_thread.run_sync(_collect if collects else int, limiter=self._anyio.CapacityLimiter(1))
