"""What the exception that leaves a `with` block says about the work inside it."""

from __future__ import annotations

import sys
from typing import Optional

from ._handlers import frames_of, is_from_handler
from ._lazy import asyncio

# An exit that passes through one of these modules may have been raised by another greenlet, callback or task.
_EVENT_LOOPS = ("gevent", "eventlet", "asyncio")


def _is_cancellation(error: BaseException) -> bool:
    return "asyncio" in sys.modules and isinstance(error, asyncio.CancelledError)


def is_clean_exit(error: Optional[BaseException]) -> bool:
    return isinstance(error, SystemExit) and (error.code is None or (isinstance(error.code, int) and error.code == 0))


def has_succeeded(error: Optional[BaseException]) -> bool:
    """sys.exit(0) is a success, unless it has interrupted the work."""
    return error is None or (is_clean_exit(error) and not is_interruption(error))


def failure_status(error: Optional[BaseException]) -> int:
    """Returns the exit status that is stored for a job that did not succeed."""
    code = error.code if isinstance(error, SystemExit) else None
    return int(code) if isinstance(code, int) and 0 < code < 256 else 1


def is_interruption(error: Optional[BaseException]) -> bool:
    """Returns True if the error, or one that was being handled when it was raised, may come from a signal."""
    seen = set()
    has_exited = isinstance(error, SystemExit)
    while error is not None and id(error) not in seen:
        if isinstance(error, KeyboardInterrupt) or is_from_handler(error):
            return True
        if has_exited and _is_cancellation(error):
            return True
        if isinstance(error, SystemExit) and any([
                str(frame.f_globals.get("__name__")).partition(".")[0] in _EVENT_LOOPS for frame in frames_of(error)]):
            return True
        seen.add(id(error))
        error = error.__context__
    return False


def has_left_thread_running(error: Optional[BaseException]) -> bool:
    """Returns True if the error results from cancelling asyncio.to_thread(), which cannot stop its thread."""
    pending, seen = [error], set()
    while pending:
        one = pending.pop()
        if one is None or id(one) in seen:
            continue
        seen.add(id(one))
        if _is_cancellation(one) and asyncio.threads.to_thread.__code__ in [
                frame.f_code for frame in frames_of(one)]:
            return True
        pending += [one.__cause__, one.__context__]
    return False
