"""The rows of bench/peers that measure one lock with many waiters.  bench/README.md describes the methods."""

import contextlib
import os
import select
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator

from services import SERVERS, DexLock, NotMeasured, Service, bound, fresh

Figures = dict[str, float]
Columns = list[tuple[str, str, str]]

SPREAD = 8  # This many processes share the waiters in the row waiters-spread.
RESTART_GAP = 0.5
JOB_SECONDS = 0.05
LAUNCH_GAP = 0.01  # The time between the starts of two `dex-lock run` processes gives them an order of arrival.
LEAD_TOLERANCE = 0.1  # A process may need this many seconds longer than another to send its first request.
RUNS_LIMIT = 60
ORDER_COLUMNS = [("overtaken", "overtaken", "%.0f"), ("largest lead, s", "largest_lead", "%.3f"),
                 ("standstill, s", "standstill", "%.3f")]
RATE_COLUMNS = [("handovers/s", "per_second", "%.0f"), *ORDER_COLUMNS]


def print_headings(columns: Columns) -> None:
    print("  %-24s" % "" + "".join("%17s" % heading for heading, _, _ in columns))


def print_measured(title: str, columns: Columns, measure: Callable[..., Figures], *arguments: object) -> Figures:
    """Prints and returns the figures of measure(*arguments).  They are empty if the measurement failed."""
    try:
        figures = measure(*arguments)
    except (NotMeasured, OSError, subprocess.TimeoutExpired) as error:
        print("  %-24s not measured: %s" % (title, error), flush=True)
        return {}
    print("  %-24s" % title + "".join("%17s" % (form % figures[key] if key in figures else "-")
                                      for _, key, form in columns), flush=True)
    return figures


class Queue:
    """Fresh servers, and the programs whose waiters compete for one lock.  See peer/waiters.hpp."""

    def __init__(self, ours: Service, waiters: int, programs: int, seconds: float,
                 cleaning: contextlib.ExitStack) -> None:
        self.servers = fresh(ours, "queue", cleaning)
        self.errors = cleaning.enter_context(tempfile.TemporaryFile("w+"))
        self.process = cleaning.enter_context(subprocess.Popen(
            self.servers.words("queue", seconds, waiters, programs), env=self.servers.environment(),
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.errors, text=True))
        cleaning.callback(self.process.kill)
        self.expect("connected")

    def failure(self) -> NotMeasured:
        self.errors.seek(0)
        return NotMeasured(self.errors.readline().strip()[:200] or "peers_bench ended early")

    def expect(self, word: str) -> list[str]:
        first, *rest = self.process.stdout.readline().split() or [""]
        if first != word:
            raise self.failure()
        return rest

    def proceed(self) -> None:
        print(file=self.process.stdin, flush=True)

    def fill(self) -> int:
        """Returns the number of waiters that have joined the queue."""
        self.proceed()
        return int(self.expect("queued")[0])

    def figures(self) -> Figures:
        lines = self.process.stdout.read().splitlines()
        if self.process.wait() != 0:
            raise self.failure()
        return {key: float(value) for key, value in map(str.split, lines)}


def handovers(ours: Service, waiters: int, programs: int, seconds: float) -> Figures:
    with contextlib.ExitStack() as cleaning:
        queue = Queue(ours, waiters, programs, seconds, cleaning)
        began = time.monotonic()
        queued = queue.fill()
        filling = time.monotonic() - began
        queue.proceed()
        return dict(queue.figures(), queued=queued, filling=filling)


def queue_lengths(ours: Service, lengths: list[int], programs: int, seconds: float) -> None:
    print("\nhandovers of one lock, asynchronous calls in %s" %
          ("one process" if programs == 1 else "%d processes" % programs))
    columns = [*RATE_COLUMNS, ("queued", "queued", "%.0f"), ("time to queue, s", "filling", "%.2f")]
    print_headings(columns)
    results = [print_measured("%d waiters" % length, columns, handovers, ours, length, min(programs, length), seconds)
               for length in lengths]
    for length, figures in zip(lengths[1:], results[1:]):
        if figures and results[0].get("per_second"):
            bound("%d waiters, ratio to %d" % (length, lengths[0]), figures["per_second"] / results[0]["per_second"],
                  0.7, more=True)
            bound("%d waiters, largest lead, s" % length, figures["largest_lead"], LEAD_TOLERANCE)


def queue_of_peers(ours: Service, peers: list[Service], waiters: int, seconds: float) -> None:
    print("\nhandovers of one lock, %d waiters" % waiters)
    columns = [*RATE_COLUMNS, ("most between", "most_between", "%.0f")]
    print_headings(columns)
    rates = [print_measured(title, columns, handovers, ours, waiters, programs, seconds).get("per_second", 0)
             for title, programs in (("dex-lock, one process", 1),
                                     ("dex-lock, %d processes" % SPREAD, min(SPREAD, waiters)))]
    results = [print_measured(peer.title, columns, peer.measure, "handoffs", seconds, waiters) for peer in peers]
    for peer, figures in zip(peers, results):
        if figures.get("per_second"):
            bound("ratio of the slower to " + peer.title, min(rates) / figures["per_second"], 3, more=True)


def restart_in_turn(servers: DexLock, stop_signal: int) -> None:
    for number, process in enumerate(list(servers.processes)):
        time.sleep(RESTART_GAP)
        process.send_signal(stop_signal)
        process.wait()
        servers.start_server(number, servers.ports[number])


def during_restarts(ours: Service, waiters: int, programs: int, stop_signal: int) -> Figures:
    with contextlib.ExitStack() as cleaning:
        queue = Queue(ours, waiters, programs, SERVERS * RESTART_GAP + 4, cleaning)
        queue.fill()
        queue.proceed()
        restart_in_turn(queue.servers, stop_signal)
        return queue.figures()


def restarts(ours: Service, waiters: int) -> None:
    print("\n%d waiters, while all servers restart in turn, %g s apart" % (waiters, RESTART_GAP))
    columns = [*RATE_COLUMNS, ("longest wait, s", "longest_wait", "%.3f")]
    print_headings(columns)
    results = [print_measured("%s, %d process%s" % (stop.name, programs, "es" * (programs > 1)), columns,
                              during_restarts, ours, waiters, programs, stop)
               for stop in (signal.SIGTERM, signal.SIGKILL) for programs in (1, waiters)]
    if all(results):
        bound("longest wait, s", max(figures["longest_wait"] for figures in results), 0.5)


def memory_of_waiters(ours: Service, waiters: int, programs: int) -> Figures:
    with contextlib.ExitStack() as cleaning:
        queue = Queue(ours, waiters, programs, 0, cleaning)
        before, _ = queue.servers.memory()
        queued = queue.fill()
        after, _ = queue.servers.memory()
        queue.process.stdin.close()
        queue.figures()
        return {"queued": queued, "private": (after - before) / SERVERS / max(queued, 1)}


def waiter_memory(ours: Service, waiters: int, processes: int) -> None:
    print("\nprivate memory of one server for each waiter, without the connections")
    columns = [("queued", "queued", "%.0f"), ("bytes", "private", "%.0f")]
    print_headings(columns)
    results = [print_measured("%d in %d processes" % shape, columns, memory_of_waiters, ours, *shape)
               for shape in ((waiters, min(SPREAD, waiters)), (processes, processes))]
    if all(results):
        bound("bytes for a waiter", max(figures["private"] for figures in results), 1000)


def timed_lines(descriptor: int, seconds: float) -> Iterator[tuple[float, bytes]]:
    """Yields each line with the time of its arrival, until the input ends or `seconds` have passed."""
    end = time.monotonic() + seconds
    rest = b""
    while select.select([descriptor], [], [], max(0, end - time.monotonic()))[0]:
        more = os.read(descriptor, 65536)
        if not more:
            return
        *lines, rest = (rest + more).split(b"\n")
        for line in lines:
            yield time.monotonic(), line


def order_figures(arrivals: list[float]) -> Figures:
    """`arrivals` has the arrival times of the waiters, in the order in which they were served."""
    latest, leads = 0.0, []
    for arrival in arrivals:
        if arrival < latest:
            leads.append(latest - arrival)
        latest = max(latest, arrival)
    return {"overtaken": len(leads), "largest_lead": max(leads, default=0)}


def queued_commands(ours: Service, count: int, permits: int) -> Figures:
    with contextlib.ExitStack() as cleaning:
        environment = fresh(ours, "runs", cleaning).environment()
        run = [os.path.join(os.path.dirname(ours.bench), "dex-lock"), "run",
               *(["--of", str(permits)] if permits > 1 else []), "bench-queue", "--", "sh", "-c"]

        def start(*script: str, **streams: object) -> subprocess.Popen:
            process = cleaning.enter_context(
                subprocess.Popen([*run, *script], env=environment, stderr=subprocess.DEVNULL, **streams))
            cleaning.callback(process.kill)
            return process

        holders = [start("echo; cat", stdin=subprocess.PIPE, stdout=subprocess.PIPE) for _ in range(permits)]
        if not all(holder.stdout.readline() for holder in holders):
            raise NotMeasured("the first holders did not get the lock")
        reading, writing = os.pipe()
        cleaning.callback(os.close, reading)
        arrivals = []
        with open(writing, "wb") as output:
            for number in range(count):
                arrivals.append(time.monotonic())
                start('echo "$DEXLOCK_TOKEN $0"; exec sleep %g' % JOB_SECONDS, str(number),
                      stdin=subprocess.DEVNULL, stdout=output)
                time.sleep(LAUNCH_GAP)
        times, grants = [time.monotonic()], []
        for holder in holders:
            holder.stdin.close()
        for when, line in timed_lines(reading, RUNS_LIMIT):
            times.append(when)
            grants.append(tuple(map(int, line.split())))
        times.append(time.monotonic())
        return dict(order_figures([arrivals[number] for _, number in sorted(grants)]),
                    served=len(grants), total=times[-1] - times[0],
                    standstill=max(later - earlier for earlier, later in zip(times, times[1:])))


def runs(ours: Service, count: int, permits: int) -> None:
    print("\n%d `dex-lock run` processes on one lock, with a job of %g ms; the jobs alone take %.1f s" %
          (count, JOB_SECONDS * 1000, count * JOB_SECONDS / permits))
    columns = [("served", "served", "%.0f"), ("total time, s", "total", "%.1f"), *ORDER_COLUMNS]
    print_headings(columns)
    figures = print_measured("--of %d" % permits if permits > 1 else "exclusive", columns,
                             queued_commands, ours, count, permits)
    if figures:
        bound("processes served", figures["served"], count, more=True)
        bound("largest lead, s", figures["largest_lead"], LEAD_TOLERANCE)
        bound("longest standstill, s", figures["standstill"], 1)
