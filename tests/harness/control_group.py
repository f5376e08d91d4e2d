"""A control group (version 2), which contains a test's processes even after they have left its session."""

import os
import signal
import time
from contextlib import suppress
from pathlib import Path

EXIT_SECONDS = 60


class ControlGroup:
    def __init__(self, path: Path) -> None:
        self.path = path

    @staticmethod
    def create(name: str) -> "ControlGroup | None":
        """Creates a group below the group of this process. Returns None if the system does not allow that."""
        try:
            mounts = map(str.split, Path("/proc/self/mounts").read_text().splitlines())
            top = next(fields[1] for fields in mounts if fields[2] == "cgroup2")
            own = next(line[3:] for line in Path("/proc/self/cgroup").read_text().splitlines() if line[:3] == "0::")
            path = Path(top + own, name)
            path.mkdir()
        except (OSError, StopIteration):
            return None
        return ControlGroup(path)

    def join(self) -> None:
        (self.path / "cgroup.procs").write_text("0")

    def set_frozen(self, frozen: bool) -> None:
        (self.path / "cgroup.freeze").write_text(str(int(frozen)))

    def has_processes(self) -> bool:
        return "populated 1" in (self.path / "cgroup.events").read_text()

    def processor_seconds(self) -> float:
        return int((self.path / "cpu.stat").read_text().split()[1]) / 1e6

    def remove(self) -> None:
        """Kills the processes of this group and of the groups below it, and removes all of these groups."""
        deadline = time.monotonic() + EXIT_SECONDS
        while self.has_processes():
            if time.monotonic() > deadline:
                raise TimeoutError(f"the test has left processes in {self.path} that cannot be killed")
            for directory, _, _ in os.walk(self.path):
                with suppress(OSError):  # A process or a group can disappear at any time.
                    for pid in filter(None, map(int, Path(directory, "cgroup.procs").read_text().split())):
                        os.kill(pid, signal.SIGKILL)
            time.sleep(0.02)
        for directory, _, _ in os.walk(self.path, topdown=False):
            os.rmdir(directory)
