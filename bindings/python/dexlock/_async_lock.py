"""A lock for asyncio."""

from __future__ import annotations

import functools
import inspect
import subprocess
import time
from types import TracebackType
from typing import Any, Awaitable, Callable, Optional, Set, Type, TypeVar

from . import _arguments
from ._calls import AsyncFlag, call_soon, wait_for_async
from ._claim import Claim, Scope, anchored, scope_of_block, scope_of_call
from ._cleanup import Guard
from ._errors import AlreadyDone, Busy, Error, Lost
from ._handlers import reraise_if_from_handler
from ._hold import Hold
from ._interrupt import interrupt_in_time, prepare_main_thread, raise_if_interrupted
from ._lazy import asyncio
from ._lock_base import SELF_WAIT, LockBase, calls_here
from ._run import Command, Run
from ._turns import Turns
from ._work import TaskWork

Function = TypeVar("Function", bound=Callable[..., Awaitable[Any]])

_callback_tasks: Set[asyncio.Future[Any]] = set()  # The event loop keeps only weak references to tasks.


class AsyncLock(LockBase):
    """A Lock for asyncio. If the lock is lost, `async with` cancels the task and raises Lost.

    After a cancellation, the lock stays held until the threads and child processes that the block started have ended.
    Tasks that share one object take turns. The event loop calls `on_lost` and `on_wanted`, which may be coroutine
    functions. `on_wait` is called on another thread.
    """

    _AWAITS_CALLBACKS = True

    _lost: Optional[asyncio.Event]

    @property
    def lost(self) -> asyncio.Event:
        """This event is set when the lock is lost, but not when it is released. Each acquisition has a new one."""
        active = self._active()
        if active._lost is None:
            active._lost = asyncio.Event()
        return active._lost

    @lost.setter
    def lost(self, event: asyncio.Event) -> None:
        self._lost = event

    async def acquire(self, blocking: bool = True, wait: Optional[float] = None, *,
                      timeout: Optional[float] = None) -> bool:
        """Returns False if another client still holds the lock. Any other failure raises an Error.

        `wait` overrides the lock's own. `timeout` is another name for it.
        """
        scope = scope_of_call()
        try:
            with Guard(scope.undo):
                await self._take(scope, _arguments.wait_of_call(blocking, wait, timeout, self.wait))
            return True
        except BaseException as error:
            scope.undo()
            if not isinstance(error, Busy):
                raise
            reraise_if_from_handler()
            return False

    async def release(self) -> None:
        """Releases the lock. Stop the work first. Raises Lost if the lock was lost while it was held.

        After mark_done(), any other Error means that the job may not have been recorded as done.
        """
        scope = None
        try:
            scope = self._scope_to_end()
            with Guard(scope.end):
                hold = self._begin_release(scope)
                if hold is not None:
                    await hold.release_async()
                scope.end()
        except BaseException:
            (scope or self._scope_to_end()).end()
            raise
        if hold is not None and hold.loss:
            raise Lost("the lock was lost: " + hold.loss)

    async def check(self, need: float = 0) -> None:
        """Raises Lost unless the lease lasts `need` more seconds. Call this before each critical step."""
        hold = self._held()
        if not hold.lasts(need) and not hold.loss:
            try:
                hold.learn(await hold.call_async("remaining", expected=0))
            except Error:  # The lock is lost, or the known deadline must do.
                reraise_if_from_handler()
        hold.require(need)

    async def run(self, args: Command, **options: Any) -> subprocess.CompletedProcess[Any]:
        """Works like Lock.run(). A cancellation takes effect when the command's processes have been stopped."""
        run = Run(self._active(), args, **options)
        await run.wait_async()
        await self.check()
        return run.result()

    async def fenced(self) -> None:
        """Records that the previous holder (`previous`) has been stopped."""
        await self._held().call_async("fenced")

    async def store_value(self, text: str) -> None:
        """Stores a string with the lock until a holder replaces it. Use read_value() to read it."""
        await self._held().call_async("store_value", value=text)

    async def answer(self, text: str) -> None:
        """Sets the reply that is shown to clients that ask for the lock."""
        await self._held().call_async("answer", text=text)

    async def __aenter__(self) -> AsyncLock:
        scope = scope_of_block(self)
        try:
            if scope.owner.is_main_thread:
                prepare_main_thread()
            with Guard(scope.undo):
                hold = await self._take(scope, self.wait)
            hold.work = TaskWork()
            hold.is_in_block = True
            if self._lost is not None and self._lost.is_set():
                scope.cancel_task()
            return self
        except BaseException:
            scope.undo()
            raise

    @anchored
    async def __aexit__(self, kind: Optional[Type[BaseException]], error: Optional[BaseException],
                        trace: Optional[TracebackType]) -> None:
        scope, is_canceled = None, False
        try:
            scope = self._scope_to_end()
            is_canceled = scope.uncancel_task()
            hold = scope.last_hold()
            if hold is not None:
                hold.note_outcome(error)
            await self.release()
        except BaseException as failure:
            (scope or self._scope_to_end()).end()
            if not isinstance(failure, Error) or error is None:
                raise
            reraise_if_from_handler()
        raise_if_interrupted(scope, error, is_canceled)

    def __call__(self, function: Function) -> Function:
        """Decorates a function so that each call acquires and releases the lock."""
        if not inspect.iscoroutinefunction(function):
            raise TypeError("AsyncLock is for an async def; use Lock for other functions")

        @functools.wraps(function)
        async def locked(*arguments: Any, **named: Any) -> Any:
            call, outer_calls = None, calls_here.get()
            try:
                async with self._copy_for_call() as call:
                    try:
                        calls_here.set((*outer_calls, call))
                        return await function(*arguments, **named)
                    finally:
                        calls_here.set(outer_calls)
            except AlreadyDone:
                if call is not None:
                    raise
                reraise_if_from_handler()
                return None

        return locked  # type: ignore[return-value]

    def _begin_anew(self, turns: Optional[Turns] = None) -> None:
        super()._begin_anew(turns)
        self._lost = None

    async def _take(self, scope: Scope, wait: Optional[float]) -> Hold:
        """After an exception, the caller must undo the scope."""
        self._prepare()
        if wait == -1:
            _arguments.warn("wait=-1 waits indefinitely, as it does for Lock; pass None for that, or 0 not to wait")
        woken = AsyncFlag()
        claim = Claim(scope, self._turns, woken.set)
        wait = _arguments.wait_seconds(wait)
        waits_for_itself = self._waits_for_itself(wait, blocks_thread=False)
        wait = SELF_WAIT if waits_for_itself else wait
        holder = self._claim
        if holder is not None and holder.owner.is_caller():
            raise RuntimeError("this task already holds the lock through this object: " + self.name)
        began = time.monotonic()
        try:
            self._turns.join(claim)
            while self._turns.first() is not claim:
                await woken.wait(self._turn_pause(wait, began, "task"))
            hold = await self._ask(claim, self._rest_of(wait, began))
        except Busy as busy:
            self._on_busy(busy, waits_for_itself)
            raise
        self._note_acquired(claim, hold)
        if self._on_wanted is not None:
            hold.listen(functools.partial(call_soon, asyncio.get_running_loop(), _run_callback, self._on_wanted))
        return hold

    async def _ask(self, claim: Claim, wait: Optional[float]) -> Hold:
        agent = await self._connection.agent_async()
        loop = asyncio.get_running_loop()
        settled = AsyncFlag()
        lost = self._lost = asyncio.Event()
        scopes = claim.scopes

        def on_loss(ended: Hold) -> None:
            lost.set()
            if ended.is_in_block:
                for scope in scopes.copy():
                    scope.cancel_task()
            if self._on_lost is not None:
                _run_callback(self._on_lost, ended.loss)

        def tell_lost(ended: Hold) -> None:
            call_soon(loop, on_loss, ended)
            for scope in scopes.copy():
                if scope.is_block:  # A block that never awaits keeps the loop from canceling it.
                    interrupt_in_time(scope, scopes, ended)

        hold = claim.hold = Hold(agent, scopes, settled.set, tell_lost, self._on_wait)
        hold.begin(self._request(wait, blocks_thread=False))
        await wait_for_async(settled, hold.agent, wait)
        hold.granted()
        if self._decorator is not None:
            self._decorator._lost = lost
        return hold


def _run_callback(callback: Callable[[Any], object], argument: object) -> None:
    result = callback(argument)
    if inspect.isawaitable(result):
        task = asyncio.ensure_future(result)
        _callback_tasks.add(task)
        task.add_done_callback(_callback_tasks.discard)
