"""Who holds a lock and has said with store_value() where it is found: the leader."""

from __future__ import annotations

import collections
from typing import AsyncGenerator, Deque, Iterator, NamedTuple, Optional

from ._agent import Event, checked
from ._calls import call_soon
from ._cleanup import reference_to, watch
from ._connection import Connected
from ._flag import Flag
from ._lazy import asyncio


class Leader(NamedTuple):
    value: str  # what it said of itself
    token: int  # each leader has a higher one than all before


class ElectionCalls(Connected):

    def observe(self, name: str) -> Iterator[Optional[Leader]]:
        """Yields the current leader, then each new one. Yields None if there is none or it has stored no value."""
        asked = self._connection.agent()
        number = asked.new_id()
        events: Deque[Event] = collections.deque()
        changed = Flag()

        def on_event(event: Event) -> None:
            events.append(event)
            changed.set()

        def cancel() -> None:
            asked.notify("cancel", request=number)
            asked.forget(number)

        # A `finally` block would run in the generator's finalizer, where an exception from a signal handler is lost.
        anchor = Flag()
        watch(reference_to(anchor), cancel)
        asked.ask(number, "observe", on_event, name=name)
        while True:
            changed.is_set = False
            while events:
                yield _leader(events.popleft())
            changed.wait(None)

    async def observe_async(self, name: str) -> AsyncGenerator[Optional[Leader], None]:
        """observe() for asyncio."""
        asked = await self._connection.agent_async()
        number = asked.new_id()
        loop = asyncio.get_running_loop()
        events: asyncio.Queue[Event] = asyncio.Queue()
        try:
            asked.ask(number, "observe", lambda event: call_soon(loop, events.put_nowait, event), name=name)
            while True:
                yield _leader(await events.get())
        finally:
            asked.forget(number)
            asked.notify("cancel", request=number)


def _leader(event: Event) -> Optional[Leader]:
    checked(event)
    return None if event["value"] is None else Leader(event["value"], event["token"])
