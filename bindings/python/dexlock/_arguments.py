"""Validation of the arguments of a lock.

An argument that is wrong but harmless causes a warning. The agent checks the limits of values and which options exclude
each other.
"""

from __future__ import annotations

import collections.abc
import inspect
import math
import os
import sys
import threading
import warnings
from typing import Any, Callable, Dict, Iterable, List, Optional, Tuple, TypeVar, Union

from ._errors import Error
from ._handlers import reraise_if_from_handler
from ._settings import encoded_environment

Callback = TypeVar("Callback", bound=Callable[..., object])
Names = Union[str, Iterable[str]]

LONGEST_WAIT = min(threading.TIMEOUT_MAX, 2.0**31)  # seconds; a longer wait is unlimited

_TYPES: Dict[str, Tuple[type, str]] = {
    **dict.fromkeys(["name", "once", "reservation_key", "key", "note"], (str, "a string")),
    **dict.fromkeys(["shared", "fifo", "fences", "replace", "replaceable", "latest", "record_outcome"],
                    (bool, "True or False")),
    **dict.fromkeys(["permits", "of", "waiting_max", "order"], (int, "an integer")),
}


class _WrongType(Error, TypeError):
    """A caller may catch either class."""


def warn(text: str) -> None:
    """Attributes the warning to the first caller outside this package."""
    level, frame = 2, sys._getframe(1)
    while frame.f_back is not None and os.path.dirname(frame.f_code.co_filename) == os.path.dirname(__file__):
        level, frame = level + 1, frame.f_back
    warnings.warn(text, RuntimeWarning, stacklevel=level)


def _seconds(argument: str, value: Any) -> float:
    if isinstance(value, (str, bytes)) or not hasattr(value, "__float__"):
        raise TypeError("%s must be a number of seconds, not %r" % (argument, value))
    if math.isnan(value):
        raise ValueError("%s must be a number of seconds, not NaN" % argument)
    if isinstance(value, bool):
        warn("%s=%r means %d seconds; pass a number" % (argument, value, value))
    return float(value)


def milliseconds(argument: str, value: float) -> int:
    seconds = _seconds(argument, value)
    if math.isinf(seconds):
        raise ValueError("%s must be finite; a lock is renewed for as long as you hold it" % argument)
    return round(seconds * 1000)


def wait_seconds(wait: Optional[float]) -> Optional[float]:
    """Returns None for an unlimited wait, which None, -1 and infinity ask for."""
    if wait is None:
        return None
    seconds = _seconds("wait", wait)
    if seconds == -1 or seconds > LONGEST_WAIT:
        return None
    if seconds < 0:
        warn("wait=%r is negative and counts as 0; pass None to wait indefinitely" % wait)
    return max(seconds, 0.0)


def wait_of_call(blocking: bool, wait: Optional[float], timeout: Optional[float],
                 default: Optional[float]) -> Optional[float]:
    """Returns how long a call of acquire() waits."""
    if wait is not None and timeout is not None:
        raise ValueError("timeout is another name for wait in acquire(); pass only one of them")
    if blocking not in (True, False):
        warn("the first argument of acquire() is `blocking`, not a time; pass timeout=%r" % blocking)
    if blocking:
        return timeout if timeout is not None else wait if wait is not None else default
    if timeout not in (None, -1):
        raise ValueError("a non-blocking call cannot have a timeout")
    if wait:
        warn("wait is ignored because blocking is False")
    return 0


def names(argument: str, value: Names) -> List[str]:
    """A string is one name, not a list of letters."""
    if isinstance(value, str):
        return [value] if value else []
    if not isinstance(value, collections.abc.Iterable):
        raise TypeError("%s must be a lock name or a list of them, not %r" % (argument, value))
    return list(value)


def permits(count: int, of: Optional[int]) -> Dict[str, int]:
    """Returns the keys of a request for a semaphore."""
    if of is not None:
        return {"permits": count, "of": of}
    if count != 1:
        warn("permits=%r is ignored without `of`, the total number of permits" % count)
    return {}


def key_or_default(key: Optional[str]) -> Optional[str]:
    """DEXLOCK_AS supplies the default, as it does for the dex-lock command."""
    encoded = encoded_environment()
    if key is not None or (encoded is not None and b"DEXLOCK_AS" not in encoded):
        return key
    return os.environ.get("DEXLOCK_AS") or None


def callback(argument: str, value: Optional[Callback], may_be_async: bool = False) -> Optional[Callback]:
    if value is None:
        return None
    if not callable(value):
        raise TypeError("%s must be a function, not %r" % (argument, value))
    for function in value, type(value).__call__:
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError("%s is a generator, so its body would never run; pass a function without yield" % argument)
        if inspect.iscoroutinefunction(function) and not may_be_async:
            raise TypeError("%s would never be awaited; pass a plain function" % argument)
    try:
        inspect.signature(value, follow_wrapped=False).bind(None)
    except ValueError:  # Some built-in functions have no signature.
        reraise_if_from_handler()
    except TypeError as error:
        reraise_if_from_handler()
        raise TypeError("%s must accept one argument: %s" % (argument, error)) from None
    return value


def check_types(keys: Dict[str, Any]) -> None:
    """Checks the keys of a request."""
    for argument, (kind, expected) in _TYPES.items():
        value = keys.get(argument)
        if value is not None and (not isinstance(value, kind) or (kind is int and isinstance(value, bool))):
            raise _WrongType("%s must be %s, not %r" % (argument, expected, value), "bad_argument")
    for argument, key in [("also", "also"), ("any_of", "any")]:
        for name in keys.get(key, ()):
            if not isinstance(name, str):
                raise _WrongType("%s must contain strings, not %r" % (argument, name), "bad_argument")
