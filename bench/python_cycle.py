"""Compares one acquire and release from Python with redis-py's Lock on one durable Redis server.

bench/peers imports this module, which runs itself as the client of each round. bench/README.md
explains the method.
"""

import importlib
import os
import pathlib
import subprocess
import sys
import time
from typing import Any

from services import NotMeasured, SPARE_SECONDS, Service, bound, median

PACKAGE = pathlib.Path(__file__).resolve().parent.parent / "bindings" / "python"
DEBIAN_PYTHON = "/usr/bin/python3"
WARM_UP_CYCLES = 50
TIMEOUT = 30  # seconds


def python_with_redis() -> str:
    """Returns the interpreter for both clients. Only Debian's own Python finds Debian's redis-py."""
    for python in (sys.executable, DEBIAN_PYTHON):
        if os.path.exists(python) and subprocess.call([python, "-c", "import redis"], stderr=subprocess.DEVNULL) == 0:
            return python
    raise NotMeasured("redis-py is not installed (packaging/install-packages bench)")


def client_round(client: list[str], service: Service, seconds: float) -> float:
    """Returns the median milliseconds of a cycle, which a new client process prints."""
    environment = dict(service.environment(), PYTHONPATH=str(PACKAGE),
                       DEXLOCK_PROGRAM=os.path.join(os.path.dirname(service.bench), "dex-lock"))
    done = subprocess.run([*client, str(seconds)], env=environment, capture_output=True, text=True,
                          timeout=seconds + SPARE_SECONDS)
    if done.returncode != 0:
        raise NotMeasured(done.stderr.strip()[-200:] or "status %d" % done.returncode)
    return float(done.stdout)


def python_round(python: str, service: Service, seconds: float) -> float:
    return client_round([python, "-B", __file__, service.name, str(service.ports[0])], service, seconds)


def native_round(ours: Service, seconds: float) -> float:
    calls = ours.measure("calls", seconds)
    return float(calls["acquire_p50"] + calls["release_p50"])


def compare(ours: Service, services: list[Service], seconds: float, rounds: int) -> None:
    print("\none acquire and release from Python: milliseconds, p50")
    try:
        redis = next((one for one in services if one.name == "redlock" and one.why_not is None), None)
        if redis is None:
            raise NotMeasured("this row needs a server of the service redlock")
        python = python_with_redis()
        times = [(python_round(python, ours, seconds), python_round(python, redis, seconds),
                  native_round(ours, seconds)) for _ in range(rounds)]
    except (NotMeasured, subprocess.TimeoutExpired) as error:
        print("  not measured: %s" % error)
        return
    for title, column in zip(("dex-lock", "redis-py, one server", "dex-lock from C++"), zip(*times)):
        print("  %-40s %10.3f" % (title, median(column)))
    bound("ratio to redis-py", median([package / peer for package, peer, _ in times]), 2)
    print("  %-40s %10.3g" % ("ratio of C++ to redis-py", median([native / peer for _, peer, native in times])))


def cycle_milliseconds(lock: Any) -> float:
    began = time.perf_counter()
    with lock:
        pass
    return (time.perf_counter() - began) * 1000


def run_client(service: str, port: int, seconds: float) -> None:
    if service == "dex-lock":
        lock = importlib.import_module("dexlock").Lock("bench-python", timeout=TIMEOUT)
    else:
        lock = importlib.import_module("redis").Redis("127.0.0.1", port).lock("bench-python", timeout=TIMEOUT)
    for _ in range(WARM_UP_CYCLES):
        cycle_milliseconds(lock)
    end = time.monotonic() + seconds
    times = [cycle_milliseconds(lock)]
    while time.monotonic() < end:
        times.append(cycle_milliseconds(lock))
    print(median(times))


if __name__ == "__main__":
    run_client(sys.argv[1], int(sys.argv[2]), float(sys.argv[3]))
