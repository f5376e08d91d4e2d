"""One lock from the question for it to its release, as its agent tells of it."""

from __future__ import annotations

import os
import queue
import warnings
from typing import Any, Callable, Dict, NamedTuple, Optional

from ._agent import ANSWER_LIMIT, Agent, Event, OnEvent, now_ms
from ._errors import Error, Lost, error_of


class Predecessor(NamedTuple):
    """Who had the lock before and did not give it up by itself: its work may still go on."""
    token: int
    who: str
    broken: bool  # by an operator; else its lease ran out


class Wanted(NamedTuple):
    """Somebody asks whoever holds the lock to let it go."""
    who: str
    message: str  # may be empty
    replace: bool  # for newer work


class Hold:
    """The functions are called on the agent's thread, where nobody may wait."""

    def __init__(self, agent: Agent, settled: Callable[[], None], lost: Callable[[str], None],
                 waiting: Optional[Callable[[str], None]]) -> None:
        self.agent = agent
        self.process = os.getpid()
        self.token = 0
        self.tokens: Dict[str, int] = {}
        self.previous: Optional[Predecessor] = None
        self.refusal: Optional[Error] = None
        self.loss = ""  # why
        self.wanted: Optional[Wanted] = None  # the latest
        self._unheard: queue.SimpleQueue[Wanted] = queue.SimpleQueue()
        self._on_wanted: Optional[Callable[[Wanted], None]] = None
        self.job_done = False
        self._is_job = False
        self._number = agent.new_id()
        self._settled = settled
        self._lost = lost
        self._waiting = waiting

    def begin(self, keys: Dict[str, Any]) -> None:
        self._is_job = keys["once"] is not None
        # An agent that is too old for `order` refuses this request instead of ignoring the number.
        request = "acquire" if keys.get("order") is None else "acquire_ordered"
        self.agent.ask(self._number, request, self._on_event, **keys)

    def listen(self, on_wanted: Callable[[Wanted], None]) -> None:
        """Once the lock can be answered for. Tells also what came before."""
        self._on_wanted = on_wanted
        self._tell_wanted()

    def cancel(self) -> None:
        """Nothing of it is left soon, whatever has come of it."""
        number = self.agent.new_id()
        self.agent.ask(number, "cancel", lambda event: self.agent.forget(number), request=self._number)
        self.forget()

    def remaining(self) -> float:
        """Never too much, but for what it was renewed since the agent told last."""
        if self.loss or self.process != os.getpid():
            return 0.0
        return max(0, self.agent.deadlines.get(self._number, 0) - now_ms()) / 1000

    def refresh(self) -> None:
        """Asks the agent: it tells of renewals now and then only."""
        try:
            self.learn(self.agent.call("remaining", ANSWER_LIMIT, lock=self._number))
        except Error:
            pass  # it is lost, or what is known must do

    def learn(self, event: Event) -> None:
        """`remaining`, as the agent has told it."""
        if event["deadline_ms"] is not None and not self.loss:
            self.agent.deadlines[self._number] = max(event["deadline_ms"], self.agent.deadlines.get(self._number, 0))

    def why_not_held(self) -> str:
        if self.process != os.getpid():
            return "it belongs to the process that this one was forked from"
        return self.loss or "its lease is over"

    def granted(self) -> Hold:
        """Raises why it was refused."""
        if self.refusal is not None:
            self.forget()
            raise self.refusal
        return self

    def lasts(self, need: float) -> bool:
        left = self.remaining()
        return left > 0 and left >= need

    def require(self, need: float) -> None:
        left = self.remaining()
        if left <= 0:
            raise Lost("the lock is lost: " + self.why_not_held())
        if left < need:
            raise Lost("only %.3f s are left of the lock" % left)

    def call(self, do: str, **keys: Any) -> Event:
        return self.agent.call(do, lock=self._number, **keys)

    def ask(self, do: str, on_event: OnEvent, **keys: Any) -> int:
        """The number to forget when the answer has come."""
        number = self.agent.new_id()
        self.agent.ask(number, do, on_event, lock=self._number, **keys)
        return number

    def note_done(self) -> None:
        """The job of `once`, if there is one. Work that has seen a loss may have ended early: that is not done."""
        self.job_done = self._is_job and self.remaining() > 0

    def release(self) -> None:
        """The lock is free when this returns; or soon, if too few lock servers answer."""
        self.begin_release()
        try:
            self.on_released(self.call("release", done=self.job_done))
        except Error as error:
            self.on_unconfirmed(error)
        except BaseException:  # Ctrl-C, perhaps before anything was sent
            self.cancel()
            raise
        finally:
            self.forget()

    def begin_release(self) -> None:
        """Recording a finished job may take the rest of the lease. Its expiry during that time is not a loss."""
        if self.job_done and self.remaining() > 0:
            self.agent.deadlines.pop(self._number, None)

    def on_released(self, event: Event) -> None:
        """Passes on the agent's warning that the keys of old jobs were dropped."""
        if event.get("warning"):
            warnings.warn(event["warning"], RuntimeWarning)

    def on_unconfirmed(self, error: Error) -> None:
        """The release: the lease runs out, and nobody here can do more. But a job may be done once more."""
        if self.job_done and not self.loss:
            raise error

    def forget(self) -> None:
        self.agent.forget(self._number)

    def _on_event(self, event: Event) -> None:
        kind = event["event"]
        if kind == "waiting":
            if self._waiting is not None:
                self._waiting(event["why"])
        elif kind == "held":
            self.token = event["token"]
            self.tokens = event["tokens"]
            if event["previous"]:
                previous = event["previous"]
                self.previous = Predecessor(previous["token"], previous["who"], previous["broken"])
            self._settled()
        elif kind == "refused":
            if '"acquire_ordered"' in event["text"]:
                event = {**event, "text": "order needs a dex-lock program newer than 0.2.0; upgrade it"}
            self.refusal = error_of(event)
            self._settled()
        elif kind == "wanted":
            self.wanted = Wanted(event["who"], event["message"], event["replace"])
            self._unheard.put(self.wanted)
            self._tell_wanted()
        elif kind in ("lost", "ended"):
            if not self.token:
                self.refusal = Error(event["why"])
                self._settled()
            elif not self.loss:
                self.loss = event["why"]
                self._lost(self.loss)

    def _tell_wanted(self) -> None:
        while self._on_wanted is not None:
            try:
                wanted = self._unheard.get_nowait()
            except queue.Empty:
                return
            self._on_wanted(wanted)
