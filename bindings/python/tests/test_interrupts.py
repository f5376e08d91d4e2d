"""A signal handler can raise an exception at the start of any function."""

import contextlib
import itertools
import os
import sys

import dexlock

from place import PlaceTest, eventually

PACKAGE = os.path.dirname(dexlock.__file__) + os.sep


def interrupt(lock, chosen):
    """Interrupts the chosen call of one cycle. Returns False if the cycle had fewer calls."""
    def trace(frame, event, argument):
        if frame.f_code.co_filename.startswith(PACKAGE) and next(calls) == chosen:
            raise KeyboardInterrupt

    calls = itertools.count()
    with contextlib.suppress(KeyboardInterrupt):
        sys.settrace(trace)
        with lock:
            pass
    sys.settrace(None)
    return next(calls) > chosen


class InterruptTest(PlaceTest):

    def test_a_lock_never_stays_held_without_the_program_knowing(self):
        for chosen in itertools.count():
            lock = dexlock.Lock("job", timeout=3600)
            with lock:
                pass
            if not interrupt(lock, chosen):
                break
            if lock.locked():
                lock.release()
            eventually(lambda: self.is_free("job"))
            self.assertTrue(lock.acquire(wait=60), chosen)
            lock.release()
        self.assertGreater(chosen, 20)
