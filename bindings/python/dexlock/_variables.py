"""Notices environment variables that have changed since the default client's agent started.

The agent keeps its environment. Starting another one would move the locks of programs that are already deployed.
"""

from __future__ import annotations

import os
import sys
from typing import Dict, List, Optional, Sequence

from ._errors import Error
from ._handlers import reraise_if_from_handler
from ._settings import current_environment, encoded_environment

# These variables exist only to select the locks. The others have further uses, so a change only warns.
SELECTING_VARIABLES = ("DEXLOCK_SERVERS", "DEXLOCK_CONF", "DEXLOCK_LOCAL", "DEXLOCK_GROUP")
COMMON_VARIABLES = ("DEXLOCK_STATE", "DEXLOCK_PROGRAM", "HOME", "XDG_CONFIG_HOME")
REFUSAL = ("%s has changed since this program's first call to dexlock, so the default client would use other locks "
           "than it selects; set the variable before the first call, or create a dexlock.Client with the new settings")
WARNING = """dex-lock: warning: %s has changed since this program's first call to dexlock, and the change is ignored
  the program keeps its earlier locks and credentials
  set the variable before the first call, or create a dexlock.Client with the new settings
"""


class StartVariables:

    def __init__(self) -> None:
        self._at_start = current_environment()
        self._unreported: Dict[str, bool] = dict.fromkeys(COMMON_VARIABLES, True)
        is_local = self._at_start.get("DEXLOCK_LOCAL", "") not in ("", "0")
        self._selecting = SELECTING_VARIABLES + (("DEXLOCK_STATE",) if is_local else ())
        self._encoded_names: List[bytes] = []
        self._encoded_values: List[Optional[bytes]] = []
        self._encode([*SELECTING_VARIABLES, *COMMON_VARIABLES])

    def check(self) -> None:
        """Raises an error if the environment now selects other locks than the agent uses."""
        encoded = encoded_environment()
        if encoded is not None and list(map(encoded.get, self._encoded_names)) == self._encoded_values:
            return
        for name in self._selecting:
            if os.environ.get(name) != self._at_start.get(name):
                raise Error(REFUSAL % name, "bad_config")
        self._warn_of_changes()

    def watch(self, names: Sequence[str]) -> None:
        """Adds the variables of the configured servers."""
        self._unreported.update(dict.fromkeys(names, True))
        self._encode(names)
        self._warn_of_changes()

    def _encode(self, names: Sequence[str]) -> None:
        for name in names:
            self._encoded_names.append(os.fsencode(name))
            self._encoded_values.append(os.fsencode(self._at_start[name]) if name in self._at_start else None)

    def _warn_of_changes(self) -> None:
        for name in self._unreported.copy():
            # Only one thread can remove the name.
            if os.environ.get(name) != self._at_start.get(name) and self._unreported.pop(name, False):
                _print_warning(WARNING % name)


def _print_warning(text: str) -> None:
    """The module `warnings` is not used, because it would make a working program fail under `-W error`."""
    try:
        sys.stderr.write(text)
        sys.stderr.flush()
    except Exception:  # A program may have closed or replaced its stderr.
        reraise_if_from_handler()
