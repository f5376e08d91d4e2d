"""Cleanup that an exception from a signal handler cannot prevent.

A handler can raise an exception before the first statement of __exit__() or inside a `finally` block, so Python code
cannot guarantee a cleanup. The interpreter, however, keeps the __exit__ callable of a `with` statement on its value
stack, and drops it however the statement ends. Tracebacks do not preserve that stack.

Such an object serves as an anchor. When it disappears, a weak reference marks its cleanup as due. The callback is a
built-in method, because Python discards exceptions that a handler raises inside a callback.

A cleanup stays due until it has finished, so it must tolerate running repeatedly and on two threads concurrently.
"""

from __future__ import annotations

import functools
import weakref
from typing import Any, Callable, Dict, Optional, Set

CleanUp = Callable[[], None]

_watched: Dict[weakref.ref[Any], CleanUp] = {}
_due: Set[weakref.ref[Any]] = set()
_started: Set[CleanUp] = set()


def reference_to(anchor: object) -> weakref.ref[Any]:
    reference = weakref.ref(anchor, _due.add)
    hash(reference)  # A weak reference can only compute its hash while its object exists.
    return reference


def watch(anchor: weakref.ref[Any], clean_up: CleanUp) -> None:
    """`anchor` must come from reference_to(). The object must not be in a variable, which a traceback would keep."""
    _watched[anchor] = clean_up


def unwatch(anchor: Optional[weakref.ref[Any]]) -> None:
    if anchor is not None:
        _watched.pop(anchor, None)


def run_to_end(clean_up: CleanUp) -> None:
    """Runs a cleanup now. If it is interrupted, it is due."""
    _started.add(clean_up)
    clean_up()
    _started.discard(clean_up)


def run_due_cleanups() -> None:
    """Callers run this before they use the state of a lock. The thread that reads events runs it periodically."""
    if _due:
        for anchor in _due.copy():
            clean_up = _watched.get(anchor)
            if clean_up is not None:
                clean_up()
            unwatch(anchor)
            _due.discard(anchor)
    if _started:
        for started in _started.copy():
            run_to_end(started)


class Guard:
    """Runs a cleanup if the `with` block raises an exception. If the cleanup is interrupted, it is finished later."""

    def __init__(self, clean_up: CleanUp) -> None:
        self._clean_up = clean_up

    def __enter__(self) -> None:
        _watched[self._anchor] = self._clean_up

    @property
    def __exit__(self) -> Callable[[object, object, object], None]:
        anchor = functools.partial(Guard._finish, self)  # A call would unpack a bound method and drop it too early.
        self._anchor = reference_to(anchor)
        return anchor

    def _finish(self, kind: object, error: object, trace: object) -> None:
        if kind is not None:
            self._clean_up()
        del _watched[self._anchor]
