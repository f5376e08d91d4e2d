"""Connects each client to an agent, and looks after all agents when the program forks or exits.

There is one agent for each set of settings. It is started for the first request, and again by a child of fork(). It
exits when its clients are closed or gone and no request is open. A held lock counts as an open request.
"""

from __future__ import annotations

import atexit
import collections
import contextlib
import functools
import operator
import os
import signal
import sys
import threading
import time
import weakref
from typing import Any, Callable, Deque, Dict, List, Optional

from ._agent import Agent, closed_error
from ._calls import call_on_thread
from ._cleanup import run_due_cleanups
from ._exit import RELEASE_LIMIT, release_when_finalized
from ._lazy import asyncio
from ._settings import Settings
from ._signals import handle_if_unused, is_handled_by
from ._threads import call_shielded

LINGER = 1.0  # An agent waits this many seconds for the next client of a program that creates one for each request.


class Connection:
    """The part of a client that its locks share. Only the default client has no options."""

    def __init__(self, options: Optional[Settings]) -> None:
        self.options = options
        self.settings = None if options is None else options.with_inherited()
        self.is_closed = False
        self._starting: Any = None, None  # These are an event loop and the lock of its tasks.

    def __reduce__(self) -> Any:
        """Inherited variables are left out, because they belong to this host."""
        return "DEFAULT" if self.options is None else (Connection, (self.options,))

    def __deepcopy__(self, memo: object) -> Connection:
        return self

    def require_open(self) -> None:
        if self.is_closed:
            raise closed_error()

    def agent(self) -> Agent:
        """Returns the agent for a new request. It is started if there is none."""
        self.require_open()
        running = self._joined_agent()
        if running is None:
            running = call_shielded(self._join)
        elif running.variables is not None:
            running.variables.check()
        if running.in_container and threading.get_ident() == threading.main_thread().ident:
            if os.getpid() != 1:
                handle_if_unused(signal.SIGTERM, _on_sigterm)
            running.in_container = False  # Once is enough.
        return running

    async def agent_async(self) -> Agent:
        """Does the same without blocking the event loop while an agent starts."""
        if self._joined_agent() is None:
            self.require_open()
            loop, starting = self._starting
            if loop is not asyncio.get_running_loop():
                loop, starting = self._starting = asyncio.get_running_loop(), asyncio.Lock()
            async with starting:  # Thousands of tasks must not start a thread each.
                if self._joined_agent() is None:
                    await call_on_thread(self._join)
        return self.agent()

    def close(self) -> None:
        self.is_closed = True
        if not sys.is_finalizing():  # A new thread would never run.
            run_due_cleanups()
            call_shielded(self._leave)

    def _joined_agent(self) -> Optional[Agent]:
        running = _current.get(self.settings)
        if running is None or running.ended or running.program != os.getpid() or id(self) not in running.users:
            return None
        return running

    def _join(self) -> Agent:
        with _mutexes[os.getpid()]:
            _drop_former_agents()
            running = _current.get(self.settings)
            if running is None or running.is_retired:
                running = _current[self.settings] = _SharedAgent(self.settings)
                _started.append(running)
            running.add_user(self)
            return running

    def _leave(self) -> None:
        with _mutexes[os.getpid()]:
            running = _current.get(self.settings)
            if running is None or running.program != os.getpid() or not running.retire_if_unused():
                return
        running.wait_for_exit(RELEASE_LIMIT)


DEFAULT = Connection(None)


class Connected:
    """Clients and locks make their requests through this connection."""

    _connection = DEFAULT


class _SharedAgent(Agent):
    """The caller of add_user() and retire_if_unused() must hold the start mutex."""

    def __init__(self, settings: Optional[Settings]) -> None:
        self.users: Dict[int, weakref.ref[Connection]] = {}
        self._joined_at = time.monotonic()
        super().__init__(settings)

    def add_user(self, user: Connection) -> None:
        # The callback runs no Python code, in which an exception from a signal handler would be lost.
        self.users[id(user)] = weakref.ref(user, functools.partial(self.users.pop, id(user)))
        self._joined_at = time.monotonic()

    def retire_if_unused(self) -> bool:
        users = [reference() for reference in self.users.copy().values()]
        return all([user is None or user.is_closed for user in users]) and self.retire()

    def while_idle(self) -> Optional[float]:
        if id(DEFAULT) in self.users:
            return None
        mutex = _mutexes[os.getpid()]
        if time.monotonic() >= self._joined_at + LINGER and mutex.acquire(blocking=False):
            try:
                self.retire_if_unused()
            finally:
                mutex.release()
        return LINGER


_current: Dict[Optional[Settings], _SharedAgent] = {}
_started: List[Agent] = []  # This includes retired agents that have been replaced, but have not exited yet.
# The pipes to the agents of parent processes stay open. If a parent is killed, this process may still be working for
# it, and the open pipe makes that agent let its leases expire.
_parents: List[Agent] = []
# These agents have exited. They are kept so that their finalizers run on a thread that starts a later agent.
_exited: Deque[Agent] = collections.deque(maxlen=4)


class _StartMutexes(Dict[int, "threading.RLock"]):
    """A mutex prevents a fork() while an agent starts, because the child would inherit the agent's ends of the pipes.

    Servers such as uWSGI fork without Python's hooks, so each process ID has its own mutex.
    """

    def __missing__(self, process: int) -> threading.RLock:
        return self.setdefault(process, threading.RLock())

    def hook(self, method: str) -> Callable[[], object]:
        """Returns a fork hook without Python code, in which an exception from a signal handler would be lost."""
        return functools.partial(next, map(operator.methodcaller(method), map(self.__getitem__, iter(os.getpid, None))))


_mutexes = _StartMutexes()


def _drop_former_agents() -> None:
    for agent in _started.copy():
        if agent.program != os.getpid():
            agent.disown()
            _parents.append(agent)
        elif agent.ended:
            _exited.append(agent)
        else:
            continue
        _started.remove(agent)
        if _current.get(agent.settings) is agent:
            del _current[agent.settings]


def _on_sigterm(number: int, frame: object) -> None:
    """Delays the program's death until its agents have ended, because a container's init would kill them with it.

    The exec ends all threads and closes the agents' pipes, and the new program then dies of SIGTERM.
    """
    if not is_handled_by(number, _on_sigterm):  # The program's own handler has called the one that it replaced.
        return
    signal.signal(number, signal.SIG_DFL)
    own = [agent for agent in _started if agent.program == os.getpid() and not agent.ended]
    if own:
        command = own[0].command_to_outlive(own)
        with contextlib.suppress(OSError):
            os.execvp(command[0], command)
    os.kill(os.getpid(), number)


def _after_fork_in_child() -> None:
    if is_handled_by(signal.SIGTERM, _on_sigterm):
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
    _mutexes.clear()
    for agent in _started:
        agent.on_fork_in_child()
    _drop_former_agents()


def _at_exit() -> None:
    run_due_cleanups()
    agents = _started.copy()
    for agent in agents:
        if agent.program != os.getpid():
            agent.disown()
    own = [agent for agent in agents if agent.program == os.getpid() and not agent.ended]
    if own:
        release_when_finalized([agent.on_program_exit() for agent in own], any([agent.deadlines for agent in own]))


os.register_at_fork(before=_mutexes.hook("acquire"), after_in_parent=_mutexes.hook("release"),
                    after_in_child=_after_fork_in_child)
atexit.register(_at_exit)
