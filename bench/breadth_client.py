"""The Python client of bench/breadth. Its argument is the directory that contains the package.

Each line of input is FEATURE NAME SIZE MILLISECONDS CYCLES. The client repeats the feature for at least that time and
that often, and prints the milliseconds of each cycle in one line. The line is empty if it lacks the feature.
"""

import contextlib
import importlib
import itertools
import sys
import time
from collections.abc import Callable
from typing import Any

sys.path.insert(0, sys.argv[1])
dexlock = importlib.import_module("dexlock")
unique = ("python-%d" % number for number in itertools.count())
kept = contextlib.ExitStack()


def hold(name: str, **options: Any) -> None:
    with dexlock.Lock(name, **options):
        pass


def store_value(name: str, size: int) -> None:
    with dexlock.Lock(name) as lock:
        lock.store_value("x" * size)


def reservation(name: str, size: int) -> None:
    dexlock.reserve(name, "x" * size)
    dexlock.unreserve(name, "x" * size)


def leader(name: str, size: int) -> None:
    with dexlock.Lock(name) as lock:
        lock.store_value("x" * size)
        with contextlib.closing(dexlock.observe(name)) as leaders:
            next(filter(None, leaders))


FEATURES: dict[str, Callable[[str, int], object]] = {
    "lock": lambda name, _: hold(name),
    "shared": lambda name, _: hold(name, shared=True),
    "semaphore": lambda name, _: hold(name, of=16),
    "several": lambda name, size: hold(name, also=[name + str(number) for number in range(1, size)]),
    "store-value": store_value,
    "read-value": lambda name, _: dexlock.read_value(name),
    "reservation": reservation,
    "once": lambda name, _: hold(name, once=next(unique)),
    "leader": leader,
    "show": lambda name, _: dexlock.inspect(name),
    "new-name": lambda name, _: hold(name + next(unique)),
    "keep-shared": lambda name, _: kept.enter_context(dexlock.Lock(name, shared=True, timeout=120)),
    "keep-permit": lambda name, _: kept.enter_context(dexlock.Lock(name, of=16, timeout=120))}

with kept:
    for feature, name, size, milliseconds, cycles in map(str.split, sys.stdin):
        times: list[float] = []
        end = time.perf_counter() + float(milliseconds) / 1000
        while feature in FEATURES and (len(times) < int(cycles) or time.perf_counter() < end):
            began = time.perf_counter()
            FEATURES[feature](name, int(size))
            times.append((time.perf_counter() - began) * 1000)
        print(*times, flush=True)
