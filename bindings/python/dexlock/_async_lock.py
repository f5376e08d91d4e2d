"""A lock for asyncio."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import inspect
from types import TracebackType
from typing import Any, Awaitable, Callable, Optional, Type, TypeVar

from ._agent import Event, agent, checked
from ._errors import AlreadyDone, Busy, Error, Lost
from ._hold import Hold
from ._lock_base import LockBase

Function = TypeVar("Function", bound=Callable[..., Awaitable[Any]])


class AsyncLock(LockBase):
    """As Lock, for asyncio. `async with` cancels the task when the lock is lost, and raises Lost then.

    An object is held once at a time: let each task have its own.
    `on_lost` and `on_wanted` are called by the event loop; `on_wait` on a thread of its own.
    """

    lost: asyncio.Event  # from acquire() on; set when the lock is lost, not when it is released
    _task: Optional[asyncio.Task[Any]]  # to be cancelled at a loss

    async def acquire(self, blocking: bool = True, wait: Optional[float] = None) -> bool:
        """False: somebody else has it still. `wait`: instead of the lock's own. Other errors are raised."""
        try:
            await self._take(0 if not blocking else self.wait if wait is None else wait)
        except Busy:
            return False
        return True

    async def release(self) -> None:
        """Stop the work before. Raises Lost if the lock was lost meanwhile: others may have had it.

        After mark_done() also another Error: nobody may know that the job is done.
        """
        hold = self._hold
        if hold is None:
            raise RuntimeError("release of a lock that is not held: " + self.name)
        self._hold = None
        hold.begin_release()
        try:
            hold.on_released(await _answer(hold, "release", done=hold.job_done))
        except Error as error:
            hold.on_unconfirmed(error)
        finally:
            hold.forget()
        if hold.loss:
            raise Lost("the lock was lost: " + hold.loss)

    async def check(self, need: float = 0) -> None:
        """Raises Lost if it is not held for `need` more seconds. Call it before each step that matters."""
        hold = self._held()
        if not hold.lasts(need):
            try:
                hold.learn(await _answer(hold, "remaining"))
            except Error:
                pass  # it is lost, or what is known must do
        hold.require(need)

    async def fenced(self) -> None:
        """Records that `previous` surely works no more."""
        await _answer(self._held(), "fenced")

    async def store_value(self, text: str) -> None:
        """Stores a text with the lock, until a later holder stores another. read_value() has it."""
        await _answer(self._held(), "store_value", value=text)

    async def answer(self, text: str) -> None:
        """Is shown to whoever asks for the lock."""
        await _answer(self._held(), "answer", text=text)

    async def __aenter__(self) -> AsyncLock:
        await self._take(self.wait)
        self._task = asyncio.current_task()
        if self.lost.is_set():
            self._cancel_task()
        return self

    async def __aexit__(self, kind: Optional[Type[BaseException]], error: Optional[BaseException],
                        trace: Optional[TracebackType]) -> None:
        task, self._task = self._task, None
        others = 0  # who want the task cancelled, too
        if self._has_cancelled and hasattr(task, "uncancel"):  # Python 3.11
            others = task.uncancel()  # type: ignore[union-attr]
        if kind is None and self._hold is not None:
            self.mark_done()
        try:
            await self.release()
        except Error:
            if kind is None or (self._has_cancelled and kind is asyncio.CancelledError and not others):
                raise

    def __call__(self, function: Function) -> Function:
        """As a decorator: each call holds the lock by itself."""
        if not inspect.iscoroutinefunction(function):
            raise TypeError("AsyncLock is for an async def; use Lock for other functions")

        @functools.wraps(function)
        async def locked(*arguments: Any, **named: Any) -> Any:
            async with contextlib.AsyncExitStack() as held:
                try:
                    await held.enter_async_context(self._another())
                except AlreadyDone:
                    return None
                return await function(*arguments, **named)

        return locked  # type: ignore[return-value]

    def _begin_anew(self) -> None:
        super()._begin_anew()
        self._task = None
        self._has_cancelled = False

    def _cancel_task(self) -> None:
        if self._task is not None:
            self._has_cancelled = True
            self._task.cancel()

    async def _take(self, wait: Optional[float]) -> None:
        if self._hold is not None:
            raise RuntimeError("this object has the lock already; let each task have its own: " + self.name)
        self._begin_anew()
        loop = asyncio.get_running_loop()
        settled = asyncio.Event()
        lost = self.lost = asyncio.Event()

        def on_loss(why: str) -> None:
            lost.set()
            if self.lost is lost:
                self._cancel_task()
            if self._on_lost is not None:
                self._on_lost(why)

        hold = Hold(agent(), lambda: _soon(loop, settled.set), lambda why: _soon(loop, on_loss, why), self._on_wait)
        try:
            hold.begin(self._request(wait))
            await settled.wait()
        except BaseException:  # the task is cancelled, most likely
            hold.cancel()
            raise
        self._hold = hold.granted()
        if self._on_wanted is not None:
            self._hold.listen(functools.partial(_soon, loop, self._on_wanted))


def _soon(loop: asyncio.AbstractEventLoop, call: Callable[..., None], *arguments: Any) -> None:
    try:
        loop.call_soon_threadsafe(call, *arguments)
    except RuntimeError:
        pass  # it is closed: nobody waits there any more


async def _answer(hold: Hold, do: str, **keys: Any) -> Event:
    loop = asyncio.get_running_loop()
    answered = asyncio.Event()
    answers = []

    def on_event(event: Event) -> None:
        answers.append(event)
        _soon(loop, answered.set)

    number = hold.ask(do, on_event, **keys)
    try:
        await answered.wait()
    finally:
        hold.agent.forget(number)
    return checked(answers[0])
