"""Runs the commands of the original dex-lock (nackstein/dex-lock), from a directory that the user has unpacked."""

import os
import pathlib
import subprocess
import sys

# With a STEP of 0, the original does not sleep before it asks for votes.
TIMES = ("600", "0", "0")


def _install(source: pathlib.Path, place: pathlib.Path) -> None:
    """The original keeps its state next to its commands, so each host gets a directory of links to them."""
    for name in ("conf", "state", "temp"):
        (place / name).mkdir(parents=True)
    for entry in source.iterdir():
        if not (place / entry.name).exists():
            (place / entry.name).symlink_to(entry)


def install_servers(source: pathlib.Path, homes: list[pathlib.Path], remote_path: str) -> None:
    if not (source / "dex-server-init").exists():
        sys.exit("%s has no dex-server-init; name a directory with the latest version of the original" % source)
    for home in homes:
        _install(source, home / remote_path)
        subprocess.run([home / remote_path / "dex-server-init"], stderr=subprocess.DEVNULL)  # Its status is always 1.


class Original:
    """A client of one lock. Its `settings` has the text of lock_servers, remote_path and sshopt."""

    def __init__(self, source: pathlib.Path, place: pathlib.Path, settings: dict[str, str], lock: str) -> None:
        self.place, self.lock = place, lock
        _install(source, place)
        for name, text in settings.items():
            (place / "conf" / name).write_text(" ".join(text.split()) + "\n")
        self._call("dex-init", *TIMES[:2])

    def _call(self, command: str, *words: str) -> bool:
        done = subprocess.run([self.place / command, self.lock, *words], stdout=subprocess.DEVNULL,
                              env={"PATH": os.defpath, "HOME": str(self.place)})
        return done.returncode == 0

    def acquire(self) -> None:
        """The first call wins the votes but fails, and the second confirms the lock."""
        if not any(self._call("dex-lock", *TIMES) for _ in range(2)):
            sys.exit("the original did not get a free lock in two calls; run its dex-lock with verbose=1 to see why")

    def renew(self) -> None:
        if not self._call("dex-lock", *TIMES):
            sys.exit("the original lost its lock; run its dex-lock with verbose=1 to see why")

    def release(self) -> None:
        self._call("dex-release", *TIMES[:2])
