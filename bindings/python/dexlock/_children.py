"""Finds the child processes that stay as long as the program. A lock must not wait for their end."""

from __future__ import annotations

import os
import sys
from typing import Any

from ._handlers import reraise_if_from_handler

# These modules start helper processes on demand, whose command lines contain these words.
HELPERS = {"multiprocessing.resource_tracker": b"resource_tracker", "multiprocessing.forkserver": b"forkserver",
           "anyio.to_process": b"anyio.to_process"}


def has_permanent_children() -> bool:
    multiprocessing: Any = sys.modules.get("multiprocessing")
    if multiprocessing is not None and multiprocessing.active_children():
        return True
    if not any([module in sys.modules for module in HELPERS]):
        return False
    return not os.path.exists("/proc/self/cmdline") or any(
        [_is_helper(int(name)) for name in os.listdir("/proc") if name.isdigit()])


def _is_helper(process: int) -> bool:
    try:
        os.waitid(os.P_PID, process, os.WEXITED | os.WNOHANG | os.WNOWAIT)  # This fails unless it is a child.
        with open("/proc/%d/cmdline" % process, "rb") as file:
            command = file.read()
    except OSError:
        reraise_if_from_handler()
        return False
    return any([word in command for word in HELPERS.values()])
