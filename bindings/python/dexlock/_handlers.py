"""Recognizes exceptions from signal handlers, which can have any type and must reach the program."""

from __future__ import annotations

import _signal  # type: ignore  # The wrappers in `signal` are slow, and discard any ValueError.
import sys
from types import FrameType
from typing import List


def frames_of(error: BaseException) -> List[FrameType]:
    frames, trace = [], error.__traceback__
    while trace is not None:
        frames.append(trace.tb_frame)
        trace = trace.tb_next
    return frames


def is_from_handler(error: BaseException) -> bool:
    """A handler may have uninstalled itself. It still has the interrupted frame, its predecessor, as an argument."""
    frames = frames_of(error)
    if len(frames) < 2:
        return False
    handlers = [getattr(_signal.getsignal(number), "__code__", None) for number in _signal.valid_signals()]
    for interrupted, frame in zip(frames, frames[1:]):
        if frame.f_code in handlers:
            return True
        for value in list(frame.f_locals.values()):
            if value is interrupted or (type(value) is tuple and value and value[-1] is interrupted):
                return True
    return False


def reraise_if_from_handler() -> None:
    """Every `except` clause that can run on the main thread calls this before it discards or replaces an exception."""
    error = sys.exc_info()[1]
    if error is not None and is_from_handler(error):
        raise
