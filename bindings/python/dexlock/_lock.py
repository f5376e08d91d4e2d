"""A lock like threading.Lock, on many hosts at once."""

from __future__ import annotations

import functools
import inspect
import os
import subprocess
import sys
import threading
import time
from types import TracebackType
from typing import Any, Callable, Optional, Type, TypeVar

from . import _arguments
from ._anyio import announce_to_pool
from ._calls import call_soon
from ._claim import Claim, Scope, anchored, scope_of_block, scope_of_call
from ._cleanup import Guard
from ._errors import AlreadyDone, Busy, Error, Lost
from ._flag import Flag
from ._handlers import reraise_if_from_handler
from ._hold import Hold, Wanted
from ._interrupt import interrupt_in_time, prepare_main_thread, raise_if_interrupted
from ._lazy import asyncio
from ._lock_base import SELF_WAIT, LockBase, calls_here
from ._owners import Scopes
from ._run import Command, Run
from ._threads import call_shielded, start_thread
from ._turns import Turns
from ._work import TaskWork, Work, note_request

SomeLock = TypeVar("SomeLock", bound="Lock")
Function = TypeVar("Function", bound=Callable[..., Any])


class Lock(LockBase):
    """A distributed lock. Threads that share one Lock object hold it one at a time.

    If the lock is lost, a `with` block is interrupted before the next holder can start, and raises Lost. In asyncio,
    its task is canceled. After a fork, the parent still holds the lock. The child can acquire it separately.
    `on_lost` and `on_wanted` are called on separate threads.
    """

    @property
    def lost(self) -> threading.Event:
        """This event is set when the lock is lost, but not when it is released."""
        return self._active()._lost

    @lost.setter
    def lost(self, event: threading.Event) -> None:
        self._lost = event

    def acquire(self, blocking: bool = True, wait: Optional[float] = None, *, timeout: Optional[float] = None) -> bool:
        """Returns False if another client still holds the lock. Any other failure raises an Error.

        `wait` overrides the lock's own. `timeout` is another name for it, as in threading.Lock.
        """
        scope = scope_of_call()
        try:
            with Guard(scope.undo):
                self._take(scope, _arguments.wait_of_call(blocking, wait, timeout, self.wait))
            return True
        except BaseException as error:
            scope.undo()
            if not isinstance(error, Busy):
                raise
            reraise_if_from_handler()
            return False

    def release(self) -> None:
        """Releases the lock. Stop the work first. Raises Lost if the lock was lost while it was held.

        After mark_done(), any other Error means that the job may not have been recorded as done.
        """
        scope = None
        try:
            scope = self._scope_to_end()
            if scope.anchor is not None:
                self._release(scope)
            else:
                with Guard(scope.end):
                    self._release(scope)
        except BaseException:
            (scope or self._scope_to_end()).end()
            raise

    def check(self, need: float = 0) -> None:
        """Raises Lost unless the lease lasts `need` more seconds. Call this before each critical step."""
        hold = self._held()
        if not hold.lasts(need):
            hold.refresh()
        hold.require(need)

    def run(self, args: Command, **options: Any) -> subprocess.CompletedProcess[Any]:
        """Works like subprocess.run(), but stops the command and its descendants and raises Lost if the lock is lost.

        The options are check, timeout, input, capture_output, stdin, stdout, stderr, text, encoding, errors, cwd and
        env. None of the command's processes is left when the call returns or raises.
        """
        run = Run(self._active(), args, **options)
        run.wait()
        self.check()
        return run.result()

    def fenced(self) -> None:
        """Records that the previous holder (`previous`) has been stopped."""
        self._held().call("fenced")

    def store_value(self, text: str) -> None:
        """Stores a string with the lock until a holder replaces it. Use read_value() to read it."""
        self._held().call("store_value", value=text)

    def answer(self, text: str) -> None:
        """Sets the reply that is shown to clients that ask for the lock."""
        self._held().call("answer", text=text)

    def __enter__(self: SomeLock) -> SomeLock:
        scope = scope_of_block(self)
        try:
            if scope.owner.is_main_thread:
                prepare_main_thread()
            if scope.anchor is not None:
                self._take(scope, self.wait)
            else:
                with Guard(scope.undo):
                    self._take(scope, self.wait)
            hold = scope.last_hold()
            if hold is not None:
                if scope.owner.task is not None and asyncio.isfuture(scope.owner.task):
                    hold.work = TaskWork()
                hold.is_in_block = True
            return self
        except BaseException:
            scope.undo()
            raise

    @anchored
    def __exit__(self, kind: Optional[Type[BaseException]], error: Optional[BaseException],
                 trace: Optional[TracebackType]) -> None:
        scope, is_canceled = None, False
        try:
            scope = self._scope_to_end()
            is_canceled = scope.uncancel_task()
            hold = scope.last_hold()
            if hold is not None:
                hold.note_outcome(error)
            self.release()
        except BaseException as failure:
            (scope or self._scope_to_end()).end()
            if not isinstance(failure, Error) or error is None:
                raise
            reraise_if_from_handler()
        raise_if_interrupted(scope, error, is_canceled)

    def __call__(self, function: Function) -> Function:
        """Decorates a function so that each call acquires and releases the lock."""
        if (inspect.iscoroutinefunction(function) or inspect.isgeneratorfunction(function)
                or inspect.isasyncgenfunction(function)):
            raise TypeError("this function returns before its body runs, so the lock would be released too early; "
                            "take the lock inside it, or use AsyncLock for an async def")

        @functools.wraps(function)
        def call_with_lock(*arguments: Any, **named: Any) -> Any:
            call, outer_calls = None, calls_here.get()
            try:
                with self._copy_for_call() as call:
                    try:
                        calls_here.set((*outer_calls, call))
                        return function(*arguments, **named)
                    finally:
                        calls_here.set(outer_calls)
            except AlreadyDone:
                if call is not None:
                    raise
                reraise_if_from_handler()
                return None

        return call_with_lock  # type: ignore[return-value]

    def _begin_anew(self, turns: Optional[Turns] = None) -> None:
        super()._begin_anew(turns)
        self._lost = threading.Event()

    def _time_left(self, hold: Hold) -> float:
        if hold.remaining() <= 0:
            hold.refresh()  # Under gevent, no renewals are read while the work keeps the processor.
        return hold.remaining()

    def _release(self, scope: Scope) -> None:
        is_inherited = self._is_parents() if scope.claim is None else scope.claim.owner.process != os.getpid()
        hold = None if is_inherited else self._begin_release(scope)
        if hold is not None:
            hold.release()
        scope.end()
        if hold is not None and hold.loss:
            raise Lost("the lock was lost: " + hold.loss)

    def _take(self, scope: Scope, wait: Optional[float]) -> None:
        """After an exception, the caller must undo the scope."""
        self._prepare()
        woken = Flag()
        claim = Claim(scope, self._turns, woken.set)
        wait = _arguments.wait_seconds(wait)
        waits_for_itself = self._waits_for_itself(wait, blocks_thread=True)
        wait = SELF_WAIT if waits_for_itself else wait
        began = time.monotonic()
        if "anyio" in sys.modules:
            note_request(claim, self._names())
        is_dependency = announce_to_pool(claim) and claim.owner.outlives_job
        try:
            self._turns.join(claim)
            while self._turns.first() is not claim:
                woken.wait(self._turn_pause(wait, began, "thread"))
            hold = self._ask(claim, self._rest_of(wait, began))
        except Busy as busy:
            self._on_busy(busy, waits_for_itself)
            raise
        if is_dependency:
            hold.work = Work()

    def _ask(self, claim: Claim, wait: Optional[float]) -> Hold:
        settled = Flag()
        if self._lost.is_set():
            call_shielded(self._lost.clear)
        hold = claim.hold = Hold(self._connection.agent(), claim.scopes, settled.set,
                                 functools.partial(self._tell_lost, claim.scopes), self._on_wait)
        hold.begin(self._request(wait, blocks_thread=True))
        hold.wait(settled, wait)
        hold.granted()
        if self._decorator is not None and not hold.loss and self._decorator._lost.is_set():
            call_shielded(self._decorator._lost.clear)
        self._note_acquired(claim, hold)
        hold.listen(self._tell_wanted)
        return hold

    def _tell_lost(self, scopes: Scopes, hold: Hold) -> None:
        self._lost.set()
        if self._decorator is not None:
            self._decorator._lost.set()
        if self._on_lost is not None:
            start_thread("dex-lock on_lost", self._on_lost, hold.loss)
            return
        for scope in [scope for scope in scopes.copy() if scope.is_block][:1]:
            task: Any = scope.owner.task
            if hasattr(task, "get_loop"):  # Trio's tasks cannot be canceled from outside.
                call_soon(task.get_loop(), scope.cancel_task)
            interrupt_in_time(scope, scopes, hold)

    def _tell_wanted(self, wanted: Wanted) -> None:
        if self._on_wanted is not None:
            start_thread("dex-lock on_wanted", self._on_wanted, wanted)
