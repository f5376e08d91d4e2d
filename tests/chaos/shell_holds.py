"""Checks what the shell client told its scripts. This adds to the rules in judge.py, and performs no I/O.

A hold is a series of successful get-lock calls with no failure or release in between. Its token rises with each
transfer to another gateway. Times are CLOCK_BOOTTIME in nanoseconds.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

LOCK = "remote"
RESOLUTION = 10_000_000  # The times in the log are rounded down to a multiple of this.
Span = tuple[int, int]


class Event(NamedTuple):
    pid: int
    at: int
    what: str
    status: int
    token: int


class Lease(NamedTuple):
    """A call that began at `requested` returned this token, and the script relied on it up to `until`."""
    token: int
    requested: int
    until: int


@dataclass
class Hold:
    pid: int
    leases: list[Lease] = field(default_factory=list)

    @property
    def tokens(self) -> list[int]:
        return [lease.token for lease in self.leases]


def parse(log: str) -> list[Event]:
    return [Event(int(pid), int(uptime.replace(".", "")) * RESOLUTION, what, int(status), int(token))
            for pid, uptime, what, status, token in map(str.split, log.splitlines())]


def holds_of(events: list[Event]) -> list[Hold]:
    """A script relies on a lease until its next get-lock returns, or until it stops working by itself."""
    holds = []
    for pid in sorted({event.pid for event in events}):
        own = [event for event in events if event.pid == pid]
        holds.append(Hold(pid))
        for place, event in enumerate(own):
            if event.what == "held":
                end = next((later for later in own[place + 1:] if later.what != "get"), own[-1])
                holds[-1].leases.append(Lease(event.token, own[place - 1].at, end.at))
            elif event.what in ("refused", "release"):
                holds.append(Hold(pid))
    return [hold for hold in holds if hold.leases]


def transferred_tokens(holds: list[Hold]) -> set[int]:
    return {token for hold in holds for token in hold.tokens if token != hold.tokens[0]}


def findings(events: list[Event], first_ticks: dict[int, int], pauses: dict[int, list[Span]]) -> Iterator[str]:
    """`first_ticks` says when the work under each token of the lock began, for all kinds of clients."""
    for event in events:
        if event.status not in (0, 1):
            yield "status %d: shell client of script %d at %d" % (event.status, event.pid, event.at)
    for hold in holds_of(events):
        tokens = hold.tokens
        about = "script %d with the tokens %s" % (hold.pid, list(dict.fromkeys(tokens)))
        others = {token: at for token, at in first_ticks.items() if token not in tokens}
        if tokens != sorted(tokens):
            yield "lock %s: the token fell during a hold: %s" % (LOCK, about)
        # No pause excuses this, because the script can never learn that it was interrupted.
        if between := sorted(token for token in others if tokens[0] < token < tokens[-1]):
            yield "lock %s: hidden gap: %s was not told of a loss, but others used %s" % (LOCK, about, between)
        for lease in hold.leases:
            if any(start <= lease.until + RESOLUTION and lease.requested <= end
                   for start, end in pauses.get(hold.pid, [])):
                continue
            if early := [token for token, at in others.items() if token > lease.token and at < lease.until]:
                yield "lock %s: overlap: %s still relied on its lease at %d, after token %d was used" % (
                    LOCK, about, lease.until, min(early))
                break
