"""Flips bits in the store of one server, as a failing disk would.

Random offsets mostly hit unused space, so most flips aim at the stored records of given locks.
"""

import glob
import os
import re

NATIVE_KINDS = ("log", "data")
KINDS = NATIVE_KINDS + ("files",)
RECORD_BYTES = 100  # A record follows its lock's name and is at least this long.
LOG_BYTES = 400     # The first entries of the redo log lie within this range.
RANDOM_FLIPS = 3


def suits(kind, server):
    return server.native == (kind in NATIVE_KINDS)


def flip(path, offsets, draw):
    """Flips one bit at each offset that lies within the file.  Returns the number of flips."""
    count = 0
    with open(path, "r+b", buffering=0) as file:
        for offset in sorted(set(offsets)):
            byte = os.pread(file.fileno(), 1, offset)
            if byte:
                count += os.pwrite(file.fileno(), bytes([byte[0] ^ (1 << draw.randrange(8))]), offset)
    return count


def log_has_entries(store):
    try:
        with open(os.path.join(store, "log"), "rb") as file:
            return file.read(1) not in (b"", b"\0")
    except FileNotFoundError:
        return False


def corrupt_log(store, _locks, draw):
    return flip(os.path.join(store, "log"), [draw.randrange(LOG_BYTES)], draw)


def corrupt_data(store, locks, draw):
    """Old copies of a record look like the current one, so every copy gets a flip."""
    path = os.path.join(store, "records", "data.mdb")
    with open(path, "rb") as file:
        content = file.read()
    offsets = [found.end() + draw.randrange(RECORD_BYTES)
               for lock in locks for found in re.finditer(re.escape(lock.encode()), content)]
    return flip(path, offsets + [draw.randrange(len(content)) for _ in range(RANDOM_FLIPS)], draw)


def corrupt_files(store, locks, draw):
    count = 0
    for lock in locks:
        for path in sorted(glob.glob(os.path.join(glob.escape(store), "*.e[0-9]*", lock, "c.*"))):
            if not os.path.relpath(path, store).startswith("sealed."):
                count += flip(path, [draw.randrange(max(1, os.path.getsize(path)))], draw)
    return count


def corrupt(kind, store, locks, draw):
    """Returns the number of flips.  Nothing may be writing to the store."""
    try:
        return {"log": corrupt_log, "data": corrupt_data, "files": corrupt_files}[kind](store, locks, draw)
    except FileNotFoundError:
        return 0  # The server was killed before it had made that file.
