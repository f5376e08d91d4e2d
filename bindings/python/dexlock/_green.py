"""Support for gevent and eventlet, which replace threads with greenlets and patch blocking calls."""

from __future__ import annotations

import contextlib
import importlib
import select
import socket
import sys
import threading
import time
from typing import Any, Callable, Optional

# Waits until the descriptor is ready for writing (True) or reading (False), or for this many seconds.
WaitReady = Callable[[int, bool, Optional[float]], None]


def _patcher() -> Optional[str]:
    """Returns the name of the library that has replaced threads with greenlets."""
    gevent: Any = sys.modules.get("gevent.monkey")
    if gevent is not None and gevent.is_module_patched("threading"):
        return "gevent"
    eventlet: Any = sys.modules.get("eventlet.patcher")
    if eventlet is not None and eventlet.is_monkey_patched("thread"):
        return "eventlet"
    return None


def has_greenlets() -> bool:
    return "greenlet" in sys.modules and _patcher() is not None


def current_thread() -> object:
    """Returns an object that identifies the calling thread, or the calling greenlet if those replace threads."""
    greenlet: Any = sys.modules.get("greenlet")
    return greenlet.getcurrent() if greenlet is not None and _patcher() else threading.current_thread()


def _hub() -> Any:
    return getattr(importlib.import_module("gevent" if _patcher() == "gevent" else "eventlet.hubs"), "get_hub")()


def call_in_hub(function: Callable[..., object], *arguments: object) -> None:
    """Calls the function once the calling greenlet waits. Only there may it switch to another greenlet."""
    if _patcher() == "gevent":
        _hub().loop.run_callback(function, *arguments)
    else:
        _hub().schedule_call_global(0, function, *arguments)


def raise_in_main_greenlet(error: BaseException) -> None:
    call_in_hub((_hub() if _patcher() == "gevent" else _hub().greenlet).parent.throw, error)


def ready_waiter() -> WaitReady:
    """Returns the way in which a thread that is started now can wait without blocking other threads."""
    return {"gevent": _wait_in_gevent, "eventlet": _wait_in_eventlet, None: _wait_in_thread}[_patcher()]


def blocking_sleep() -> Callable[[float], None]:
    """Returns a sleep function that lets no other greenlet run."""
    gevent: Any = sys.modules.get("gevent.monkey")
    eventlet: Any = sys.modules.get("eventlet.patcher")
    sleep: Callable[[float], None] = time.sleep
    if gevent is not None and gevent.is_module_patched("time"):
        sleep = gevent.get_original("time", "sleep")
    elif eventlet is not None and eventlet.is_monkey_patched("time"):
        sleep = eventlet.original("time").sleep
    return sleep


def _wait_in_gevent(fd: int, writing: bool, seconds: Optional[float]) -> None:
    sockets: Any = importlib.import_module("gevent.socket")
    with contextlib.suppress(socket.timeout):
        (sockets.wait_write if writing else sockets.wait_read)(fd, seconds)


def _wait_in_eventlet(fd: int, writing: bool, seconds: Optional[float]) -> None:
    hubs: Any = importlib.import_module("eventlet.hubs")
    with contextlib.suppress(TimeoutError):
        hubs.trampoline(fd, read=not writing, write=writing, timeout=seconds, timeout_exc=TimeoutError)


def _wait_in_thread(fd: int, writing: bool, seconds: Optional[float]) -> None:
    if hasattr(select, "poll"):  # eventlet removes it.
        poller = select.poll()
        poller.register(fd, select.POLLOUT if writing else select.POLLIN)
        poller.poll(None if seconds is None else seconds * 1000)
    else:
        select.select([] if writing else [fd], [fd] if writing else [], [], seconds)
