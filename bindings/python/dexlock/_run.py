"""lock.run(), which starts a command that cannot outlive the lock.

The command runs below `dex-lock supervise`, to which the agent sends each deadline directly. Neither renewals nor a
loss therefore depend on this process. src/cli/run/supervise_command.hpp describes the arguments and the reply.
"""

from __future__ import annotations

import _thread
import contextlib
import os
import socket
import subprocess
import threading
from typing import IO, TYPE_CHECKING, Any, Callable, List, Mapping, Optional, Sequence, Union

from ._calls import AsyncFlag
from ._errors import Error
from ._flag import Flag
from ._lazy import asyncio
from ._program import cannot_run

if TYPE_CHECKING:
    from ._lock_base import LockBase

Word = Union[str, bytes, "os.PathLike[str]", "os.PathLike[bytes]"]
Command = Union[Word, Sequence[Word]]
Stream = Union[None, int, IO[Any]]


class Run:
    """One call. A separate thread does the work, so that no signal handler or cancellation can lose the process."""

    def __init__(self, lock: LockBase, args: Command, *, check: bool = False, timeout: Optional[float] = None,
                 input: Union[None, str, bytes] = None, capture_output: bool = False, stdin: Stream = None,
                 stdout: Stream = None, stderr: Stream = None, text: Optional[bool] = None,
                 encoding: Optional[str] = None, errors: Optional[str] = None, cwd: Optional[Word] = None,
                 env: Optional[Mapping[str, str]] = None) -> None:
        self._words: List[Word] = [args] if isinstance(args, (str, bytes, os.PathLike)) else list(args)
        if not self._words:
            raise ValueError("args is empty; pass the program and its arguments")
        if input is not None and stdin is not None:
            raise ValueError("input cannot be combined with stdin")
        if capture_output and (stdout is not None or stderr is not None):
            raise ValueError("capture_output cannot be combined with stdout or stderr")
        self._args, self._check, self._timeout, self._input = args, check, timeout, input
        self._hold = hold = lock._held()
        self._times = [lock._keys["timeout_ms"], lock._keys["stop_timeout_ms"],
                       "-" if timeout is None or timeout == float("inf") else max(0, round(timeout * 1000))]
        name = lock.name if lock.name in hold.tokens else next(iter(hold.tokens))
        self._options: Any = dict(
            stdin=stdin if input is None else subprocess.PIPE, stdout=subprocess.PIPE if capture_output else stdout,
            stderr=subprocess.PIPE if capture_output else stderr, text=text, encoding=encoding, errors=errors, cwd=cwd,
            env={**(os.environ if env is None else env), "DEXLOCK_NAME": name, "DEXLOCK_TOKEN": str(hold.tokens[name])})
        self._first = threading.Lock()  # The thread takes this before it starts anything, unless _stop() has it.
        self._is_stopped = False
        self._socket: Optional[socket.socket] = None
        self._process: Optional[subprocess.Popen[Any]] = None
        self._output: Any = None
        self._reply = ""
        self._error: Optional[BaseException] = None

    def wait(self) -> None:
        """Runs the command. Its processes are gone when this returns or raises."""
        ended = Flag()
        try:
            _thread.start_new_thread(self._work, (ended.set,))
            ended.wait(None)
        except BaseException:
            if self._stop():
                try:
                    ended.wait(None)
                except BaseException:  # A second Ctrl-C ends the command's time to stop.
                    if self._process is not None:
                        self._process.kill()
                    ended.wait(None)
                    raise
            raise

    async def wait_async(self) -> None:
        ended = AsyncFlag()
        try:
            _thread.start_new_thread(self._work, (ended.set,))
            await ended.wait(None)
        except BaseException as error:
            is_running = self._stop() and not isinstance(error, GeneratorExit)  # A closed coroutine cannot wait.
            while is_running:
                with contextlib.suppress(asyncio.CancelledError):
                    is_running = not await ended.wait(0.1)
            raise

    def result(self) -> subprocess.CompletedProcess[Any]:
        if self._error is not None:
            raise self._error
        kind, _, number = self._reply.partition(" ")
        if kind == "lost":
            raise self._hold.lost_error("the command was stopped because the lock's lease was not renewed in time")
        if kind == "errno":
            raise OSError(int(number), os.strerror(int(number)), os.fspath(self._words[0]))
        if kind == "timeout":
            raise subprocess.TimeoutExpired(self._args, self._timeout or 0, *self._output)
        if kind != "exit":
            raise Error("dex-lock supervise ended unexpectedly, so the command was killed or not started; %s"
                        % ("its stderr was %r" % self._output[1] if self._output[1] else "see its messages on stderr"))
        done: subprocess.CompletedProcess[Any] = subprocess.CompletedProcess(self._args, int(number), *self._output)
        if self._check:
            done.check_returncode()
        return done

    def _stop(self) -> bool:
        """Returns True if the caller has to wait for the thread."""
        self._is_stopped = True
        if self._socket is not None:
            with contextlib.suppress(OSError):  # The thread has already closed it.
                self._socket.shutdown(socket.SHUT_WR)
        return not self._first.acquire(False)

    def _work(self, on_end: Callable[[], None]) -> None:
        try:
            if self._first.acquire(False):
                self._supervise()
        except BaseException as error:
            self._error = error
        on_end()

    def _supervise(self) -> None:
        ours, theirs = socket.socketpair()
        with ours:
            self._socket = ours
            with theirs, self._open_deadlines() as deadlines:
                if self._is_stopped:
                    return
                self._process = self._start(deadlines.fileno(), theirs.fileno())
            with self._process, ours.makefile() as replies:
                try:
                    self._output = self._process.communicate(self._input)
                except BaseException:  # For example, the input has the wrong type.
                    self._stop()
                    raise
                finally:
                    # If the supervisor was killed, the socket stays open until the command's processes are gone.
                    self._reply = replies.readline().strip()

    def _open_deadlines(self) -> IO[bytes]:
        import tempfile  # Most programs never get here, and these imports take milliseconds.

        with tempfile.TemporaryDirectory(prefix="dex-lock.") as directory, contextlib.ExitStack() as on_failure:
            path = os.path.join(directory, "deadlines")
            os.mkfifo(path)
            deadlines = on_failure.enter_context(open(os.open(path, os.O_RDONLY | os.O_NONBLOCK), "rb", 0))
            self._hold.call("follow", path=path)
            on_failure.pop_all()
        return deadlines

    def _start(self, *descriptors: int) -> subprocess.Popen[Any]:
        import shutil

        agent: Any = self._hold.agent._process.args
        program = os.path.abspath(shutil.which(agent[0]) or agent[0])  # `cwd` and `env` must not change the choice.
        try:
            # In a session of its own, it keeps working when this program's process group is stopped or killed.
            return subprocess.Popen([program, "supervise", *map(str, [*descriptors, *self._times]), *self._words],
                                    pass_fds=descriptors, start_new_session=True, **self._options)
        except OSError as error:
            if error.filename == program and isinstance(error, (FileNotFoundError, PermissionError)):
                raise cannot_run(agent[0], error) from error
            raise
