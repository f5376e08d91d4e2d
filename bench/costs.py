"""The row `costs` of bench/peers, which counts the instructions and system calls of a cycle.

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
from collections.abc import Callable, Sequence

from services import SPARE_SECONDS, DexLock, NotMeasured, Service, bound, found

SHORT_RUN = 100
LONG_RUN = 1100
NAMES = 10_000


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
PATH_CALLS = Counter("strace", "strace -f --seccomp-bpf -e trace=%file -c -U calls,name -o report --", STRACE.total)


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


def server_instructions(servers: Service, cycles: int) -> float:
    """Returns the mean of the servers. All of them run under callgrind, so that none falls behind and batches."""
    if not isinstance(servers, DexLock):
        raise NotMeasured("only dex-lock's servers are counted")
    found("valgrind")
    with tempfile.TemporaryDirectory(prefix="dex-lock-bench.", dir="/var/tmp") as directory:
        try:
            servers.restart("valgrind", "-q", "--vgdb=no", "--tool=callgrind", "--trace-children=yes",
                            "--callgrind-out-file=%s/%%p" % directory)
            pids = servers.pids()
            servers.measure("repeat", 0, cycles)
        finally:
            servers.restart()
        totals = [re.search(CALLGRIND.total, pathlib.Path(directory, str(pid)).read_text(), re.MULTILINE)
                  for pid in pids]
    if not all(totals):
        raise NotMeasured("callgrind counted nothing")
    return sum(int(total[1]) for total in totals if total) / len(totals)


def server_instructions_per_cycle(servers: Service) -> float:
    return (server_instructions(servers, LONG_RUN) - server_instructions(servers, SHORT_RUN)) / (LONG_RUN - SHORT_RUN)


@dataclasses.dataclass(frozen=True)
class Cost:
    name: str
    title: str
    per_cycle: Callable[[Service], float]
    goal: float


def all_costs() -> list[Cost]:
    calls = system_call_counter()
    return [
        Cost("client", "client instructions per cycle, counted by callgrind", CALLGRIND.per_cycle, 60_000),
        Cost("calls", "client system calls per cycle, counted by " + calls.title, calls.per_cycle, 18),
        Cost("paths", "client system calls on paths per cycle, counted by strace", PATH_CALLS.per_cycle, 5),
        Cost("server", "instructions of each server per cycle, counted by callgrind", server_instructions_per_cycle,
             25_000),
    ]


def print_costs(services: Sequence[Service]) -> None:
    for cost in all_costs():
        print("\n" + cost.title)
        for service in services:
            if service.name != "dex-lock" and (service.name != "redlock" or cost.name == "server"):
                continue
            try:
                if service.why_not is not None:
                    raise NotMeasured(service.why_not)
                # Without this run, only the short run would pay for creating the client's state.
                service.measure("repeat", 0, SHORT_RUN)
                count = cost.per_cycle(service)
            except (NotMeasured, OSError, subprocess.TimeoutExpired) as error:
                print("  %-24s not measured: %s" % (service.title, error))
                continue
            if service.name == "dex-lock":
                bound(service.title, count, cost.goal, form="%10.1f")
            else:
                print("  %-40s %10.1f" % (service.title, count))
