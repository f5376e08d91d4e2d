"""Starts lock servers behind relays, for bench/cold, bench/keeper and bench/plain-ssh."""

import contextlib
import ctypes
import getpass
import os
import pathlib
import subprocess
import time

from relay import Relay
from services import FIXTURES, SERVERS, NotMeasured, timed, with_servers

PR_SET_CHILD_SUBREAPER = 36


def adopt_orphans() -> None:
    """Keeps background processes among our descendants, so that processor_ms() counts them."""
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)


def tree_ticks(pid: str) -> int:
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        fields = pathlib.Path("/proc", pid, "stat").read_text().rpartition(")")[2].split()
        return sum(map(int, fields[11:15])) + ticks_below(pid)
    return 0


def ticks_below(pid: str) -> int:
    return sum(map(tree_ticks, pathlib.Path("/proc", pid, "task", pid, "children").read_text().split()))


def processor_ms() -> float:
    """Returns the time that all descendants have used, including those that have exited."""
    time.sleep(0.3)  # A process that exits during the count could be missed.
    while os.waitpid(-1, os.WNOHANG)[0]:
        pass
    own = os.times()
    return 1000 * (own.children_user + own.children_system + ticks_below(str(os.getpid())) / os.sysconf("SC_CLK_TCK"))


class Servers:
    """The servers of one kind, each behind a relay."""

    def __init__(self, directory: pathlib.Path, programs: pathlib.Path, cleaning: contextlib.ExitStack) -> None:
        self.directory, self.cleaning = directory, cleaning
        self.relays: list[Relay] = []
        self.environment = {name: value for name, value in os.environ.items()
                            if not name.startswith(("AWS_", "PG", "KUBE", "DEXLOCK_SERVERS"))}
        self.environment |= {"PATH": "%s:%s" % (programs, os.environ["PATH"]), "HOME": str(directory)}

    def start(self, kind: str, *words: str) -> str:
        """Starts a server, and returns its URL with the port of its relay."""
        home = self.directory / ("server%d" % len(self.relays))
        self.cleaning.callback(subprocess.run, [FIXTURES / kind, "stop", home], env=self.environment)
        done = subprocess.run([FIXTURES / kind, "start", home, "0", *words], capture_output=True, text=True,
                              env=self.environment)
        if done.returncode != 0:
            raise NotMeasured(done.stderr.strip()[-300:])
        url = done.stdout.strip()
        port = url.rpartition(":")[2].partition("/")[0]
        self.relays.append(self.cleaning.enter_context(Relay(int(port))))
        return url.replace(":" + port, ":%d" % self.relays[-1].port)

    def configure(self, *entries: str, **more: str) -> None:
        ours = with_servers(self.directory, " ".join(entries))
        self.environment |= {name: ours[name] for name in ("DEXLOCK_CONF", "DEXLOCK_STATE")} | more

    def run(self, words: list[str], round_trip: float) -> float:
        for relay in self.relays:
            relay.round_trip = round_trip
        return timed(["dex-lock", "run", *words, "--", "true"], self.environment)


def ssh(servers: Servers, idle: int = 60) -> None:
    key, config = servers.directory / "key", servers.directory / "ssh_config"
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
    config.write_text("IdentityFile %s\nStrictHostKeyChecking no\nUserKnownHostsFile %s/known_hosts\n"
                      % (key, servers.directory))
    hosts = [servers.start("ssh", "AuthorizedKeysFile %s.pub" % key).removeprefix("ssh://") for _ in range(SERVERS)]
    servers.configure(*hosts, DEXLOCK_KEEPER_IDLE=str(idle))
    (servers.directory / "conf/sshopt").write_text("-F %s -l %s\n" % (config, getpass.getuser()))
