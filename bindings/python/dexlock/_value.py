"""The text that a holder has stored with a lock, as anybody may read it."""

from __future__ import annotations

from typing import NamedTuple, Optional

from ._agent import Event
from ._calls import call, call_async
from ._connection import Connected


class StoredValue(NamedTuple):
    text: str
    token: int  # of the holder that stored it
    by_holder: bool  # which has the lock still


class ValueCalls(Connected):

    def read_value(self, name: str) -> Optional[StoredValue]:
        """Returns the lock's latest value from a majority of the lock servers, or None if none was ever stored."""
        return _stored_value(call(self._connection.agent(), "read_value", name=name))

    async def read_value_async(self, name: str) -> Optional[StoredValue]:
        """read_value() for asyncio."""
        return _stored_value(await call_async(await self._connection.agent_async(), "read_value", name=name))


def _stored_value(answer: Event) -> Optional[StoredValue]:
    if answer["value"] is None:
        return None
    return StoredValue(answer["value"], answer["token"], answer["by_holder"])
