"""Waiting for the agent's answers, in a thread or in asyncio, without hanging if the agent stops responding."""

from __future__ import annotations

import functools
import time
from typing import Any, Callable, List, Optional

from ._agent import Agent, Event, checked
from ._cleanup import Guard
from ._errors import Error
from ._flag import Flag
from ._handlers import reraise_if_from_handler
from ._lazy import asyncio
from ._threads import start_thread

USUAL_ANSWER_TIME = 5.0  # seconds
PING_PERIOD = 0.25  # seconds
SILENT_PERIODS_MAX = 12


class Watchdog:
    """Checks that the agent is alive once an answer is overdue.

    The agent enforces time limits itself, and it may exceed one to take over from a dead holder. The watchdog
    therefore gives up only on an agent that is silent. It counts periods instead of time, because this process may have
    been the one that was paused.
    """

    def __init__(self, agent: Agent, expected: Optional[float]) -> None:
        self._agent = agent
        self._due = None if expected is None else time.monotonic() + expected
        self._events = -1
        self._silent_periods = 0

    def pause(self) -> Optional[float]:
        """Returns the number of seconds until check() should be called."""
        return None if self._due is None else max(self._due - time.monotonic(), PING_PERIOD)

    def check(self) -> None:
        events = self._agent.events_received
        self._silent_periods = self._silent_periods + 1 if events == self._events else 0
        self._events = events
        if self._silent_periods >= SILENT_PERIODS_MAX:
            raise Error("dex-lock agent does not respond; check whether that process is stopped or starved of CPU")
        self._agent.ping()


def wait_for(answered: Flag, agent: Agent, expected: Optional[float]) -> None:
    """`expected` is the time that the agent should need, or None if it may take any time."""
    if answered.is_set:
        return
    watchdog = Watchdog(agent, expected)
    while not answered.wait(watchdog.pause()):
        watchdog.check()


def call_soon(loop: asyncio.AbstractEventLoop, function: Callable[..., object], *arguments: Any) -> None:
    try:
        if asyncio._get_running_loop() is loop:
            loop.call_soon(function, *arguments)  # The other method discards any OSError, even a signal handler's.
        else:
            loop.call_soon_threadsafe(function, *arguments)
    except RuntimeError:  # The loop is closed, so no task is waiting.
        reraise_if_from_handler()


class AsyncFlag:
    """An event that any thread may set, and that one task awaits."""

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._changed = asyncio.Event()
        self._is_set = False

    def set(self) -> None:
        self._is_set = True
        call_soon(self._loop, self._changed.set)

    async def wait(self, seconds: Optional[float]) -> bool:
        timer = None if seconds is None else self._loop.call_later(seconds, self._changed.set)
        try:
            await self._changed.wait()
        finally:
            if timer is not None:
                timer.cancel()
        self._changed.clear()
        return self._is_set


async def wait_for_async(answered: AsyncFlag, agent: Agent, expected: Optional[float]) -> None:
    watchdog = Watchdog(agent, expected)
    while not await answered.wait(watchdog.pause()):
        watchdog.check()


async def call_on_thread(function: Callable[[], object]) -> None:
    """The event loop's executor is not used, because its threads may all be waiting for the caller."""
    finished = AsyncFlag()
    errors: List[BaseException] = []

    def run() -> None:
        try:
            function()
        except BaseException as error:
            errors.append(error)
        finished.set()

    start_thread("dex-lock call", run)
    await finished.wait(None)
    if errors:
        raise errors.pop()


def _collector(agent: Agent, number: int, answers: List[Event], wake: Callable[[], None]) -> Callable[[Event], None]:
    """Returns a callback that stores the answer and closes the request.

    A release that waits for children ends the caller's wait. It stays open, so that the agent is not retired.
    """
    def on_event(event: Event) -> None:
        answers.append(event)
        if event["event"] != "waiting":
            agent.forget_call(number)
        wake()

    return on_event


def send(agent: Agent, do: str, **keys: Any) -> None:
    """Sends a request without waiting. The agent is kept until it has replied."""
    number = agent.new_id()
    agent.ask(number, do, _collector(agent, number, [], lambda: None), **keys)


def call(agent: Agent, do: str, expected: float = USUAL_ANSWER_TIME, **keys: Any) -> Event:
    """Returns the answer to a request, or raises its refusal."""
    number = agent.new_id()
    answers: List[Event] = []
    answered = Flag()
    with Guard(functools.partial(agent.forget, number)):
        agent.ask(number, do, _collector(agent, number, answers, answered.set), **keys)
        wait_for(answered, agent, expected)
    return checked(answers[0])


def call_release(agent: Agent, keys: bytes) -> Event:
    """Does the same as call() for a release, whose reply this thread may read itself."""
    number = agent.new_id()
    answers: List[Event] = []
    answered = Flag()
    try:  # A Guard would slow every release down, and only save a table entry after a second interruption.
        agent.ask_encoded(number, "release", _collector(agent, number, answers, answered.set), keys)
        agent.read_reply(number, answered)
        wait_for(answered, agent, USUAL_ANSWER_TIME)
    except BaseException:
        agent.forget(number)
        raise
    return checked(answers[0])


async def call_release_async(agent: Agent, keys: bytes) -> Event:
    number = agent.new_id()
    answers: List[Event] = []
    answered = AsyncFlag()
    try:
        agent.ask_encoded(number, "release", _collector(agent, number, answers, answered.set), keys)
        await wait_for_async(answered, agent, USUAL_ANSWER_TIME)
    except BaseException:
        agent.forget(number)
        raise
    return checked(answers[0])


def call_briefly(agent: Agent, do: str, limit: float, **keys: Any) -> Optional[Event]:
    """Returns the event that answers a request within `limit` seconds, if there is one."""
    number = agent.new_id()
    answers: List[Event] = []
    answered = Flag()
    with Guard(functools.partial(agent.forget, number)):
        agent.ask(number, do, _collector(agent, number, answers, answered.set), **keys)
        answered.wait(limit)
        agent.forget(number)
    return answers[0] if answers else None


async def call_async(agent: Agent, do: str, expected: float = USUAL_ANSWER_TIME, **keys: Any) -> Event:
    number = agent.new_id()
    answers: List[Event] = []
    answered = AsyncFlag()
    with Guard(functools.partial(agent.forget, number)):
        agent.ask(number, do, _collector(agent, number, answers, answered.set), **keys)
        await wait_for_async(answered, agent, expected)
    return checked(answers[0])
