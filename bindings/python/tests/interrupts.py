"""Delivers a real signal at a chosen step of the package's code, including the library code that it calls."""

from __future__ import annotations

import dis
import os
import queue
import signal
import sys
from types import CodeType, FrameType
from typing import Any, Callable, Dict, List, Optional, Set, Type

import dexlock

PACKAGE = os.path.dirname(dexlock.__file__) + os.sep

# The steps of these modules are interrupted for every form of lock. Other steps are interrupted only once.
FORM_MODULES = {PACKAGE + name for name in ("_lock.py", "_rlock.py", "_async_lock.py", "_claim.py", "_cleanup.py")}

_marked: Set[int] = set()
_covered: Set[object] = set()


class Catchable(BlockingIOError, TimeoutError, ValueError, RuntimeError, IndexError, RuntimeWarning, queue.Empty,
                dexlock.Busy, dexlock.AlreadyDone):
    """Every `except` clause of the package matches this exception."""


def under_test(function: Callable[..., Any]) -> Callable[..., Any]:
    """Marks a function of a test whose own instructions are interrupted too."""
    _marked.add(id(function.__code__))
    return function


def cover_all_steps_again() -> None:
    _covered.clear()


def _context(frame: Optional[FrameType]) -> Optional[int]:
    """Returns the position in the marked function, -1 in other calls of the package, and None outside of both."""
    context = None
    while frame is not None and frame.f_code.co_filename != __file__:
        if frame.f_code.co_name == "_warn_unawaited_coroutine":  # This is a finalizer of the interpreter.
            return None
        if id(frame.f_code) in _marked:
            return frame.f_lasti
        if frame.f_code.co_filename.startswith(PACKAGE):
            context = -1
        frame = frame.f_back
    return context


class Interrupter:
    """Raises `kind` at the first step that is not in `visited`, and again `second` function calls later.

    The caller must disable the garbage collector, which would run the finalizers of unrelated objects.
    """

    def __init__(self, kind: Type[BaseException], visited: Dict[object, None], second: Optional[int] = None) -> None:
        self.raised: List[BaseException] = []  # The tracebacks stay alive, as they do in a program that logs them.
        self.places: List[str] = []
        self._kind = kind
        self._old_handler: Any = signal.getsignal(signal.SIGUSR1)
        self._visited = visited
        self._second = second

    def start(self) -> None:
        signal.signal(signal.SIGUSR1, self._handle)
        sys._getframe().f_trace_opcodes = True  # Python 3.12 needs this before settrace().
        sys.settrace(self._on_call)

    def stop(self) -> None:
        sys.settrace(None)
        sys.setprofile(None)
        signal.signal(signal.SIGUSR1, self._old_handler)

    def _handle(self, number: int, frame: Optional[FrameType]) -> None:
        self.raised.append(self._kind("interrupted"))
        raise self.raised[-1]

    def _send(self, frame: FrameType) -> None:
        self.places.append("%s in %s:%s" % (frame.f_code.co_name, frame.f_code.co_filename, frame.f_lineno))
        signal.raise_signal(signal.SIGUSR1)

    def _step(self, frame: FrameType, context: int) -> None:
        step: object = id(frame.f_code), frame.f_lasti
        if id(frame.f_code) in _marked or frame.f_code.co_filename in FORM_MODULES:
            step = step, 0 if id(frame.f_code) in _marked else context
        elif step in _covered:
            return
        if step not in self._visited and not self.places:
            self._visited[step] = None
            _covered.add(step)
            if self._second is not None:
                sys.setprofile(self._on_later_call)  # The exception is about to turn off tracing.
            self._send(frame)

    def _on_call(self, frame: FrameType, event: str, argument: object) -> Any:
        def on_instruction(frame: FrameType, event: str, argument: object) -> Any:
            nonlocal previous
            if event == "opcode":
                name = dis.opname[frame.f_code.co_code[frame.f_lasti]]
                is_step, previous = _is_step(previous, name), name
                if is_step:
                    self._step(frame, context)
            return on_instruction

        context = _context(frame)
        if context is None:
            return None
        previous = ""
        frame.f_trace = on_instruction
        frame.f_trace_opcodes = True
        if not _is_resumed(frame.f_code, frame.f_lasti):
            self._step(frame, context)
        return on_instruction

    def _on_later_call(self, frame: FrameType, event: str, argument: object) -> None:
        is_step = event == "c_return" or (event == "call" and not _is_resumed(frame.f_code, frame.f_lasti))
        if is_step and _context(frame) is not None:
            self._second -= 1
            if self._second == -1:
                self._send(frame)


def _is_step(previous: str, name: str) -> bool:
    """Returns True if Python can run a handler between these two instructions, and something may have changed."""
    if sys.version_info >= (3, 10):
        is_after_call = previous.startswith("CALL") and "INTRINSIC" not in previous
        return is_after_call or name in ("JUMP_BACKWARD", "JUMP_ABSOLUTE")
    return (name not in ("SETUP_FINALLY", "SETUP_WITH", "BEFORE_ASYNC_WITH", "YIELD_FROM")
            and previous.startswith(("CALL", "STORE_ATTR", "STORE_SUBSCR", "DELETE", "POP_BLOCK", "POP_EXCEPT", "SETUP",
                                     "WITH", "GET_AWAITABLE", "YIELD_FROM", "JUMP")))


def _is_resumed(code: CodeType, position: int) -> bool:
    """Python does not run handlers when a coroutine continues after `await`."""
    passed = code.co_code[:position + 1:2]
    return dis.opmap["YIELD_VALUE"] in passed or dis.opmap["GET_AWAITABLE"] in passed
