"""The row `costs` of bench/peers, which counts a client's instructions and system calls per cycle.

bench/README.md describes the method.
"""

import contextlib
import dataclasses
import os
import pathlib
import re
import signal
import subprocess
import tempfile
from collections.abc import Sequence

from services import SPARE_SECONDS, NotMeasured, Service, bound, found

SHORT_RUN = 100
LONG_RUN = 1100
INSTRUCTIONS_GOAL = 70_000
SYSTEM_CALLS_GOAL = 18


@dataclasses.dataclass(frozen=True)
class Counter:
    """A tool that runs a command and counts events in all of its threads."""

    title: str
    command: str  # It writes its result to the file `report`.
    total: str  # The first group of this pattern is the total in the report.

    def count(self, command: Sequence[str], environment: dict[str, str]) -> int:
        tool = self.command.split()
        found(tool[0])
        with tempfile.TemporaryDirectory(prefix="dex-lock-bench.", dir="/var/tmp") as directory:
            run_to_end([*tool, *command], environment | {"LC_ALL": "C"}, directory)
            total = re.search(self.total, pathlib.Path(directory, "report").read_text(), re.MULTILINE)
        if total is None or int(total[1]) == 0:
            raise NotMeasured("%s counted nothing" % tool[0])
        return int(total[1])

    def per_cycle(self, service: Service) -> float:
        """Both runs start, connect and exit, so their difference contains only cycles."""
        short, long = (self.count(service.words("repeat", 0, cycles), service.environment())
                       for cycles in (SHORT_RUN, LONG_RUN))
        return (long - short) / (LONG_RUN - SHORT_RUN)


# The client reloads its configuration once per second, so that cost depends on the speed of the run and is left out.
CALLGRIND = Counter("callgrind", "valgrind -q --vgdb=no --tool=callgrind --callgrind-out-file=report "
                    "--toggle-collect=dexlock::ClientContext::load* --collect-atstart=yes",
                    r"^totals: (\d+)")
PERF = Counter("perf stat", "perf stat -x, -e raw_syscalls:sys_enter -o report --", r"^(\d+),.*raw_syscalls")
STRACE = Counter("strace, which slows the client so that more replies arrive together",
                 "strace -f -c -U calls,name -o report --", r"^ *(\d+) total$")


def run_to_end(command: Sequence[str], environment: dict[str, str], directory: str) -> None:
    with subprocess.Popen(command, env=environment, cwd=directory, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE,
                          text=True, start_new_session=True) as tool:
        try:
            _, errors = tool.communicate(timeout=SPARE_SECONDS)
        except BaseException:
            # Killing only perf or strace would leave the client running.
            with contextlib.suppress(ProcessLookupError):
                os.killpg(tool.pid, signal.SIGKILL)
            raise
    if tool.returncode != 0:
        raise NotMeasured(errors.strip()[-200:] or "%s exited with status %d" % (command[0], tool.returncode))


def system_call_counter() -> Counter:
    """Prefers perf, whose tracepoints usually need root."""
    try:
        PERF.count(["true"], dict(os.environ))
    except (NotMeasured, OSError):
        return STRACE
    return PERF


def print_counts(services: Sequence[Service], what: str, counter: Counter, goal: int) -> None:
    print("\nclient %s per cycle, counted by %s" % (what, counter.title))
    for service in services:
        try:
            if service.why_not is not None:
                raise NotMeasured(service.why_not)
            # Without this run, only the short run would pay for creating the lock and the client's state.
            service.measure("repeat", 0, SHORT_RUN)
            count = counter.per_cycle(service)
        except (NotMeasured, OSError, subprocess.TimeoutExpired) as error:
            print("  %-24s not measured: %s" % (service.title, error))
            continue
        if service.name == "dex-lock":
            bound(service.title, count, goal, form="%10.1f")
        else:
            print("  %-40s %10.1f" % (service.title, count))


def print_costs(services: Sequence[Service]) -> None:
    pair = [service for service in services if service.name in ("dex-lock", "redlock")]
    print_counts(pair, "instructions", CALLGRIND, INSTRUCTIONS_GOAL)
    print_counts(pair, "system calls", system_call_counter(), SYSTEM_CALLS_GOAL)
