"""What can go wrong, by what the caller does about it."""

from __future__ import annotations

from typing import Any, Dict, Type


class Error(Exception):
    """dex-lock refuses: the text says what is wrong, and `code` is its name in docs/agent.md."""

    def __init__(self, text: str, code: str = "io") -> None:
        super().__init__(text)
        self.code = code


class Busy(Error):
    """Somebody else has the lock, and had it for as long as was to be waited."""

    def __init__(self, text: str, code: str = "held_by_other") -> None:
        super().__init__(text, code)


class LineFull(Busy):
    """As many as may wait for the lock do so already."""


class AlreadyDone(Error):
    """The job of `once` is done: there is nothing to do."""


class Superseded(Error):
    """Somebody newer is to have the lock: there is nothing to do."""


class NoMajority(Error):
    """Too few lock servers answer. Try later."""


class Deadlock(Error, RuntimeError):
    """A thread or task would wait indefinitely for a lock that it holds itself."""

    def __init__(self, text: str, code: str = "deadlock") -> None:
        super().__init__(text, code)


class OutcomeUnknown(Error):
    """It may have happened or not: look before you do it again."""


class Lost(Error):
    """The lock is not held any more: the work under it must have stopped."""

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
    """Of an event `refused`."""
    code = str(event.get("error"))
    return _KINDS.get(code, Error)(str(event.get("text")), code)
