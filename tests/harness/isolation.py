"""Gives a test its own network and temporary directories."""

import ctypes
import fcntl
import os
import re
import socket
import struct
import subprocess
import sys
from pathlib import Path

TEMPORARY = ("/tmp", "/var/tmp", "/dev/shm")
CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000
MS_BIND, MS_REC, MS_PRIVATE = 0x1000, 0x4000, 0x40000
SIOCSIFFLAGS, IFF_UP = 0x8914, 1
LIBC = ctypes.CDLL(None, use_errno=True)


def check(result: int, action: str) -> None:
    if result != 0:
        raise OSError(f"{action}: {os.strerror(ctypes.get_errno())}")


def mount(source: Path, target: Path, flags: int) -> None:
    check(LIBC.mount(bytes(source), bytes(target), None, ctypes.c_ulong(flags | MS_REC), None), f"mount {target}")


class Isolation:
    def __init__(self, inputs: list[str], online: bool) -> None:
        """The source tree and the paths in `inputs` stay visible, even if they are in a temporary directory."""
        self.online = online
        named = {path for text in [__file__, os.getcwd(), *inputs] for path in re.split("[:=]", text) if "/" in path}
        self.needed = {Path(full) for path in named for full in (os.path.abspath(path), os.path.realpath(path))}
        name = f"dex-lock-test.{os.urandom(4).hex()}"
        self.directories = {Path(shared).resolve() / name for shared in TEMPORARY if os.access(shared, os.W_OK)}

    def enter(self) -> None:
        """Isolates the calling process, or prints why it cannot."""
        try:
            check(LIBC.unshare(CLONE_NEWNS), "unshare")
            mount(Path("none"), Path("/"), MS_PRIVATE)
        except OSError as error:
            print(f"run-test: the test shares this machine's network and temporary directories, because isolation "
                  f"needs root ({error})", file=sys.stderr, flush=True)
            return
        try:
            for directory in self.directories:
                self._replace(directory.parent, directory / "files")
            if not self.online:
                check(LIBC.unshare(CLONE_NEWNET), "unshare")
                with socket.socket() as handle:
                    fcntl.ioctl(handle, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
        except OSError as error:
            print(f"run-test: cannot isolate the test: {error}", file=sys.stderr, flush=True)
            os._exit(1)

    def _replace(self, shared: Path, private: Path) -> None:
        private.parent.mkdir(0o700)
        private.mkdir()
        private.chmod(0o1777)
        for name in {path.relative_to(shared).parts[0] for path in self.needed if shared in path.parents}:
            if (shared / name).is_dir():
                (private / name).mkdir()
            elif (shared / name).exists():
                (private / name).touch()
            else:
                continue
            mount(shared / name, private / name, MS_BIND)
        mount(private, shared, MS_BIND)

    def remove(self) -> None:
        """The caller must be outside of the test's namespace, where the inputs are not mounted."""
        subprocess.run(["rm", "-rf", "--one-file-system", *self.directories], check=True)
