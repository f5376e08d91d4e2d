"""Pauses a test and makes one of its servers lag, as a busy machine would.

Both freeze a control group. Signals would interfere with the tests that send SIGSTOP and SIGCONT themselves.
"""

import sys
import threading
import time
from random import Random

from control_group import ControlGroup

PAUSE_SECONDS = 2
SECONDS_BEFORE_FIRST_PAUSE = (0, 6)
SECONDS_BETWEEN_PAUSES = (2, 10)
LAG_SECONDS = (0.05, 0.4)
SECONDS_BETWEEN_LAGS = (0.02, 0.2)
SERVERS_MIN = 3  # With fewer servers, the others are not a majority that could get ahead.


class Disturbance:
    def __init__(self, test: ControlGroup, seed: str, name: str) -> None:
        """Starts to disturb the test. The seed and the name determine the schedule."""
        self.test, self.seed = test, seed
        self.began = time.monotonic()
        self.pauses: list[float] = []
        self.lags = 0
        self.stopped = threading.Event()
        self.threads = [threading.Thread(target=work, args=[Random(f"{seed} {name} {work.__name__}")])
                        for work in (self._pause, self._lag)]
        for thread in self.threads:
            thread.start()

    def stop(self) -> None:
        self.stopped.set()
        for thread in self.threads:
            thread.join()
        moments = " ".join(f"{moment:.1f}" for moment in self.pauses) or "none"
        print(f"run-test: DEXLOCK_DISTURB={self.seed}; server lags: {self.lags}; pauses, in seconds after the start: "
              f"{moments}", file=sys.stderr)

    def _freeze(self, group: ControlGroup, seconds: float) -> None:
        group.set_frozen(True)
        self.stopped.wait(seconds)
        group.set_frozen(False)

    def _pause(self, random: Random) -> None:
        interval = SECONDS_BEFORE_FIRST_PAUSE
        while not self.stopped.wait(random.uniform(*interval)):
            self.pauses.append(time.monotonic() - self.began)
            self._freeze(self.test, PAUSE_SECONDS)
            interval = SECONDS_BETWEEN_PAUSES

    def _lag(self, random: Random) -> None:
        lagging = None
        while not self.stopped.wait(random.uniform(*SECONDS_BETWEEN_LAGS)):
            # register_server in ../servers/common.bash creates these groups, and names them after their start time.
            servers = [path for path in sorted(self.test.path.glob("server.*")) if ControlGroup(path).has_processes()]
            if len(servers) < SERVERS_MIN:
                continue
            if lagging is None or lagging not in servers:
                # Most tests that inspect a single server choose the first one.
                lagging = random.choice([servers[0], random.choice(servers)])
            self.lags += 1
            self._freeze(ControlGroup(lagging), random.uniform(*LAG_SECONDS))
