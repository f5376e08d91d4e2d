"""What can go wrong, by what the caller does about it."""

from __future__ import annotations

from typing import Any, Dict, Type


class Error(Exception):
    """The base class of dex-lock errors. `code` is one of the error names in docs/reference/agent.md."""

    def __init__(self, text: str, code: str = "io") -> None:
        super().__init__(text)
        self.code = code


class Busy(Error):
    """Another client still held the lock when the wait ended."""

    def __init__(self, text: str, code: str = "held_by_other") -> None:
        super().__init__(text, code)


class LineFull(Busy):
    """The queue for the lock is full."""


class AlreadyDone(Error):
    """The job named by `once` is already done."""


class Superseded(Error):
    """A newer request for the lock has replaced this one."""


class NoMajority(Error):
    """Too few lock servers are reachable. Try again later."""


class Deadlock(Error, RuntimeError):
    """A thread or task would wait indefinitely for a lock that it holds itself."""

    def __init__(self, text: str, code: str = "deadlock") -> None:
        super().__init__(text, code)


class OutcomeUnknown(Error):
    """The change may or may not have been made. Check before you repeat it."""


class Lost(Error):
    """The lock is no longer held. The work that it protects must not continue."""

    def __init__(self, text: str, code: str = "lease_lost") -> None:
        super().__init__(text, code)


_KINDS: Dict[str, Type[Error]] = {
    "held_by_other": Busy,
    "line_full": LineFull,
    "done_already": AlreadyDone,
    "superseded": Superseded,
    "no_quorum": NoMajority,
    "store_busy": NoMajority,
    "outcome_unknown": OutcomeUnknown,
    "lease_lost": Lost,
}


def error_of(event: Dict[str, Any]) -> Error:
    """Returns the exception for a `refused` event."""
    code, text = str(event.get("error")), str(event.get("text"))
    return _KINDS.get(code, Error)(text, code)
