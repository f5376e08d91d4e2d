"""Runs code away from the main thread, where signal handlers cannot interrupt it.

An exception inside Thread.start() or a method of threading.Event can leave a mutex locked. Other parts of the standard
library discard a handler's exception if it is an OSError, or if it is raised in a finalizer.
"""

from __future__ import annotations

import _thread
import threading
from typing import Callable, List, TypeVar

from ._flag import Flag
from ._handlers import reraise_if_from_handler

Result = TypeVar("Result")


def start_thread(name: str, target: Callable[..., object], *arguments: object) -> None:
    def start() -> None:
        threading.Thread(target=target, args=arguments, name=name, daemon=True).start()

    _thread.start_new_thread(start, ())


def call_shielded(function: Callable[[], Result]) -> Result:
    """An interruption ends only the wait for the result. The function always finishes."""
    results: List[Result] = []
    errors: List[BaseException] = []
    finished = Flag()

    def run() -> None:
        try:
            results.append(function())
        except BaseException as error:
            errors.append(error)
        finished.set()

    try:
        _thread.start_new_thread(run, ())
    except RuntimeError:  # Threads have run out, or the interpreter is exiting.
        reraise_if_from_handler()
        run()
    finished.wait(None)
    if errors:
        raise errors.pop()
    return results[0]
