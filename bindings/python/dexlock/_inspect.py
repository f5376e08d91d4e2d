"""Shows who holds a lock and who waits for it, without acquiring it."""

from __future__ import annotations

from typing import Any, Dict, List, NamedTuple, Optional

from ._agent import Event
from ._calls import call, call_async
from ._connection import Connected
from ._reservations import Reservation, _reservations


class HolderInfo(NamedTuple):
    """Times are in seconds. A holder that has crashed is listed until another client takes over."""
    token: int
    who: str  # This describes the holder as "user@host pid PID COMMAND".
    shared: bool
    permits: Optional[int]  # `permits` and `of` are None unless the lock is a semaphore.
    of: Optional[int]
    timeout: float
    since: Optional[float]  # The time of the grant is comparable with time.time(). Plain SSH servers do not keep it.
    silent_for: Optional[float]  # The store has received no renewal for this long. It may not know that of each holder.
    stand_in: bool  # No client has this lease. It covers one that the store may have forgotten, as after a failover.


class WaiterInfo(NamedTuple):
    who: str
    shared: bool
    permits: Optional[int]
    of: Optional[int]


class LockInfo(NamedTuple):
    holders: List[HolderInfo]  # This is empty if no client holds the lock.
    waiters: List[WaiterInfo]  # These are the first 64 or so, in order. Plain SSH servers may not list them.
    waiter_count: int  # This includes the waiters that are not listed.
    reservations: List[Reservation]
    closed: Optional[str]  # This is None unless the lock grants nothing, as when it is frozen.


class InspectionCalls(Connected):

    def inspect(self, name: str) -> LockInfo:
        """Returns the holders and waiters of a lock. It acquires nothing, and creates nothing in the store.

        The result may be outdated when you receive it, so use it for status pages and logs. Only acquiring the lock
        keeps other clients out. The call raises NoMajority if too few servers answer, and Error if the lock is damaged
        or has moved, or if the store was reset or belongs to another group. Only a host that has taken a lock
        there, or a client that names its group, can recognize a reset that precedes its first call.
        """
        return _lock_info(name, call(self._connection.agent(), "inspect", name=name))

    async def inspect_async(self, name: str) -> LockInfo:
        """inspect() for asyncio."""
        return _lock_info(name, await call_async(await self._connection.agent_async(), "inspect", name=name))


def _lock_info(name: str, answer: Event) -> LockInfo:
    return LockInfo([_holder(fields) for fields in answer["holders"]],
                    [_waiter(fields) for fields in answer["waiters"]], answer["waiter_count"],
                    _reservations(name, answer), answer["closed"])


def _waiter(fields: Dict[str, Any]) -> WaiterInfo:
    return WaiterInfo(fields["who"], fields["mode"] == "shared", fields.get("permits"), fields.get("of"))


def _holder(fields: Dict[str, Any]) -> HolderInfo:
    return HolderInfo(fields["token"], *_waiter(fields), fields["timeout_ms"] / 1000, _seconds(fields["since_ms"]),
                      _seconds(fields["silent_ms"]), fields["stand_in"])


def _seconds(milliseconds: Optional[int]) -> Optional[float]:
    return None if milliseconds is None else milliseconds / 1000
