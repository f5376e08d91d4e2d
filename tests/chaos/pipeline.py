"""A worker that reserves a lock, runs jobs under the reservation, and ends it. Each step runs on a random host."""

from typing import Optional

import hosts
from reader import SlowReader
from workload import ONE_SHOT_LIMIT, Worker

LOCK = "staging"
TIMES = (4, 1)
REST = (0.3, 1.5)  # Seconds. The lock is reserved but not held between two steps.
RESERVE_WAIT = 15
LAST_ATTEMPTS = 3  # When all faults have ended, `unreserve` is tried this many times.


class Pipeline(Worker):
    """The `kind` of each record is reserve, unreserve, or wait for a job."""

    rest = REST

    def __init__(self, clients: list[hosts.Client], seed: int, reuses_key: bool) -> None:
        """A store that loses writes can bring back an old reservation. Only the same key would end it again."""
        super().__init__(clients[0], "reserve", LOCK, TIMES, "pipeline %d" % seed, ("brief",))
        self.clients = clients
        self.reuses_key = reuses_key

    def command(self) -> tuple[list[str], int, Optional[float], Optional[SlowReader]]:
        if self.kind == "wait":
            return super().command()
        wait = RESERVE_WAIT if self.kind == "reserve" else 0
        words = ["dex-lock", self.kind, self.lock, "--as", self.key] + (["--wait", str(wait)] if wait else [])
        return words, 0, wait + ONE_SHOT_LIMIT, None

    def is_to_end(self) -> bool:
        return self.kind != "unreserve" and super().is_to_end()

    def step(self, kind: str) -> bool:
        """Returns True if the command succeeded."""
        self.kind, self.client = kind, self.random.choice(self.clients)
        super().once()
        self.ending.wait(self.random.uniform(*self.rest))
        return self.records[-1]["status"] == 0

    def once(self) -> None:
        self.key = "pipeline-%d" % (0 if self.reuses_key else len(self.records))
        if self.step("reserve"):
            for _ in range(self.random.randint(1, 2)):
                if not self.ending.is_set():
                    self.step("wait")
        attempts = LAST_ATTEMPTS
        while not self.step("unreserve") and attempts > 1:
            attempts -= self.ending.is_set()

    def run(self) -> None:
        """The last `unreserve` runs after all faults, so that no store can lose it."""
        super().run()
        if self.reuses_key and not self.broken:
            self.step("unreserve")


def workers(clients: list[hosts.Client], seed: int, reuses_key: bool) -> list[Worker]:
    """Returns the pipeline, and an outsider that keeps requesting the same lock without the key."""
    outsider = Worker(clients[-1], "limited", LOCK, TIMES, "outsider %d" % seed, ("brief",))
    outsider.rest = REST
    return [Pipeline(clients, seed, reuses_key), outsider]
