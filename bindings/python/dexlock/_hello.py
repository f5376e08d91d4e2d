"""The first event of an agent, which says whether this package can use it.

No request may be sent before the check, because an old agent ignores settings and could act on other locks.
"""

from __future__ import annotations

import json
import posix  # eventlet makes os.read() wait.
import re
import time
from typing import Any, Dict

from ._errors import Error
from ._event_pipe import READ_BYTES
from ._green import ready_waiter
from ._program import PROBE_LIMIT, PROTOCOL

OLDEST_VERSION = (0, 9, 0)


def await_hello(path: str, events: int) -> Dict[str, Any]:
    """Returns the event, or raises Error if the agent is unusable."""
    line = _first_line(path, events)
    try:
        hello = json.loads(line)
        protocol, version = hello["protocol"], str(hello.get("version", "unknown"))
    except (ValueError, KeyError, TypeError):
        raise Error("the events of %s agent could not be read, because it printed %r; check DEXLOCK_PROGRAM and PATH"
                    % (path, line[:80].decode(errors="replace"))) from None
    if protocol != PROTOCOL:
        raise Error("%s agent uses protocol %s, not %d; upgrade dex-lock or this package" % (path, protocol, PROTOCOL))
    if tuple(map(int, re.findall("[0-9]+", version))) < OLDEST_VERSION:
        raise Error("%s has version %s, but this package needs 0.9.0 or later; upgrade that program as "
                    "docs/upgrading.md describes" % (path, version), "bad_config")
    return dict(hello)


def _first_line(path: str, events: int) -> bytes:
    """The agent prints nothing else until it receives a request."""
    wait_ready = ready_waiter()
    deadline = time.monotonic() + PROBE_LIMIT
    text = b""
    while b"\n" not in text and len(text) < READ_BYTES:
        left = deadline - time.monotonic()
        wait_ready(events, False, max(left, 0.001))
        try:
            data = posix.read(events, READ_BYTES)
        except BlockingIOError:
            if left <= 0:
                raise Error("%s agent did not start within %d s; repair that program, or set DEXLOCK_PROGRAM to "
                            "another one" % (path, PROBE_LIMIT)) from None
            continue
        if not data:
            raise Error("dex-lock agent has exited: see its messages on stderr; if there are none, check "
                        "DEXLOCK_PROGRAM and PATH")
        text += data
    return text.partition(b"\n")[0]
