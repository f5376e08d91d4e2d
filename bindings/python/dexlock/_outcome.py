"""What the exception that leaves a `with` block says about the work inside it."""

from __future__ import annotations

import subprocess
from typing import Optional

from ._handlers import is_from_handler


def failure_status(error: BaseException) -> int:
    """Returns the exit status that is stored for a job that did not succeed."""
    code = error.code if isinstance(error, SystemExit) else None
    return int(code) if isinstance(code, int) and 0 < code < 256 else 1


def is_interruption(error: Optional[BaseException]) -> bool:
    """Returns True if the error results from a cancellation, a timeout, a signal or an exit. Work may be left then."""
    seen = set()
    while error is not None and id(error) not in seen:
        if (not isinstance(error, (Exception, GeneratorExit)) or isinstance(error, subprocess.TimeoutExpired)
                or is_from_handler(error)):
            return True
        seen.add(id(error))
        error = error.__cause__ or error.__context__
    return False
