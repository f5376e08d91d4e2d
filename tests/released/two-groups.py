"""Holds one name on two groups until the file `finish` exists. library.bats runs this program of 0.7.0."""

import time
from pathlib import Path

import dexlock

with dexlock.Client(Path("database-url").read_text()) as database, \
        dexlock.Client(Path("native-servers").read_text()) as native:
    with database.lock("python", timeout=60) as first, native.lock("python", timeout=60) as second:
        print("held", database, vars(database), first, flush=True)
        while not Path("finish").exists():
            time.sleep(0.1)
        first.store_value("still held")
        with database.lock("python-later"):
            first.check()
            second.check()
