"""A job that uses the Python package. The arguments are `try`, or a timeout and an optional key."""

import os
import sys

import dexlock


def stop(reason):
    print(f"{reason}\nstopped", flush=True)
    os._exit(121)


try:
    if sys.argv[1] == "try":
        with dexlock.Lock("job", wait=0):
            pass
    else:
        key = sys.argv[2] if len(sys.argv) > 2 else None
        with dexlock.Lock("job", timeout=float(sys.argv[1]), once=key, on_lost=stop) as lock:
            print("started", lock.token, flush=True)
            sys.stdin.read()
except dexlock.Error as error:
    print(error)
    sys.exit({dexlock.Busy: 9, dexlock.NoMajority: 124}.get(type(error), 125))
