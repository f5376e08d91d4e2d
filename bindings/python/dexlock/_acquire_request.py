"""The encoded request for a lock, which a lock object reuses for as long as nothing in it changes."""

from __future__ import annotations

import os
from typing import Any, Dict, Optional, Tuple

from ._agent import encode_keys

# These can change between two calls: the wait in milliseconds, the reservation key, the path of the script, and the
# tokens of the enclosing holds.
CallOptions = Tuple[Optional[int], Optional[str], str, Optional[str]]

MARGIN_MAX_MS = 1000


class AcquireRequest:

    def __init__(self, lock_options: Dict[str, Any], call_options: CallOptions) -> None:
        self.call_options = wait_ms, reservation_key, path, inside = call_options
        script = os.path.basename(path).encode(errors="replace").decode()
        keys: Dict[str, Any] = {
            **lock_options,
            "reservation_key": reservation_key,
            "wait_ms": wait_ms,
            "inside": inside,
            "command": "%s (pid %d)" % ("python" if script in ("", "-c", "-m") else script, os.getpid()),
        }
        # A block is interrupted this long before the next holder can start. The loss is reported at least as long
        # before that, so a short stop timeout takes its time from the end of the lease.
        self.margin_ms: int = min(keys["timeout_ms"] // 25, MARGIN_MAX_MS)
        self.stop_timeout_ms: int = keys["stop_timeout_ms"]
        self.lead_ms = max(0, 2 * self.margin_ms - self.stop_timeout_ms)
        self.is_once = keys["once"] is not None
        self.records_outcome = bool(keys.pop("record_outcome", False))
        self.is_job = self.is_once or self.records_outcome
        # The agent treats these values like a missing key.
        self.keys = encode_keys({key: value for key, value in keys.items()
                                 if value is not None and value is not False and value != []})
