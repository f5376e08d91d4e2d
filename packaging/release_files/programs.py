"""The static programs of a release, and the checks that keep a wrong program out of it."""

import os
import pathlib
import struct
import subprocess
import tempfile
from typing import List, NamedTuple

from .sources import TOP, File, Refusal, Tree, below, sources


class Architecture(NamedTuple):
    elf: int
    npm: str
    debian: str


ARCHITECTURES = {"x86_64": Architecture(62, "x64", "amd64"), "aarch64": Architecture(183, "arm64", "arm64")}
ELF_START = b"\x7fELF\x02\x01"  # This marks a 64-bit, little-endian program.
PT_INTERP = 3
COMPLETIONS = {"bash": "bash-completion/completions/dex-lock", "zsh": "zsh/site-functions/_dex-lock",
               "fish": "fish/vendor_completions.d/dex-lock.fish"}
NOTICES_START = b"""\
The dex-lock program in this package contains the software that is named below, under these licenses. It also contains
parts of Boost, under the Boost Software License 1.0.
"""


class Program(NamedTuple):
    path: pathlib.Path
    machine: str  # This is what `uname -m` prints.
    file: File
    notices: File


def cross_build(machine: str) -> pathlib.Path:
    target = machine + "-linux-musl"
    subprocess.run([TOP / "packaging/cross-build", target], stdout=2, check=True)
    return TOP / "build/cross" / target / "bin/dex-lock"


def read_all(paths: List[pathlib.Path], version: str, is_for_test: bool) -> List[Program]:
    programs = [_read(path.resolve(), version, is_for_test) for path in paths]
    if len({program.machine for program in programs}) < len(programs):
        raise Refusal("two of the programs are for the same architecture; pass one for each")
    return programs


def _read(path: pathlib.Path, version: str, is_for_test: bool) -> Program:
    data = path.read_bytes()
    machines = [name for name, one in ARCHITECTURES.items() if data[18:20] == struct.pack("<H", one.elf)]
    if not data.startswith(ELF_START) or not machines:
        raise Refusal("%s is not a Linux program for %s; build one with packaging/cross-build"
                      % (path, " or ".join(ARCHITECTURES)))
    if not is_for_test and _needs_loader(data):
        raise Refusal("%s needs shared libraries; build a static program with packaging/cross-build" % path)
    # A program for another architecture cannot be run to get its version.
    if b"dex-lock %s\n" % version.encode() not in data:
        raise Refusal("%s is not dex-lock %s; build it again" % (path, version))
    directory = path.parent.parent / "licenses"
    licenses = sorted(directory.glob("*"))
    if not is_for_test and not licenses:
        raise Refusal("%s has no license texts for the libraries in the program; build it with packaging/cross-build"
                      % directory)
    notices = b"".join(b"\n\n======== %s ========\n\n%s" % (one.name.encode(), one.read_bytes()) for one in licenses)
    return Program(path, machines[0], File(data, 0o755), File(NOTICES_START + notices))


def _needs_loader(data: bytes) -> bool:
    headers, = struct.unpack_from("<Q", data, 32)
    size, count = struct.unpack_from("<HH", data, 54)
    return any(struct.unpack_from("<I", data, headers + size * number)[0] == PT_INTERP for number in range(count))


def manual_of(programs: List[Program]) -> Tree:
    """Returns the manual pages and the shell completion, which the program for this machine generates."""
    path = next((program.path for program in programs if program.machine == os.uname().machine), None)
    if path is None:
        raise Refusal("none of the programs runs on this machine, so the manual pages cannot be generated; also pass "
                      "the program for %s" % os.uname().machine)
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run([path, "manual", "--man", directory], check=True)
        tree = below("man/man1", sources(directory, "*"))
    for shell, name in COMPLETIONS.items():
        tree[name] = File(subprocess.check_output([path, "manual", "--completion", shell]))
    return tree
