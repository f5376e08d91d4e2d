"""Lock services that bench/peers, bench/etcd and bench/members start, ask and stop: each in a directory of its own
on free ports of loopback; and how a figure stands beside what is to be reached."""

import contextlib
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from typing import TypeVar

FIXTURES = pathlib.Path(__file__).resolve().parents[1] / "tests/servers"
SERVERS = 3
START_LIMIT = 60
SPARE_SECONDS = 60  # what a figure may take besides its own seconds
READY_PAUSE = 0.02
# The tests have small WAL segments and buffers. These settings restore PostgreSQL's usual sizes.
POSTGRESQL_SIZES = ("shared_buffers=128MB", "min_wal_size=80MB", "max_wal_size=1GB")


class NotMeasured(Exception):
    pass


def clean_up_on_term() -> None:
    """SIGTERM ends this program as an error does; `timeout` sends two, and the second must not end the cleaning."""
    def end(*_: object) -> None:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        sys.exit(143)
    signal.signal(signal.SIGTERM, end)


def fixture(name: str, *words: object) -> str:
    done = subprocess.run([FIXTURES / name, *map(str, words)], capture_output=True, text=True)
    if done.returncode != 0:
        raise NotMeasured(done.stderr.strip()[-300:])
    return done.stdout.strip()


def free_ports(count):
    with contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(socket.socket()) for _ in range(count)]
        for one in sockets:
            one.bind(("127.0.0.1", 0))
        return [one.getsockname()[1] for one in sockets]


def ask(port, text):
    with socket.create_connection(("127.0.0.1", port), 2) as stream:
        stream.sendall(text)
        stream.shutdown(socket.SHUT_WR)
        return b"".join(iter(lambda: stream.recv(4096), b"")).decode(errors="replace")


def found(*names):
    for name in names:
        if shutil.which(name) is None:
            raise NotMeasured("%s is not installed (packaging/install-packages bench)" % name)


def timed(words, environment):
    """Milliseconds from the start of a command to its end."""
    began = time.perf_counter()
    process = subprocess.Popen(words, env=environment, stdout=subprocess.DEVNULL,
                               stderr=subprocess.DEVNULL)
    # A wait with a limit would sleep between two looks: 7.5, 15.5, 31.5 ms.
    limit = threading.Timer(SPARE_SECONDS, process.kill)
    limit.start()
    status = process.wait()
    took = (time.perf_counter() - began) * 1000
    limit.cancel()
    if status != 0:
        raise NotMeasured("%s ended with status %d" % (words[0], status))
    return took


class Service:
    """Three servers of one kind."""

    name: str
    title: str
    names = 0  # The clients take this many locks in turn. With 0, each client has one lock.

    def __init__(self, bench, scratch):
        self.bench = bench
        self.directory = scratch / self.name
        self.directory.mkdir()
        self.ports = free_ports(SERVERS)
        self.processes = []
        self.why_not = None

    def start(self):
        try:
            known = subprocess.run([self.bench, "list"], stdout=subprocess.PIPE, text=True)
            if self.name not in known.stdout.split():
                raise NotMeasured("peers_bench was built without its client library")
            self.start_servers()
            self.await_ready()
        except (NotMeasured, OSError) as error:
            self.why_not = str(error)
            self.stop()

    def spawn(self, number, words, **more):
        home = self.directory / str(number)
        home.mkdir(exist_ok=True)
        log = open(self.directory / ("%d.log" % number), "w")
        self.processes.append(subprocess.Popen(words, cwd=home, stdin=subprocess.DEVNULL,
                                               stdout=log, stderr=log, **more))

    def await_ready(self):
        end = time.monotonic() + START_LIMIT
        while not self.is_ready():
            if any(process.poll() is not None for process in self.processes):
                raise NotMeasured("a server ended early: " + self.last_words())
            if time.monotonic() > end:
                raise NotMeasured("not ready in %d s: %s" % (START_LIMIT, self.last_words()))
            time.sleep(READY_PAUSE)

    def last_words(self):
        lines = [line for log in sorted(self.directory.glob("*.log"))
                 for line in log.read_text(errors="replace").splitlines()[-1:]]
        return " | ".join(lines)[:300]

    def is_ready(self):
        try:
            return all(self.answers(port) for port in self.ports)
        except OSError:
            return False

    def answers(self, port):
        socket.create_connection(("127.0.0.1", port), 2).close()
        return True

    def pids(self):
        return [process.pid for process in self.processes]

    def victim(self):
        """The server whose death hurts most."""
        return self.processes[0].pid

    def memory(self):
        """Of all servers, in bytes: private, and pages of mapped files that were touched."""
        anonymous = mapped = 0
        for pid in self.pids():
            facts = {}
            for line in open("/proc/%d/smaps_rollup" % pid).read().splitlines()[1:]:
                key, value = line.split(":")
                facts[key] = int(value.split()[0]) * 1024
            anonymous += facts["Anonymous"]
            mapped += facts["Rss"] - facts["Anonymous"]
        return anonymous, mapped

    def environment(self):
        """Of the clients that ask these servers."""
        return dict(os.environ)

    def words(self, figure, seconds, *number, client=None):
        names = ["--names", str(self.names)] if self.names else []
        return [self.bench, *names, client or self.name, figure,
                ",".join("127.0.0.1:%d" % p for p in self.ports), ",".join(map(str, self.pids())),
                str(seconds), *map(str, number)]

    def measure(self, figure, seconds, *number, client=None):
        """`client`: who asks these servers, of the names that peers_bench lists."""
        done = subprocess.run(self.words(figure, seconds, *number, client=client), stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, text=True, timeout=seconds + SPARE_SECONDS,
                              env=self.environment())
        if done.returncode != 0:
            raise NotMeasured(done.stderr.strip()[-200:] or "status %d" % done.returncode)
        return {key: float(value) for key, value in map(str.split, done.stdout.splitlines())}

    def use_names(self, names: int) -> None:
        """Takes each name at least once, so that no measurement pays for creating a lock."""
        self.names = names
        seconds = 1.0
        while self.measure("program", seconds, 50)["per_second"] * seconds < 1.5 * names:
            seconds *= 2

    def begin(self, figure: str, *number: int) -> subprocess.Popen:
        """A client that has its first lock, and goes on until its standard input ends."""
        client = subprocess.Popen(self.words(figure, 0, *number), stdin=subprocess.PIPE,
                                  stdout=subprocess.PIPE, text=True, env=self.environment())
        if client.stdout.readline() != "held\n":
            client.communicate()
            raise NotMeasured("the locks could not be taken")
        return client

    def stored(self):
        """What lies on the disks of the servers, in bytes; of a mapped store, what can become mapped pages."""
        return sum(path.stat().st_blocks * 512 for number in range(SERVERS)
                   for path in (self.directory / str(number)).rglob("*") if path.is_file())

    def measure_memory(self, locks):
        before = self.memory()
        holder = self.begin("hold", locks)
        try:
            after = self.memory()
        finally:
            holder.communicate()
        return {key: (end - begin) / locks
                for key, end, begin in zip(("private", "mapped"), after, before)}

    def requests(self) -> int:
        """Returns how many requests the servers have answered, or 0 if they do not count them."""
        return 0

    def command(self):
        """Words and environment of a command that runs `true` under a lock."""
        raise NotMeasured("it has no such command")

    def stop(self):
        for process in self.processes:
            process.kill()
            process.wait()
        self.processes = []


class DexLock(Service):
    name = "dex-lock"
    title = "dex-lock"
    client = "the installed library's interface"

    def start_servers(self):
        self.ports, self.metrics_ports = (ports := free_ports(2 * SERVERS))[:SERVERS], ports[SERVERS:]
        for number, port in enumerate(self.ports):
            self.start_server(number, port)

    def restart(self, *launcher: str) -> None:
        """Stops all servers cleanly, and starts them again with the given launcher."""
        for process in self.processes:
            process.terminate()
        for process in self.processes:
            process.wait(START_LIMIT)
        self.processes = []
        for number, port in enumerate(self.ports):
            self.start_server(number, port, *launcher)
        self.await_ready()

    def requests(self) -> int:
        pages = [urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
            "http://127.0.0.1:%d/metrics" % port).read().decode() for port in self.metrics_ports]
        return sum(int(line.split()[-1]) for page in pages for line in page.splitlines()
                   if line.startswith("dexlock_requests_total"))

    def start_server(self, number: int, port: int, *launcher: str) -> None:
        home = self.directory / str(number)
        path = os.path.dirname(os.path.abspath(self.bench)) + os.pathsep + os.environ["PATH"]
        if number == len(self.metrics_ports):  # This server replaces another one.
            self.metrics_ports += [other for other in free_ports(2) if other != port][:1]
        self.spawn(number, [*launcher, FIXTURES / "native", "run", home / "store", "-q",
                            "--listen", "tcp://127.0.0.1:%d" % port,
                            "--metrics", "127.0.0.1:%d" % self.metrics_ports[number]],
                   env=dict(os.environ, PATH=path))

    def environment(self):
        return with_servers(self.directory, " ".join("tcp://127.0.0.1:%d" % port for port in self.ports))

    def command(self):
        return run_true(self.bench), self.environment()


AnyService = TypeVar("AnyService", bound=Service)


def fresh(ours: AnyService, name: str, cleaning: contextlib.ExitStack) -> AnyService:
    """Servers without the locks of earlier rows."""
    servers = type(ours)(ours.bench, pathlib.Path(tempfile.mkdtemp(prefix=name, dir=ours.directory)))
    cleaning.callback(servers.stop)
    servers.start()
    if servers.why_not is not None:
        raise NotMeasured(servers.why_not)
    return servers


def with_servers(directory, servers):
    """The environment of a program that uses dex-lock with these lock servers."""
    conf = directory / "conf"
    conf.mkdir(exist_ok=True)
    (conf / "lock_servers").write_text(servers + "\n")
    state = directory / "state"
    state.mkdir(mode=0o700, exist_ok=True)
    return dict(os.environ, DEXLOCK_CONF=str(conf), DEXLOCK_STATE=str(state))


def run_true(bench):
    return [os.path.join(os.path.dirname(bench), "dex-lock"), "run", "bench-command", "--", "true"]


class Etcd(Service):
    name = "etcd"
    title = "etcd"
    client = "gRPC, the recipe of its concurrency package"

    def start_servers(self):
        found("etcd", "etcdctl")
        peers = ["http://127.0.0.1:%d" % port for port in free_ports(SERVERS)]
        cluster = ",".join("m%d=%s" % one for one in enumerate(peers))
        for number, port in enumerate(self.ports):
            self.start_member(number, port, cluster, "new")

    def start_member(self, number: int, port: int, cluster: str, state: str) -> None:
        self.spawn(number, [FIXTURES / "etcd", "member", ".", "http://127.0.0.1:%d" % port, "m%d" % number, cluster,
                            "--initial-cluster-state", state, "--quota-backend-bytes", str(8 << 30)])

    def control_environment(self) -> dict[str, str]:
        return dict(os.environ, ETCDCTL_API="3", ETCDCTL_ENDPOINTS=self.endpoints())

    def control(self, *words):
        return subprocess.run(["etcdctl", *words], env=self.control_environment(), text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)

    def is_ready(self):
        # etcdctl would wait for a second before it tries a closed port again.
        return super().is_ready() and self.control("endpoint", "health").returncode == 0

    def endpoints(self):
        return ",".join("127.0.0.1:%d" % port for port in self.ports)

    def environment(self):
        return with_servers(self.directory, "etcd://" + self.endpoints())

    def command(self):
        return ["etcdctl", "lock", "bench-command", "true"], self.control_environment()

    def victim(self):
        lines = self.control("endpoint", "status").stdout.splitlines()
        for process, line in zip(self.processes, lines):
            # endpoint, id, version, size, is it the leader, ...
            if line.split(", ")[4:5] == ["true"]:
                return process.pid
        raise NotMeasured("it has no leader")


def bound(what, value, limit, more=False, form="%10.3g"):
    met = value >= limit if more else value <= limit
    print("  %-40s %s   to reach: %s %g%s" %
          (what, form % value, "at least" if more else "at most", limit, "" if met else "   MISSED"))


def sync_milliseconds(directory):
    """What writing one page anew and fdatasync take there: at best, and in the middle.  The middle
    is far from the best where a processor is waited for, not the disk."""
    times = []
    with open(directory / "sync", "wb", buffering=0) as file:
        for _ in range(200):
            began = time.perf_counter()
            os.pwrite(file.fileno(), b"x" * 4096, 0)
            os.fdatasync(file.fileno())
            times.append((time.perf_counter() - began) * 1000)
    return min(times), sorted(times)[len(times) // 2]


def load():
    return " ".join(open("/proc/loadavg").read().split()[:3])


def median(values):
    return sorted(values)[len(values) // 2]


def find_bench(bin_directory):
    here = pathlib.Path(__file__).resolve().parent
    places = [pathlib.Path(bin_directory)] if bin_directory else [
        here / "../build/release/bin", *sorted(here.glob("../build/*/bin"))]
    for place in places:
        if os.access(place / "peers_bench", os.X_OK):
            return str((place / "peers_bench").resolve())
    print("no peers_bench in %s; build it: cmake --preset release -DDEXLOCK_BENCH=ON "
          "&& cmake --build --preset release" % (bin_directory or "build/*/bin"), file=sys.stderr)
    sys.exit(69)
