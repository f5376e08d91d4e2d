"""What an acquisition owns, and the one way in which it is given back after a release or an exception."""

from __future__ import annotations

import datetime
import functools
import inspect
import sys
import threading
import weakref
from types import FrameType
from typing import Any, Callable, Dict, List, Optional, Tuple, TypeVar

from ._cleanup import reference_to, run_due_cleanups, run_to_end, unwatch, watch
from ._frames import WITH_INSTRUCTIONS
from ._hold import Hold
from ._owners import Owner
from ._turns import Turn, Turns

Method = TypeVar("Method", bound=Callable[..., Any])


class Claim(Turn):
    """A place in the queue of a lock object, and the hold that is requested from that place.

    The claim lasts until its last scope has ended. Only an RLock has more than one scope.
    """

    def __init__(self, scope: Scope, turns: Turns, wake: Callable[[], None]) -> None:
        super().__init__(wake)
        self.owner = scope.owner
        self.scopes = {scope: scope.owner}
        self.exiting: Dict[int, Scope] = {}  # These are the scopes whose `with` blocks are ending, by thread.
        self.hold: Optional[Hold] = None
        self.is_held = False
        self.on_release: List[Callable[[], object]] = []
        self._turns = turns
        scope.claim = self

    def exiting_scope(self) -> Optional[Scope]:
        """Returns the scope whose `with` block is ending on the calling thread."""
        exiting = self.exiting.get(threading.get_ident())
        return exiting if exiting in self.scopes else None

    def next_to_end(self) -> Scope:
        return self.exiting_scope() or (list(self.scopes) or [Scope()])[-1]

    def mark_released(self) -> None:
        self.is_held = False
        for callback in self.on_release:
            callback()

    def leave(self, scope: Scope) -> None:
        self.scopes.pop(scope, None)
        if not self.scopes:
            self.mark_released()
            self.exiting.clear()
            if self.hold is not None:
                self.hold.give_up()
            self._turns.leave(self)


class Scope:
    """The time from the start of an acquisition to the end of its release. Both ways to end it can be repeated."""

    owner: Owner  # This is set when the acquisition starts.
    claim: Optional[Claim] = None
    anchor: Optional[weakref.ref[Any]] = None  # Only the scope of a `with` statement has an anchor.
    is_block = False  # The acquisition is a call of __enter__().
    is_nested = False
    _canceled: Any = None  # This task was canceled because the lock was lost.

    def nest_in(self, claim: Claim) -> None:
        self.is_nested = True
        self.claim = claim
        claim.scopes[self] = self.owner

    def last_hold(self) -> Optional[Hold]:
        """Returns the hold if it ends with this scope."""
        return self.claim.hold if self.claim is not None and len(self.claim.scopes) == 1 else None

    def has_left_block(self, top: Optional[FrameType]) -> bool:
        """Returns True if the `with` statement has already called __exit__. `top` is its thread's innermost frame."""
        return self.anchor is not None and (self.anchor() is None or (
            top is not None and top.f_code in (_exit_block.__code__, _exit_async_block.__code__)
            and top.f_locals["scope"] is self))

    def cancel_task(self) -> None:
        """Cancels the asyncio task once, unless the scope has ended. Only the task's event loop may call this."""
        run_due_cleanups()
        if self._canceled is None and self.claim is not None and self in self.claim.scopes:
            task: Any = self.owner.task
            self._canceled = task
            task.cancel()

    def uncancel_task(self) -> bool:
        """Returns True if only cancel_task() has canceled the task. Python counts cancellations since 3.11."""
        return self._canceled is not None and getattr(self._canceled, "uncancel", int)() == 0

    def end(self) -> None:
        run_to_end(self._leave_claim)

    def undo(self) -> None:
        """Ends a scope whose acquisition has not returned, so that no work has started."""
        if not self.is_nested and self.claim is not None and self.claim.hold is not None:
            self.claim.hold.is_in_use = False
        self.end()

    def _leave_claim(self) -> None:
        if self.claim is not None:
            self.claim.leave(self)
        unwatch(self.anchor)


# These statements have looked up __exit__ and are about to call __enter__. The keys identify a frame and a lock.
_entering: Dict[Tuple[int, int], Tuple[Scope, object]] = {}


def scope_of_call() -> Scope:
    """Returns the scope for a call of acquire()."""
    scope = Scope()
    scope.owner = Owner(sys._getframe(1).f_back, is_statement=False)
    return scope


def scope_of_block(lock: object) -> Scope:
    """Returns the scope for a call of __enter__(). If a `with` statement made the call, the scope cannot outlive it."""
    entry = _entering.pop((id(sys._getframe(1).f_back), id(lock)), None)
    scope = Scope() if entry is None else entry[0]
    scope.owner = Owner(sys._getframe(1).f_back, is_statement=entry is not None)
    scope.is_block = True
    if scope.anchor is not None:
        watch(scope.anchor, scope.end)
    return scope


def anchored(method: Method) -> Method:
    """Makes __exit__ or __aexit__ the anchor of a `with` statement. For other callers, it is an ordinary method."""
    return _AnchoredExit(method)  # type: ignore[return-value]


class _AnchoredExit:

    def __init__(self, method: Callable[..., Any]) -> None:
        self._method = method
        self._call = _exit_async_block if inspect.iscoroutinefunction(method) else _exit_block

    def __get__(self, lock: object, kind: Optional[type] = None) -> Any:
        caller = sys._getframe().f_back
        if lock is None or caller is None or caller.f_code.co_code[caller.f_lasti] not in WITH_INSTRUCTIONS:
            return self._method.__get__(lock, kind)
        scope = Scope()
        anchor = functools.partial(self._call, scope, self._method, lock)
        scope.anchor = _reference_until_freed(anchor)
        key = id(caller), id(lock)
        _entering[key] = scope, weakref.ref(anchor, functools.partial(_entering.pop, key))
        return anchor


class _Marker(datetime.tzinfo):
    """The garbage collector does not look inside a datetime.time, so it never regards a marker in one as garbage."""


def _reference_until_freed(anchor: object) -> weakref.ref[Any]:
    """Returns a reference that lasts until the anchor has really been freed.

    A direct reference would be cleared as soon as the collector finds that a suspended generator is garbage. The
    generator is closed only afterwards, and can still run `finally` clauses inside its `with` block.
    """
    marker = _Marker()  # type: ignore[abstract]
    setattr(anchor, "marker", datetime.time(0, 0, 0, 0, marker))
    return reference_to(marker)


def _exit_block(scope: Scope, method: Callable[..., Any], *arguments: object) -> Any:
    if scope.claim is not None:
        scope.claim.exiting[threading.get_ident()] = scope
    return method(*arguments)


def _exit_async_block(scope: Scope, method: Callable[..., Any], *arguments: object) -> Any:
    """The statement drops __aexit__ before it awaits the result, so the coroutine becomes the anchor."""
    coroutines = [method(*arguments)]
    old = scope.anchor
    scope.anchor = reference_to(coroutines[0])
    watch(scope.anchor, scope.end)
    return (coroutines.pop(), unwatch(old))[0]  # type: ignore[func-returns-value]  # No variable may keep it by then.
