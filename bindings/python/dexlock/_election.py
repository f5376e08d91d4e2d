"""Who holds a lock and has said with store_value() where it is found: the leader."""

from __future__ import annotations

import asyncio
import queue
from typing import AsyncGenerator, Iterator, NamedTuple, Optional

from ._agent import Event, agent, checked
from ._calls import call_soon


class Leader(NamedTuple):
    value: str  # what it said of itself
    token: int  # each leader has a higher one than all before


def observe(name: str) -> Iterator[Optional[Leader]]:
    """Yields the current leader, then each new one. Yields None if there is none or it has stored no value yet."""
    asked = agent()
    number = asked.new_id()
    events: queue.Queue[Event] = queue.Queue()  # SimpleQueue would block all greenlets under eventlet.
    try:
        asked.ask(number, "observe", events.put, name=name)
        while True:
            yield _leader(events.get())
    finally:
        asked.forget(number)
        asked.notify("cancel", request=number)


async def observe_async(name: str) -> AsyncGenerator[Optional[Leader], None]:
    """observe() for asyncio."""
    asked = agent()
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
