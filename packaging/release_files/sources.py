"""What the release takes from the source tree, and how it describes a tree of files in memory."""

import calendar
import pathlib
import re
import time
from typing import Dict, NamedTuple

TOP = pathlib.Path(__file__).resolve().parents[2]

VERSION_PLACES = {
    "CMakeLists.txt": r"^project\(dex-lock VERSION (\S+)",
    "bindings/python/dexlock/__init__.py": r'^__version__ = "(.+)"',
    "bindings/node/package.json": r'^  "version": "(.+)"',
    "package.json": r'^  "version": "(.+)"',
    "packaging/debian/changelog": r"^dex-lock \((.+?)\)",
}


class Refusal(Exception):
    """The release cannot be built. The message says why, and what to do."""


class Release(NamedTuple):
    version: str
    output: pathlib.Path
    level: int  # This is the compression level of zlib.


class File(NamedTuple):
    data: bytes = b""
    mode: int = 0o644
    link: str = ""  # A symbolic link has this target and no data.


Tree = Dict[str, File]


def source(path: str, mode: int = 0o644) -> File:
    return File((TOP / path).read_bytes(), mode)


def sources(directory: str, pattern: str) -> Tree:
    """Returns the matching files, named relative to the directory."""
    return {str(path.relative_to(TOP / directory)): File(path.read_bytes())
            for path in (TOP / directory).glob(pattern) if path.is_file()}


def listed_documents() -> Tree:
    """Returns the manual and the files that it refers to."""
    lines = source("packaging/documents.txt").data.decode().splitlines()
    entries = [TOP / line for line in lines if line and not line.startswith("#")]
    paths = [path for entry in entries for path in (entry.rglob("*") if entry.is_dir() else [entry])]
    return {str(path.relative_to(TOP)): File(path.read_bytes(), 0o755 if path.stat().st_mode & 0o100 else 0o644)
            for path in paths if not path.is_dir()}


def below(directory: str, tree: Tree) -> Tree:
    return {directory + "/" + name: file for name, file in tree.items()}


def _found_in(path: str, pattern: str) -> str:
    found = re.search(pattern, source(path).data.decode(), re.MULTILINE)
    if found is None:
        raise Refusal("%s has no line that matches %s; restore that line" % (path, pattern))
    return found.group(1)


def checked_version() -> str:
    versions = {path: _found_in(path, pattern) for path, pattern in VERSION_PLACES.items()}
    if len(set(versions.values())) > 1:
        raise Refusal("the versions differ (%s); make them equal" % ", ".join(map(" has ".join, versions.items())))
    return versions["CMakeLists.txt"]


def timestamp() -> int:
    """Returns the date of this version. All files carry it, so that the same input gives the same checksums."""
    return calendar.timegm(time.strptime(_found_in("CMakeLists.txt", r"^set\(DEXLOCK_DATE ([\d-]+)"), "%Y-%m-%d"))
