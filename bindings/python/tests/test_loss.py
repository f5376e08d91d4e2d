"""A block is interrupted when its lock is lost. These tests decide when the time to stop is over."""

import asyncio
import contextlib
import math
import signal
import socket
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import dexlock

from place import PATIENCE, PlaceTest, agent, eventually


def work(seconds=PATIENCE):
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        with contextlib.suppress(Exception):
            time.sleep(0.01)


@contextlib.contextmanager
def wrapped(lock):
    with lock:
        yield


@contextlib.asynccontextmanager
async def wrapped_async(lock):
    async with lock:
        yield


class LossTest(PlaceTest):

    def setUp(self):
        super().setUp()
        patch = mock.patch("dexlock._interrupt.now_ms", return_value=math.inf)
        self.clock = patch.start()
        self.addCleanup(patch.stop)
        self.names = ("x%d" % number for number in range(100))  # The leases of a killed agent remain.

    def lock(self, kind=dexlock.Lock, **options):
        return kind(next(self.names), timeout=3600, **options)

    def lose(self):
        self.signal_agent(signal.SIGKILL)

    def test_each_kind_of_block_is_interrupted_once_on_any_thread(self):
        def lose_and_work():
            try:
                self.lose()
                work()
            finally:
                work(0.1)
                finished.append(True)

        def block(manager):
            with manager:
                lose_and_work()

        def nested():
            lock = self.lock(dexlock.RLock)
            with lock, contextlib.suppress(Exception):
                block(lock)

        forms = [lambda: block(self.lock()), lambda: block(wrapped(self.lock())), nested,
                 lambda: self.lock()(lose_and_work)()]
        finished = []
        with ThreadPoolExecutor(1) as pool:
            for form in forms:
                self.assertRaisesRegex(dexlock.Lost, "interrupted", form)
                self.assertRaisesRegex(dexlock.Lost, "interrupted", pool.submit(form).result)
        self.assertEqual(8, len(finished))

    def test_a_system_call_of_the_main_thread_is_interrupted(self):
        with self.assertRaisesRegex(dexlock.Lost, "interrupted"), self.lock():
            self.lose()
            time.sleep(3600)

    def test_a_block_that_ends_with_a_pending_interruption_raises_lost(self):
        def fails():
            with self.lock():
                ours.sendall(b"more than the buffer holds" * 1000000)

        def returns():
            with self.lock():
                for _ in lines:
                    pass

        # Before 3.11, the interpreter delivers the exception where the package cannot tell that the block is ending.
        for block in (fails, returns) if sys.version_info >= (3, 11) else (returns,):
            ours, theirs = socket.socketpair()
            with ours, open(ours.fileno(), "rb", closefd=False) as lines, ThreadPoolExecutor(1) as pool, theirs:
                result = pool.submit(block)
                eventually(lambda: agent().deadlines and block.__code__ in
                           [top.f_code for top in sys._current_frames().values()])
                self.lose()
                eventually(lambda: self.clock.called and "dex-lock interruption" not in
                           [thread.name for thread in threading.enumerate()])
                theirs.close()
                self.assertRaises(dexlock.Lost, result.result)
            self.clock.reset_mock()

    def test_a_block_that_has_seen_the_loss_is_interrupted_when_its_time_is_over(self):
        self.clock.return_value = 0
        with self.assertRaisesRegex(dexlock.Lost, "interrupted"), self.lock() as lock:
            self.lose()
            self.assertTrue(lock.lost.wait(PATIENCE))
            self.assertFalse(lock.locked())
            self.assertRaises(dexlock.Lost, lock.check)
            work(0.1)
            self.clock.return_value = math.inf
            work()
        self.assertEqual(math.inf, self.clock.return_value)

    def test_a_cleanup_after_a_failed_check_is_not_cut_short(self):
        def block():
            self.clock.return_value = 0
            with self.lock() as lock:
                try:
                    self.lose()
                    self.assertTrue(lock.lost.wait(PATIENCE))
                    lock.check()
                finally:
                    self.clock.reset_mock()
                    self.clock.return_value = math.inf
                    eventually(lambda: self.clock.call_count > 3)

        self.assertRaisesRegex(dexlock.Lost, "^the lock is lost", block)
        if sys.version_info >= (3, 10):
            with ThreadPoolExecutor(1) as pool:
                self.assertRaisesRegex(dexlock.Lost, "^the lock is lost", pool.submit(block).result)

    def test_a_synchronous_block_that_awaits_is_canceled(self):
        async def block(manager):
            with self.assertRaises(dexlock.Lost), manager:
                self.lose()
                await asyncio.sleep(PATIENCE)
                self.fail("the task was not canceled")
            await asyncio.sleep(0)
            self.assertEqual(0, getattr(asyncio.current_task(), "cancelling", int)())

        self.clock.return_value = 0
        for manager in self.lock(), self.lock(dexlock.RLock), wrapped(self.lock()):
            asyncio.run(block(manager))

    def test_an_asynchronous_block_that_never_awaits_is_interrupted_on_any_thread(self):
        async def block(manager):
            with self.assertRaisesRegex(dexlock.Lost, "interrupted"):
                async with manager, getattr(asyncio, "TaskGroup", contextlib.AsyncExitStack)():
                    self.lose()
                    work()
            await asyncio.sleep(0.01)  # No cancellation follows.

        with ThreadPoolExecutor(1) as pool:
            for wrap in lambda lock: lock, wrapped_async:
                asyncio.run(block(wrap(self.lock(dexlock.AsyncLock))))
                pool.submit(asyncio.run, block(wrap(self.lock(dexlock.AsyncLock)))).result()

    def test_a_failed_check_says_why_the_lease_was_not_renewed(self):
        with self.lock() as lock:
            agent()._on_event({"event": "overdue", "lock": lock._hold._number, "why": "connection refused"})
            self.assertRaisesRegex(dexlock.Lost, "s left.*connection refused", lock.check, need=7200)

    def test_a_program_with_a_callback_is_left_alone(self):
        called = threading.Event()
        with self.assertRaisesRegex(dexlock.Lost, "^the lock was lost"), self.lock(on_lost=lambda why: called.set()):
            self.lose()
            self.assertTrue(called.wait(PATIENCE))
            work(0.1)

    def test_a_suspended_generator_is_interrupted_only_when_it_runs_again(self):
        def steps():
            with self.lock():
                yield
                work()

        generator = steps()
        with ThreadPoolExecutor(1) as pool:
            pool.submit(next, generator).result()
            self.lose()
            pool.submit(eventually, lambda: self.clock.call_count > 3).result()
            self.assertRaisesRegex(dexlock.Lost, "interrupted", pool.submit(next, generator).result)
