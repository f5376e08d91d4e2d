"""One lock from the question for it to its release, as its agent tells of it."""

from __future__ import annotations

import atexit
import os
import queue
from typing import Any, Callable, Dict, NamedTuple, Optional

from . import _owners
from ._acquire_request import AcquireRequest
from ._agent import Agent, Event, encode_keys
from ._arguments import warn
from ._calls import USUAL_ANSWER_TIME, call, call_async, call_briefly, call_release, call_release_async, send, wait_for
from ._children import has_permanent_children
from ._clock import now_ms
from ._errors import Error, Lost, error_of
from ._flag import Flag
from ._handlers import reraise_if_from_handler
from ._outcome import failure_status, is_interruption
from ._threads import call_shielded, start_thread
from ._work import Work

ANSWER_LIMIT = 1.0  # seconds for a question that needs no server

_deferred: Dict[Hold, Work] = {}  # These releases are waiting for threads.


class Predecessor(NamedTuple):
    """Who had the lock before and did not give it up by itself: its work may still go on."""
    token: int
    who: str
    broken: bool  # by an operator; else its lease ran out

    @property
    def known(self) -> bool:
        """False if the servers may have lost later grants. Do not choose a host to fence from `who` then."""
        return not isinstance(self, UnknownPredecessor)


class UnknownPredecessor(Predecessor):
    """A fourth field would break programs that unpack the tuple, so `known` depends on the type."""


class Wanted(NamedTuple):
    """Somebody asks whoever holds the lock to let it go."""
    who: str
    message: str  # may be empty
    replace: bool  # for newer work


class Hold:
    """The functions are called on the agent's thread, where nobody may wait."""

    token = 0
    previous: Optional[Predecessor] = None
    refusal: Optional[Error] = None
    loss = ""  # why
    wanted: Optional[Wanted] = None  # the latest
    _on_wanted: Optional[Callable[[Wanted], None]] = None
    job_done = False
    interrupted = False  # The work was cut short, and may have left threads or children running.
    seen_expired = False  # The latest time that the work checked, the lease had expired.
    is_in_use = False  # The work may have started.
    is_in_block = False  # The outcome of a `with` block is not known yet.
    stop_at = 0  # After a loss, the block is interrupted at this time.
    work: Optional[Work] = None  # This finds the block's threads.
    _is_deferred = False  # A thread releases the lock when the work has ended.
    _first_expiry = 0
    _failure_status = 1
    _is_forgotten = False

    def __init__(self, agent: Agent, scopes: _owners.Scopes, settled: Callable[[], None],
                 lost: Callable[[Hold], None], waiting: Optional[Callable[[str], object]]) -> None:
        self.agent = agent
        self.process = agent.program
        self.tokens: Dict[str, int] = {}
        self._unheard: queue.SimpleQueue[Wanted] = queue.SimpleQueue()
        self._scopes = scopes
        self._number = agent.new_id()
        self._settled = settled
        self._lost = lost
        self._waiting = waiting

    def begin(self, request: AcquireRequest) -> None:
        self._request = request
        self.agent.leads[self._number] = request.lead_ms
        self.agent.ask_encoded(self._number, "acquire", self._on_event, request.keys)

    def wait(self, settled: Flag, expected: Optional[float]) -> None:
        self.agent.read_reply(self._number, settled)
        wait_for(settled, self.agent, expected)

    def listen(self, on_wanted: Callable[[Wanted], None]) -> None:
        """Once the lock can be answered for. Tells also what came before."""
        self._on_wanted = on_wanted
        self._tell_wanted()

    def give_up(self) -> None:
        """Ends whatever an exception has left of the request, without waiting. This can be repeated."""
        if self._is_forgotten:
            return
        self.interrupted = self.interrupted or self.is_in_block
        if not (self.is_in_use and self._defer_release()):
            self._end_request()

    def remaining(self) -> float:
        """Never too much, but for what it was renewed since the agent told last."""
        if self.loss or self.process != os.getpid():
            return 0.0
        return max(0, self.agent.deadlines.get(self._number, 0) - now_ms()) / 1000

    def refresh(self) -> None:
        """Asks the agent: it tells of renewals now and then only."""
        if not self.loss:
            self.learn(call_briefly(self.agent, "remaining", ANSWER_LIMIT, lock=self._number) or {})

    def learn(self, event: Event) -> None:
        """`remaining`, as the agent has told it."""
        if event.get("deadline_ms") is not None:
            self.agent.extend(self._number, event["deadline_ms"])

    def why_not_held(self) -> str:
        if self.process != os.getpid():
            return "it belongs to the process that this one was forked from"
        return self.loss or self._with_cause("its lease has expired")

    def granted(self) -> Hold:
        """Raises why it was refused."""
        if self.refusal is not None:
            self.forget()
            raise self.refusal
        _owners.register(self, self._scopes, [(self.agent.settings, name) for name in self.tokens])
        if self.loss:
            _owners.unregister(self)
        return self

    def lasts(self, need: float) -> bool:
        left = self.remaining()
        return left > 0 and left >= need

    def require(self, need: float) -> None:
        left = self.remaining()
        self.seen_expired = left <= 0
        if left <= 0:
            raise self.lost_error("the lock is lost: " + self.why_not_held())
        if left < need:
            raise self.lost_error(self._with_cause("the lease has only %.3f s left" % left))

    def lost_error(self, text: str) -> Lost:
        """A block is not interrupted while it handles the result."""
        error = Lost(text)
        setattr(error, "_request", (id(self.agent), self._number))
        return error

    def has_raised(self, error: BaseException) -> bool:
        return getattr(error, "_request", None) == (id(self.agent), self._number)

    def call(self, do: str, **keys: Any) -> Event:
        return call(self.agent, do, lock=self._number, **keys)

    async def call_async(self, do: str, expected: float = USUAL_ANSWER_TIME, **keys: Any) -> Event:
        return await call_async(self.agent, do, expected, lock=self._number, **keys)

    def note_outcome(self, error: Optional[BaseException]) -> None:
        """`error` is the exception that leaves the `with` block, if there is one."""
        if self.work is not None:
            self.work.close()
        if error is None:
            self.note_done()
        else:
            self._failure_status = failure_status(error)
            # A dropped generator is how a block learns that the request around it was canceled.
            self.interrupted = (bool(self.loss) or is_interruption(error)
                                or (self.work is not None and isinstance(error, GeneratorExit)))
        if isinstance(error, SystemExit) and not error.code and self._request.is_job and not self.job_done:
            try:
                warn("the job is not recorded as done, because sys.exit() has ended its block; if it has finished, "
                     "call mark_done() before you exit")
            except RuntimeWarning:  # The release must follow even if warnings are errors.
                reraise_if_from_handler()
        self.is_in_block = False

    def note_done(self) -> None:
        """Marks the job as done, unless the work may have stopped early because it saw a loss.

        The agent decides whether the lock is still held. The deadline that is known here can be out of date.
        """
        if self._request.is_job and self.seen_expired and self.remaining() <= 0 and not self.loss:
            self.loss = "its lease had expired when the job last checked, so the job is not recorded as done"
        self.job_done = self._request.is_job and not self.loss

    def release(self) -> None:
        """The lock is free when this returns; or later, if work is left or too few lock servers answer."""
        self.begin_release()
        if self._defer_release():
            return
        try:
            call_release(self.agent, self._encoded_release())
        except Error as error:
            self.on_unconfirmed(error)
        else:
            self.forget()

    async def release_async(self) -> None:
        self.begin_release()
        if self._defer_release():
            return
        try:
            await call_release_async(self.agent, self._encoded_release())
        except Error as error:
            self.on_unconfirmed(error)
        else:
            self.forget()

    def begin_release(self) -> None:
        """Recording a finished job may take the rest of the lease. Its expiry during that time is not a loss."""
        self.is_in_block = False
        if self.job_done:
            self.agent.ignore_deadline(self._number)

    def on_unconfirmed(self, error: Error) -> None:
        """The release: the lease runs out, and nobody here can do more. But a job may be done once more."""
        reraise_if_from_handler()
        self.forget()
        if isinstance(error, Lost) and not self.loss:
            call_shielded(lambda: self._lose(str(error), 0))
        elif self.job_done and not self.loss:
            if self._request.is_once:
                raise error
            warn("the job's success may not have been recorded: %s" % error)

    def forget(self) -> None:
        _owners.unregister(self)
        _deferred.pop(self, None)
        self.agent.forget(self._number)
        self._is_forgotten = True

    def _with_cause(self, text: str) -> str:
        why = self.agent.why_overdue.get(self._number)
        return "%s: %s" % (text, why) if why else text

    def _defer_release(self) -> bool:
        """Returns True if threads may still be working. The agent then keeps renewing until they have finished."""
        if not self._is_deferred and self.work is not None and self.work.may_continue(self.interrupted):
            try:
                if self.agent.expects(self._number) and self.process == os.getpid():
                    _deferred[self] = self.work
                    start_thread("dex-lock release", self._release_after, self.work)
            except RuntimeError:  # The interpreter is exiting, or threads have run out.
                reraise_if_from_handler()
                send(self.agent, "abandon", lock=self._number)
                self.forget()
            self._is_deferred = True
        return self._is_deferred

    def _release_after(self, work: Work) -> None:
        work.wait(self.interrupted, self.tokens)
        self._end_request()

    def _end_request(self) -> None:
        if self.agent.expects(self._number):
            if self.is_in_use:
                send(self.agent, "release", lock=self._number, **self._release_keys())
            else:
                self.agent.notify("cancel", request=self._number)
        self.forget()

    def _encoded_release(self) -> bytes:
        return b',"lock":%d%b' % (self._number, encode_keys(self._release_keys()))

    def _release_keys(self) -> Dict[str, Any]:
        keys: Dict[str, Any] = {}
        if self.job_done and self._request.is_once:
            keys["done"] = True
        if self.interrupted:
            keys["unless_children" if has_permanent_children() else "after_children"] = True
        if self._request.records_outcome:
            keys["exit_status"] = 0 if self.job_done else self._failure_status
        return keys

    def _on_event(self, event: Event) -> None:
        kind = event["event"]
        if kind == "waiting":
            if self._waiting is not None:
                self._waiting(event["why"])
        elif kind == "held":
            self.token = event["token"]
            self.tokens = event["tokens"]
            self._first_expiry = event["deadline_ms"] or 0
            if event["previous"]:
                previous = event["previous"]
                kind = Predecessor if previous.get("known", True) else UnknownPredecessor
                self.previous = kind(previous["token"], previous["who"], previous["broken"])
            self._settled()
        elif kind == "refused":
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
                self._lose(event["why"], event.get("deadline_ms", 0))

    def _lose(self, why: str, deadline: int) -> None:
        """`deadline` is the time at which the lock would have counted as lost without further renewals."""
        request = self._request
        expiry = self._first_expiry if deadline <= self._first_expiry else deadline + request.lead_ms
        self.stop_at = min(expiry, now_ms() + request.lead_ms) + request.stop_timeout_ms - request.margin_ms
        self.loss = why
        _owners.unregister(self)
        if not self._is_deferred:  # The lock object may have a new hold by now.
            self._lost(self)

    def _tell_wanted(self) -> None:
        while self._on_wanted is not None and not self._unheard.empty():
            try:
                wanted = self._unheard.get_nowait()
            except queue.Empty:
                reraise_if_from_handler()
                return
            self._on_wanted(wanted)


@atexit.register
def _finish_deferred_releases() -> None:
    """The interpreter has just joined its threads. The agent would release these locks, but store no outcome."""
    for hold, work in _deferred.copy().items():
        if not work.may_continue(hold.interrupted):
            hold._end_request()
