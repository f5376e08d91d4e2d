"""The clock of the agent's deadlines. It must keep running while the machine sleeps."""

from __future__ import annotations

import sys
import time

from ._errors import Error

_CLOCK_NAMES = {"linux": "CLOCK_BOOTTIME", "darwin": "CLOCK_MONOTONIC_RAW"}
_CLOCK: int = getattr(time, _CLOCK_NAMES.get(sys.platform, ""), -1)


def require_clock() -> None:
    if _CLOCK == -1:
        raise Error("this package cannot hold locks on %s, because it has no clock there that counts the time during "
                    "which the machine sleeps; start your program with `dex-lock run` instead" % sys.platform,
                    "bad_config")


def now_ms() -> int:
    """Returns the time in milliseconds, rounded up."""
    return -(-time.clock_gettime_ns(_CLOCK) // 1_000_000)
