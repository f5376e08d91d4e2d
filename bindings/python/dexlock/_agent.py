"""The process `dex-lock agent`, which holds the locks of a client. docs/reference/agent.md describes its protocol.

A thread reads its events and passes them to callbacks, which must not block. The callback for `held` or `released` may
also run on the thread that waits for that reply, and must tolerate being called twice.
"""

from __future__ import annotations

import contextlib
import itertools
import json
import math
import os
import posix  # eventlet makes os.read() wait.
import subprocess
import sys
import threading
import traceback
from typing import Any, Callable, Dict, List, Optional, Set, Tuple

from ._cleanup import run_due_cleanups
from ._clock import now_ms, require_clock
from ._errors import Error, error_of
from ._event_pipe import open_event_pipe
from ._exit import AgentEnds
from ._flag import Flag
from ._green import has_greenlets, raise_in_main_greenlet
from ._handlers import is_from_handler, reraise_if_from_handler
from ._hello import await_hello
from ._program import cannot_run, choose_program
from ._request_pipe import RequestPipe
from ._settings import Settings
from ._signals import service_signals_blocked
from ._variables import StartVariables

Event = Dict[str, Any]
OnEvent = Callable[[Event], None]

LINE_MAX = 65536  # bytes
BACKLOG_PAUSE = 0.05  # Seconds for the agent to write more events after the pipe was emptied.
CLEANUP_PERIOD = 0.5  # Seconds between checks for interrupted callers, while a request is open.
RETIRED_LIMIT = 10.0  # Seconds for a retired agent to finish its last releases.

_encode = json.JSONEncoder(ensure_ascii=False, separators=(",", ":")).encode
_decode = json.JSONDecoder().raw_decode


def encode_keys(keys: Dict[str, Any]) -> bytes:
    """Returns the part of a request that follows `id` and `do`."""
    try:
        return b"," + _encode(keys)[1:-1].encode() if keys else b""
    except UnicodeEncodeError as error:
        reraise_if_from_handler()
        raise Error("cannot send a string with the lone surrogate %r, because it is not valid Unicode; remove or "
                    "escape it" % error.object[error.start], "bad_argument") from None


def _request_line(number: int, do: str, keys: bytes) -> bytes:
    return b'{"id":%d,"do":"%b"%b,"warn_local":true}\n' % (number, do.encode(), keys)


def _start_process(settings: Optional[Settings]) -> Tuple[subprocess.Popen[bytes], int, int, Event]:
    """Returns the agent, the descriptors of its input and its output, and its first event."""
    require_clock()
    program = choose_program(settings)
    directory = None if settings is None else settings.start_directory()
    path = os.path.abspath(program.path) if directory and os.sep in program.path else program.path
    with contextlib.ExitStack() as theirs, contextlib.ExitStack() as ours:
        try:
            stdin, requests = os.pipe()
            theirs.callback(posix.close, stdin)
            ours.callback(posix.close, requests)
            events, stdout = os.pipe()
            theirs.callback(posix.close, stdout)
            ours.callback(posix.close, events)
            # A session of its own: what a terminal sends to this program must not end the locks.
            process = subprocess.Popen([path, "agent"], stdin=stdin, stdout=stdout, env=program.environment,
                                       cwd=directory, start_new_session=True)
        except OSError as error:
            raise cannot_run(program.path, error) from error
        ours.callback(process.wait)
        ours.callback(process.kill)
        theirs.close()
        os.set_blocking(events, False)
        hello = await_hello(program.path, events)
        ours.pop_all()
    return process, requests, events, hello


class Agent:
    """When the agent exits, every request that is still open receives an event called `ended`."""

    def __init__(self, settings: Optional[Settings]) -> None:
        self.settings = settings
        self.program = os.getpid()
        self.ended = False
        self.is_retired = False
        self._kill_at = math.inf
        self.deadlines: Dict[int, int] = {}  # A held lock counts as lost at this time.
        self.leads: Dict[int, int] = {}  # That is this many milliseconds before the end of its lease.
        self.why_overdue: Dict[int, str] = {}
        self.events_received = 0
        self._finished = threading.Event()
        self._ids = itertools.count(1)
        self._told: Dict[int, OnEvent] = {}
        self._may_expire: Set[int] = set()
        self._pinged_at = -1  # This many events had been received before the last ping.
        self._look_at = math.inf  # No lease expires before this time. Only the thread that reads events sets it.
        self._why_ended = "see its messages on stderr; if there are none, check DEXLOCK_PROGRAM and PATH"
        self.variables = StartVariables() if settings is None else None
        with service_signals_blocked():
            self._process, requests, events, hello = _start_process(settings)
        self.in_container = bool(hello.get("in_container"))
        if self.variables is not None:
            self.variables.watch(hello.get("variables", ()))
        self._output = open_event_pipe(events)
        self._input = RequestPipe(requests)
        self._thread = threading.Thread(target=self._listen, name="dex-lock agent", daemon=True)
        try:
            self._thread.start()
        except RuntimeError as error:
            self._on_end()
            raise Error("cannot start a thread to read from dex-lock agent: %s" % error) from error

    def new_id(self) -> int:
        return next(self._ids)

    def ask(self, number: int, do: str, on_event: OnEvent, **keys: Any) -> None:
        """`on_event` is told of all events with that number, until forget()."""
        self.ask_encoded(number, do, on_event, encode_keys(keys))

    def ask_encoded(self, number: int, do: str, on_event: OnEvent, keys: bytes) -> None:
        line = _request_line(number, do, keys)
        if len(line) > LINE_MAX:
            raise Error("the request is too long for dex-lock agent: %d bytes" % len(line), "bad_argument")
        if self.program != os.getpid():
            on_event({"event": "ended", "why": "the lock belongs to the process that this one was forked from"})
            return
        self._told[number] = on_event
        if self.is_retired and not keys.startswith(b',"lock":'):  # Another thread has just closed the client.
            self.forget(number)
            raise closed_error()
        if not self.ended:
            self._input.send(line)
        elif self._told.pop(number, None) is not None:
            on_event(self._end_event())

    def read_reply(self, number: int, answered: Flag) -> None:
        """Waits briefly for `held` or `released` on this thread, unless other requests are waiting for events too."""
        if len(self._told) - len(self.deadlines) == 1:
            self._output.read_reply(answered, lambda data: self._on_reply(number, data))

    def notify(self, do: str, **keys: Any) -> None:
        """Sends a request and ignores the answer."""
        if self.program == os.getpid():
            self._input.send(_request_line(self.new_id(), do, encode_keys(keys)))

    def ping(self) -> None:
        """Makes the agent send an event, unless it has been silent since the previous ping."""
        events = self.events_received
        if events != self._pinged_at:
            self.notify("remaining", lock=0)  # The agent refuses this immediately.
            self._pinged_at = events

    def extend(self, number: int, end_of_lease: int) -> None:
        known = self.deadlines.get(number)
        if known is not None:
            self.deadlines[number] = max(known, end_of_lease - self.leads.get(number, 0))

    def expects(self, number: int) -> bool:
        return number in self._told

    def ignore_deadline(self, number: int) -> None:
        """The expiry of this lease is no longer reported, even if its grant is handled again."""
        self._may_expire.add(number)
        self.deadlines.pop(number, None)

    def forget_call(self, number: int) -> None:
        """This is enough for a request that holds no lock."""
        self._told.pop(number, None)

    def forget(self, number: int) -> None:
        self._told.pop(number, None)
        self._may_expire.discard(number)
        self.deadlines.pop(number, None)
        self.leads.pop(number, None)
        self.why_overdue.pop(number, None)

    def retire(self) -> bool:
        """Makes the agent exit, unless a request is open.

        A new request is registered before it reads `is_retired`. It is therefore refused, or the second check sees it.
        """
        if not self._told:
            self.is_retired = True
            if not self._told:
                self._kill_at = min(self._kill_at, now_ms() + RETIRED_LIMIT * 1000)
                with contextlib.suppress(OSError):  # The program may have closed all its descriptors.
                    self._input.close()
        return self._kill_at != math.inf

    def while_idle(self) -> Optional[float]:
        """Runs on the thread that reads events while no request is open. Returns the seconds until the next call."""
        return None

    def wait_for_exit(self, seconds: float) -> None:
        self._finished.wait(seconds)

    def disown(self) -> None:
        """Nobody here waits for the end of its process, which needs no warning."""
        self._process.returncode = 0

    def on_fork_in_child(self) -> None:
        self._output.stop_sharing()

    def on_program_exit(self) -> AgentEnds:
        self.disown()
        if not hasattr(sys, "last_value") or hasattr(sys, "ps1"):  # An uncaught exception is a crash.
            self.notify("exiting")
        return self._input.detach, self._output.fd, self._process.pid

    def command_to_outlive(self, agents: List[Agent]) -> List[str]:
        program: Any = self._process.args
        return [*program, "--outlive", ",".join([str(agent._process.pid) for agent in agents])]

    def _listen(self) -> None:
        try:
            self._read_events()
        except BaseException as error:
            self._why_ended = "its events could not be read: %r" % error
            if self.program == os.getpid():
                # Work may still be running, so the leases must expire. Closing the input would release them.
                self._process.kill()
            if _has_interrupted_greenlet(error):
                raise_in_main_greenlet(error)
        if self.program != os.getpid():
            # The threading module has forgotten this greenlet in the child, and would print an error if it returned.
            threading.Event().wait()
        self._on_end()

    def _read_events(self) -> None:
        partial = b""
        while self.program == os.getpid():  # A greenlet survives fork(), and must not take its parent's events.
            run_due_cleanups()
            checked_at = now_ms()
            data = self._output.read()
            if data is None:
                self._end_overdue(checked_at)
                self._wait_for_events(0)
                continue
            if not data:
                return
            *lines, partial = (partial + data).split(b"\n")
            for line in lines:
                self._on_event(json.loads(line.decode()))
            self._output.discard(data)
            self._wait_for_events(BACKLOG_PAUSE)

    def _wait_for_events(self, least: float) -> None:
        limit = max(least, (self._look_at - now_ms()) / 1000, 0.001)
        if self.is_retired and now_ms() >= self._kill_at:
            self._process.kill()  # It holds no lock, but a child of fork() may keep its input open.
        limit = min(limit, CLEANUP_PERIOD if self._told else self.while_idle() or math.inf)
        self._output.wait(None if limit == math.inf else limit)

    def _end_overdue(self, now: int) -> None:
        """Reports expired leases, even if the agent is stopped. All events sent before `now` have been read."""
        if now < self._look_at:
            return
        self._look_at = math.inf  # A caller that adds a deadline from now on leaves its reply to this thread.
        for number, deadline in list(self.deadlines.items()):
            if number in self._may_expire:
                self.deadlines.pop(number, None)
            elif deadline <= now:
                why = self.why_overdue.pop(number, "the agent did not report a renewal in time")
                self._on_event({"event": "lost", "id": number, "why": why})
        self._look_at = min(list(self.deadlines.values()), default=math.inf)

    def _on_reply(self, number: int, data: bytes) -> bool:
        """Handles `data` if it is just the usual reply. Returns False if the thread that reads events needs it."""
        told = self._told.get(number)
        if told is None:
            return False
        if data == b'{"event":"released","id":%d}\n' % number:
            told({"event": "released", "id": number})
            return True
        if not data.startswith(b'{"event":"held","id":%d,' % number) or data.find(b"\n") != len(data) - 1:
            return False
        event = _decode(data.decode())[0]
        deadline = self.deadlines.setdefault(number, self._first_deadline(number, event))
        told(event)
        return self._look_at <= deadline

    def _on_event(self, event: Event) -> None:
        self.events_received += 1
        kind = event["event"]
        number = event.get("id", 0)
        if kind == "renewed":
            for lock, deadline in event["deadlines"]:
                self.extend(lock, deadline)
                self.why_overdue.pop(lock, None)
        elif kind == "overdue" and event["lock"] in self.deadlines:
            self.why_overdue[event["lock"]] = event["why"]
        elif kind == "held":
            deadline = self._first_deadline(number, event)
            if number in self._told:
                self.deadlines.setdefault(number, deadline)
            self._look_at = min(self._look_at, deadline)
        elif kind == "lost":
            event["deadline_ms"] = self.deadlines.pop(number, 0)
        told = self._told.get(number)
        if told is not None:
            _tell(told, event)

    def _first_deadline(self, number: int, held: Event) -> int:
        """A lock that was handed over has a short lease until its first renewal, so the full lead could exceed it."""
        return int(held["deadline_ms"] or 0) - min(self.leads.get(number, 0), int(held.get("remaining_ms", 0)) // 10)

    def _on_end(self) -> None:
        self.ended = True
        deadlines = self.deadlines.copy()
        self.deadlines.clear()
        for number in list(self._told):
            told = self._told.pop(number, None)
            if told is not None:
                _tell(told, {**self._end_event(), "deadline_ms": deadlines.get(number, 0)})
        self._output.stop_sharing()
        with contextlib.suppress(OSError):  # The program may have closed all its descriptors.
            self._input.close()
            posix.close(self._output.fd)
        self._process.wait()
        self._finished.set()

    def _end_event(self) -> Event:
        return {"event": "ended", "why": "dex-lock agent has exited: " + self._why_ended}


def _has_interrupted_greenlet(error: BaseException) -> bool:
    """Signal handlers never run on the thread that reads events, unless that thread is a greenlet."""
    return has_greenlets() and (isinstance(error, KeyboardInterrupt) or is_from_handler(error))


def _tell(told: OnEvent, event: Event) -> None:
    """Whoever is told must not end the thread that tells all others."""
    try:
        told(event)
    except Exception as error:
        if _has_interrupted_greenlet(error):
            raise
        traceback.print_exc()


def checked(event: Event) -> Event:
    """An answer, unless it is a refusal."""
    if event["event"] == "refused":
        raise error_of(event)
    if event["event"] == "ended":
        raise Error(event["why"])
    return event


def closed_error() -> Error:
    return Error("this dexlock.Client is closed and accepts no new requests; create another one", "bad_argument")
