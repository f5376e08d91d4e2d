"""The package's use of signals. It never replaces a handler of the program, or of a server that embeds Python."""

from __future__ import annotations

import _signal  # type: ignore  # The wrappers in `signal` discard any ValueError, even a signal handler's.
import contextlib
import signal
from types import FrameType
from typing import Callable, Iterator, Optional

from ._green import has_greenlets
from ._handlers import reraise_if_from_handler
from ._threads import call_shielded

Handler = Callable[[int, Optional[FrameType]], None]

_SENT_TO_SERVICES = (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM, signal.SIGTSTP, signal.SIGUSR1,
                     signal.SIGUSR2, signal.SIGALRM, signal.SIGTTIN, signal.SIGTTOU)


def handle_if_unused(number: int, handler: Handler) -> None:
    """Only the main thread may call this."""
    if _signal.getsignal(number) == _signal.SIG_DFL and not call_shielded(lambda: _is_caught(number)):
        try:
            _signal.signal(number, handler)
        except ValueError:  # This is a subinterpreter.
            reraise_if_from_handler()


def is_handled_by(number: int, handler: Handler) -> bool:
    return _signal.getsignal(number) is handler


def _is_caught(number: int) -> bool:
    """Python does not know of the handlers that C code installs, as uWSGI does."""
    with contextlib.suppress(OSError), open("/proc/self/status", "rb") as status:
        return any([int(line.split()[1], 16) >> (number - 1) & 1 for line in status if line.startswith(b"SigCgt:")])
    return False


@contextlib.contextmanager
def service_signals_blocked() -> Iterator[None]:
    """A process that is started meanwhile inherits the mask, which protects it until it ignores these signals.

    Greenlets share their mask, so the processes of other greenlets would inherit it too.
    """
    before = signal.pthread_sigmask(signal.SIG_BLOCK, () if has_greenlets() else _SENT_TO_SERVICES)
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)
