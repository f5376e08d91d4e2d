"""Reservations keep a lock for one key. They are stored on the lock servers, so they outlive this process."""

from __future__ import annotations

import math
from typing import Any, Callable, Dict, List, NamedTuple, Optional

from . import _arguments
from ._agent import Agent, Event, checked
from ._arguments import Names
from ._calls import USUAL_ANSWER_TIME, AsyncFlag, call, call_async, wait_for, wait_for_async
from ._cleanup import Guard
from ._connection import Connected, Connection
from ._errors import Deadlock, Error, OutcomeUnknown
from ._flag import Flag
from ._handlers import reraise_if_from_handler
from ._owners import holds_of_waiter

OnWait = Optional[Callable[[str], object]]


class Reservation(NamedTuple):
    """`since` and `until` are comparable with time.time()."""
    name: str  # This is the name of the lock.
    key: str
    who: str
    note: str
    since: float
    until: Optional[float]  # None means that the reservation has no end.
    shared: bool
    permits: Optional[int]
    of: Optional[int]


class ReservationCalls(Connected):

    def reserve(self, name: str, key: Optional[str] = None, *, duration: Optional[float] = None, note: str = "",
                wait: Optional[float] = None, shared: bool = False, permits: int = 1, of: Optional[int] = None,
                any_of: Names = (), on_wait: OnWait = None) -> Reservation:
        """Waits for the lock and reserves it, or extends the reservation that the key already has.

        key        Only clients with this key can acquire the lock. The default is $DEXLOCK_AS.
        duration   Ends the reservation after this many seconds. By default, it lasts until unreserve() is called.
        note       The reason, which waiting clients see.

        The other options are those of Lock. The call raises Busy if the wait ends first. After OutcomeUnknown or an
        interruption, the reservation may exist, and it is safe to call reserve() again or unreserve().
        """
        keys = _reserve_keys(name, key, duration, note, shared, permits, of, any_of)
        answered = Flag()
        change = _Change(self._connection.agent(), answered.set, on_wait)
        wait = _arguments.wait_seconds(wait)
        with Guard(change.give_up):
            change.send_reserve(keys, wait, blocks_thread=True)
            change.wait(answered, wait)
        return _reserved(change.answer())

    async def reserve_async(self, name: str, key: Optional[str] = None, *, duration: Optional[float] = None,
                            note: str = "", wait: Optional[float] = None, shared: bool = False, permits: int = 1,
                            of: Optional[int] = None, any_of: Names = (), on_wait: OnWait = None) -> Reservation:
        """reserve() for asyncio. Cancelling the task ends the wait. `on_wait` is called on another thread."""
        keys = _reserve_keys(name, key, duration, note, shared, permits, of, any_of)
        answered = AsyncFlag()
        change = _Change(await self._connection.agent_async(), answered.set, on_wait)
        wait = _arguments.wait_seconds(wait)
        with Guard(change.give_up):
            change.send_reserve(keys, wait, blocks_thread=False)
            await change.wait_async(answered, wait)
        return _reserved(change.answer())

    def unreserve(self, name: str, key: Optional[str] = None) -> bool:
        """Ends the reservation of `key`, which defaults to $DEXLOCK_AS. Returns False if there was none."""
        return bool(_end(self._connection, name, key=_required_key(key)))

    async def unreserve_async(self, name: str, key: Optional[str] = None) -> bool:
        """unreserve() for asyncio."""
        return bool(await _end_async(self._connection, name, key=_required_key(key)))

    def unreserve_all(self, name: str) -> List[Reservation]:
        """Ends all reservations of the lock, whatever their keys are, and returns them."""
        return _end(self._connection, name, force=True)

    async def unreserve_all_async(self, name: str) -> List[Reservation]:
        """unreserve_all() for asyncio."""
        return await _end_async(self._connection, name, force=True)

    def list_reservations(self, name: str) -> List[Reservation]:
        """Returns the lock's reservations that have not expired."""
        return _reservations(name, call(self._connection.agent(), "list_reservations", name=name))

    async def list_reservations_async(self, name: str) -> List[Reservation]:
        """list_reservations() for asyncio."""
        agent = await self._connection.agent_async()
        return _reservations(name, await call_async(agent, "list_reservations", name=name))


class _Change:
    """A request to make or end a reservation. Its effect would outlast an agent that fails before it replies."""

    def __init__(self, agent: Agent, wake: Callable[[], None], on_wait: OnWait = None) -> None:
        self._on_wait = _arguments.callback("on_wait", on_wait)
        self.agent = agent
        self._number = self.agent.new_id()
        self._wake = wake
        self._reply: Event = {}
        self._waits_for_itself = False

    def send(self, do: str, **keys: Any) -> None:
        self.agent.ask(self._number, do, self._on_event, **keys)

    def send_reserve(self, keys: Dict[str, Any], wait: Optional[float], blocks_thread: bool) -> None:
        # A holder can extend its reservation without waiting, so only a `waiting` event proves the deadlock.
        if wait is None and not keys["shared"] and "of" not in keys:
            self._waits_for_itself = all([
                holds_of_waiter((self.agent.settings, name), blocks_thread)
                for name in [keys["name"], *keys["any"]]])
        self.send("reserve", wait_ms=None if wait is None else round(wait * 1000), **keys)

    def wait(self, answered: Flag, expected: Optional[float]) -> None:
        try:
            wait_for(answered, self.agent, expected)
        except Error as error:
            reraise_if_from_handler()
            raise _unknown(str(error)) from None
        self.forget()

    async def wait_async(self, answered: AsyncFlag, expected: Optional[float]) -> None:
        try:
            await wait_for_async(answered, self.agent, expected)
        except Error as error:
            reraise_if_from_handler()
            raise _unknown(str(error)) from None
        self.forget()

    def give_up(self) -> None:
        self.agent.notify("cancel", request=self._number)
        self.forget()

    def forget(self) -> None:
        self.agent.forget(self._number)

    def answer(self) -> Event:
        if self._reply["event"] == "ended":
            raise _unknown(self._reply["why"])
        if self._reply.get("error") == "cancelled" and self._waits_for_itself:
            raise Deadlock("this thread or task holds the lock and would wait for itself indefinitely; "
                           "reserve the lock first, and then acquire it with reservation_key")
        return checked(self._reply)

    def _on_event(self, event: Event) -> None:
        if event["event"] != "waiting":
            self._reply = self._reply or event
            self._wake()
        elif self._waits_for_itself and event["holders"]:
            self.agent.notify("cancel", request=self._number)
        elif self._on_wait is not None:
            self._on_wait(event["why"])


def _unknown(why: str) -> OutcomeUnknown:
    return OutcomeUnknown("the reservation may or may not have been changed, and it is safe to repeat the call: " + why,
                          "outcome_unknown")


def _end(connection: Connection, name: str, **keys: Any) -> List[Reservation]:
    answered = Flag()
    change = _Change(connection.agent(), answered.set)
    with Guard(change.forget):
        change.send("unreserve", name=name, **keys)
        change.wait(answered, USUAL_ANSWER_TIME)
    return _reservations(name, change.answer())


async def _end_async(connection: Connection, name: str, **keys: Any) -> List[Reservation]:
    answered = AsyncFlag()
    change = _Change(await connection.agent_async(), answered.set)
    with Guard(change.forget):
        change.send("unreserve", name=name, **keys)
        await change.wait_async(answered, USUAL_ANSWER_TIME)
    return _reservations(name, change.answer())


def _required_key(key: Optional[str]) -> str:
    key = _arguments.key_or_default(key)
    if key is None:
        raise Error("a reservation needs a key; pass `key` or set DEXLOCK_AS", "bad_argument")
    _arguments.check_types({"key": key})
    return key


def _reserve_keys(name: str, key: Optional[str], duration: Optional[float], note: str, shared: bool, permits: int,
                  of: Optional[int], any_of: Names) -> Dict[str, Any]:
    keys = {
        "name": name,
        "key": _required_key(key),
        "duration_ms": None if duration is None or duration == math.inf else _arguments.milliseconds(
            "duration", duration),
        "note": note,
        "shared": shared,
        "any": _arguments.names("any_of", any_of),
        **_arguments.permits(permits, of),
    }
    _arguments.check_types(keys)
    return keys


def _reservation(name: str, fields: Dict[str, Any]) -> Reservation:
    until = fields["until_ms"]
    return Reservation(name, fields["key"], fields["who"], fields["note"] or "", fields["since_ms"] / 1000,
                       None if until is None else until / 1000, fields["mode"] == "shared", fields.get("permits"),
                       fields.get("of"))


def _reserved(answer: Event) -> Reservation:
    return _reservation(answer["name"], answer["reservation"])


def _reservations(name: str, answer: Event) -> List[Reservation]:
    return [_reservation(name, fields) for fields in answer["reservations"]]
