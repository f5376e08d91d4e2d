"""What the interpreter's stack says about a caller. Nothing here reads a variable of another library."""

from __future__ import annotations

import contextlib
import dis
import inspect
import sys
from types import FrameType
from typing import List, Optional

# A `with` statement looks up its methods with one of these instructions, depending on the version of CPython. Other
# interpreters do not count references, so the package cannot tell how long their statements last.
WITH_INSTRUCTIONS = {dis.opmap.get(name) for name in ("SETUP_WITH", "BEFORE_WITH", "BEFORE_ASYNC_WITH", "LOAD_SPECIAL")
                     if sys.implementation.name == "cpython"}
ENTER_METHODS = ("__enter__", "__aenter__")


def stack_of(frame: Optional[FrameType]) -> List[FrameType]:
    """Returns the frame and its callers, innermost first."""
    frames = []
    while frame is not None:
        frames.append(frame)
        frame = frame.f_back
    return frames


def package_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]


def is_generator(frame: FrameType) -> bool:
    return bool(frame.f_code.co_flags & inspect.CO_GENERATOR) and frame.f_code.co_name != "<genexpr>"


def is_wrapper(frame: FrameType) -> bool:
    """Returns True if the frame may hand control to its caller while it holds a lock on that caller's behalf."""
    return (frame.f_code.co_name in ENTER_METHODS or is_generator(frame)
            or bool(frame.f_code.co_flags & inspect.CO_ASYNC_GENERATOR))


def is_entering_block(frame: FrameType, awaits: bool = False) -> bool:
    """Since Python 3.14, the call of __enter__() is a separate instruction after the lookup. Awaiting takes three."""
    return not WITH_INSTRUCTIONS.isdisjoint(_instructions(frame)[-5 if awaits else -2:])


def is_looping(frame: FrameType) -> bool:
    """Returns True if a `for` statement is fetching its next item."""
    return _instructions(frame)[-1] == dis.opmap["FOR_ITER"]


def is_exit_stack(frame: FrameType) -> bool:
    return frame.f_code is contextlib.ExitStack.enter_context.__code__


def driver_of(stack: List[FrameType]) -> Optional[FrameType]:
    """Returns the frame that has resumed the generator at the top of the stack."""
    return next((frame for frame in stack if not is_wrapper(frame)), None)


def is_driving(frame: Optional[FrameType]) -> bool:
    """Returns True if the frame resumes a generator for a statement, unlike a call of next()."""
    return frame is not None and (is_entering_block(frame) or is_looping(frame) or is_exit_stack(frame))


def tag_of(frame: FrameType) -> object:
    """Frames have no weak references. Their one free slot is the trace function, which only a tracer ever calls."""
    if frame.f_trace is None:
        frame.f_trace = lambda *event: None
    return frame.f_trace


def _instructions(frame: FrameType) -> bytes:
    """Returns the opcodes up to the current one. Zeros are the interpreter's caches."""
    return frame.f_code.co_code[:frame.f_lasti + 1:2].replace(b"\0", b"")
