"""Starts each store that bench/crowds measures, and knows how to run a job on it and how to read its counters."""

import contextlib
import json
import os
import pathlib
import subprocess
import urllib.request
from collections.abc import Callable

from services import FIXTURES, SERVERS, NotMeasured, with_servers

COMMAND_LIMIT = 240  # This is in seconds, and includes the start of a server on a busy machine.


def metric(url: str, name: str, label: str) -> int:
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url + "/metrics", timeout=60) as page:
        lines = page.read().decode().splitlines()
    counts = [int(float(line.split()[-1])) for line in lines if line.startswith(name + "{") and label in line]
    if not counts:
        raise NotMeasured("%s/metrics does not report %s for %s" % (url, name, label))
    return sum(counts)


class Store:
    """One kind of store. Its servers run until `cleaning` ends."""

    def __init__(self, directory: pathlib.Path, programs: pathlib.Path, next_port: Callable[[], int],
                 cleaning: contextlib.ExitStack) -> None:
        self.directory, self.programs, self.next_port, self.cleaning = directory, programs, next_port, cleaning
        self.homes: list[pathlib.Path] = []
        self.has_queue = True
        self.uses_etcdctl = False
        self.logins: Callable[[], int] | None = None
        self.environment = {name: value for name, value in os.environ.items() if name == "DEXLOCK_TOOLS"
                            or not name.startswith(("AWS_", "PG", "KUBE", "ETCD", "DEXLOCK_"))}
        self.environment |= {"PATH": "%s:%s" % (programs, os.environ["PATH"]), "HOME": str(directory),
                             "DEXLOCK_CONF": str(directory / "conf"), "DEXLOCK_STATE": str(directory / "state"),
                             "DEXLOCK_KEEPER_IDLE": "0"}

    def output_of(self, *words: object, limit: float = COMMAND_LIMIT) -> str:
        done = subprocess.run(list(map(str, words)), env=self.environment, cwd=self.directory, text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=limit)
        if done.returncode != 0:
            raise NotMeasured("%s failed: %s" % (words[0], (done.stderr or done.stdout).strip()[-300:]))
        return done.stdout.strip()

    def start(self, kind: str, *options: str) -> str:
        """Starts a server, and returns its URL."""
        self.output_of(FIXTURES / kind, "available")
        self.homes.append(home := self.directory / ("server%d" % len(self.homes)))
        self.cleaning.callback(subprocess.call, [FIXTURES / kind, "stop", home], env=self.environment)
        return self.output_of(FIXTURES / kind, "start", home, self.next_port(), *options)

    def create(self, kind: str, *options: str, servers: int = 1) -> str:
        """Starts servers and gives them a store with its own user. Returns the URL of the first server."""
        urls = [self.start(kind, *options) for _ in range(servers)]
        self.output_of(FIXTURES / kind, "new-store", self.homes[0], "bench", self.directory / "conf", *self.homes[1:])
        self.environment |= dict(line.split("=", 1)
                                 for line in (self.directory / "conf/environment").read_text().splitlines())
        return urls[0]

    def count_logins_in(self, log: str, text: str) -> None:
        self.logins = lambda: sum((home / log).read_text().count(text) for home in self.homes)

    def command(self, lock: str) -> list[str]:
        """Returns the arguments that precede a job's own command."""
        return ["etcdctl", "lock", lock, "--"] if self.uses_etcdctl else ["dex-lock", "run", lock, "--"]

    def waiters(self, lock: str) -> int:
        """Returns the length of the queue of a held lock."""
        if self.uses_etcdctl:
            return len(self.output_of("etcdctl", "get", "--prefix", "--keys-only", lock + "/").split()) - 1
        locks = json.loads(self.output_of("dex-lock", "list", "--json", lock))["locks"]
        return sum(len(one["waiters"]) + one.get("unlisted_waiters", 0) for one in locks if one["name"] == lock)


def tls(store: Store) -> None:
    create = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 90".split()
    store.output_of(*create, "-subj", "/CN=ca", "-keyout", "ca.key", "-out", "ca.pem")
    store.output_of(*create, "-subj", "/CN=bench", "-keyout", "bench.key", "-out", "bench.pem", "-CA", "ca.pem",
                    "-CAkey", "ca.key", "-addext", "basicConstraints=CA:FALSE",
                    "-addext", "subjectAltName=IP:127.0.0.1")
    files = [(role, store.directory / name)
             for role, name in (("certificate", "bench.pem"), ("key", "bench.key"), ("authority", "ca.pem"))]
    urls = ["tls://127.0.0.1:%d" % store.next_port() for _ in range(SERVERS)]
    pages = ["127.0.0.1:%d" % store.next_port() for _ in range(SERVERS)]
    for url, page in zip(urls, pages):
        store.start("native", "--listen", url, "--metrics", page, *("--tls-%s=%s" % file for file in files))
    with_servers(store.directory, " ".join(urls))
    (store.directory / "conf/options").write_text("".join("tls_%s %s\n" % file for file in files))
    store.logins = lambda: sum(metric("http://" + page, "dexlock_connections_total", '"tls"') for page in pages)


def ssh(store: Store, kind: str) -> None:
    store.create(kind, servers=SERVERS)
    store.has_queue = kind != "ssh"
    store.count_logins_in("log", "Accepted publickey")


def etcd(store: Store, *, password: bool, etcdctl: bool) -> None:
    if password:
        url = store.create("etcd", "--bcrypt-cost", "10")  # This is etcd's default, which the tests lower.
        store.environment["ETCDCTL_USER"] = "root:root"
        store.logins = lambda: metric(url, "grpc_server_started_total", '"Authenticate"')
    else:
        url = store.start("etcd")
        with_servers(store.directory, url.replace("http://", "etcd://"))
    store.uses_etcdctl = etcdctl
    # With its default time limits, etcdctl gives up while etcd is checking the passwords of a crowd.
    store.environment |= {"ETCDCTL_ENDPOINTS": url, "ETCDCTL_DIAL_TIMEOUT": "10m", "ETCDCTL_COMMAND_TIMEOUT": "10m"}


def postgresql(store: Store) -> None:
    store.create("postgresql", "max_connections=100", "log_connections=on")  # The tests raise this default limit.
    store.count_logins_in("files/log", "connection received")


STORES: dict[str, Callable[[Store], object]] = {
    "directory": lambda store: store.create("directory"),
    "native": lambda store: store.create("native", servers=SERVERS),
    "tls": tls,
    "ssh": lambda store: ssh(store, "ssh"),
    "ssh-dex-lock": lambda store: ssh(store, "ssh-dex-lock"),
    "etcd": lambda store: etcd(store, password=False, etcdctl=False),
    "etcdctl": lambda store: etcd(store, password=False, etcdctl=True),
    "etcd-password": lambda store: etcd(store, password=True, etcdctl=False),
    "etcdctl-password": lambda store: etcd(store, password=True, etcdctl=True),
    "postgresql": postgresql,
    "kubernetes": lambda store: store.create("kubernetes"),
    "s3": lambda store: store.create("s3", "minio")}
