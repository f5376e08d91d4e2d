"""An exception from a signal handler reaches the program, and leaves no lock behind, at whichever step it is raised."""

from __future__ import annotations

import asyncio
import gc
import functools
import inspect
import itertools
import os
import signal
import subprocess
import sys
import threading
import time
import warnings
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Callable, Dict, Iterator, List, Optional, Type
from unittest import mock

import dexlock

from interrupts import Catchable, Interrupter, cover_all_steps_again, under_test
from place import PATIENCE, PlaceTest, agent, eventually

LEASE = 3600  # No lease expires during a test.
SAMPLE = 5  # One step in this many is also tested with two exceptions.
SECOND_STEPS = 16  # The second exception follows within this many calls.


@under_test
def block(lock: dexlock.Lock) -> None:
    with lock:
        pass


@under_test
def failing_block(lock: dexlock.Lock) -> None:
    try:
        with lock:
            raise ZeroDivisionError
    except ZeroDivisionError:
        pass


@under_test
def nested_blocks(lock: dexlock.Lock) -> None:
    with lock:
        with lock:
            lock.check()
        assert lock.locked()


@under_test
async def async_block(lock: dexlock.AsyncLock) -> None:
    async with lock:
        pass


def run_without_loop(coroutine: Any) -> Any:
    try:
        coroutine.send(None)
    except StopIteration as stop:
        return stop.value


class InterruptTest(PlaceTest):

    def setUp(self) -> None:
        super().setUp()
        (self.place / "lock_servers").write_text("unix:%s/a.sock" % self.place)  # One server is faster.
        for name, seconds in [("_agent.CLEANUP_PERIOD", 0.005), ("_agent.BACKLOG_PAUSE", 0.005)]:
            patch = mock.patch("dexlock." + name, seconds, create=True)
            patch.start()
            self.addCleanup(patch.stop)
        discarded: List[str] = []
        self.addCleanup(self.assertEqual, discarded, [])
        self.addCleanup(setattr, sys, "unraisablehook", sys.unraisablehook)
        sys.unraisablehook = lambda report: discarded.append(repr(report.exc_value))
        self.loop = asyncio.new_event_loop()
        self.addCleanup(self.loop.close)
        self.pool = ThreadPoolExecutor(1)
        self.addCleanup(self.pool.shutdown)
        caught = warnings.catch_warnings()
        caught.__enter__()
        self.addCleanup(caught.__exit__, None, None, None)
        warnings.filterwarnings("ignore", "coroutine .* was never awaited")
        # An interrupt can leave a coroutine that was never awaited. If the collector finds it in the constructor of a
        # named tuple, which has no builtins, Python's own warning fails. The garbage is therefore collected at the end.
        gc.disable()
        self.addCleanup(gc.enable)
        self.addCleanup(gc.collect)

    def start_server(self, words: List[str]) -> None:
        """The server must not be a child of this process, or an interrupted block might leave its lock to expire."""
        server = subprocess.check_output(["sh", "-c", '"$@" >/dev/null 2>&1 & echo $!', "sh", *words],
                                         start_new_session=True)
        self.addCleanup(eventually, lambda: self.has_exited(int(server)))
        self.addCleanup(os.kill, int(server), signal.SIGKILL)

    def interrupt(self, work: Callable[[], Any], interrupter: Interrupter) -> None:
        """Checks that the last exception from the handler comes out of `work`."""
        async def run() -> Optional[BaseException]:
            try:
                interrupter.start()
                if is_async:
                    await work()
                else:
                    work()
            except BaseException as error:
                return error
            finally:
                interrupter.stop()
            return None

        is_async = inspect.iscoroutinefunction(work)
        error = self.loop.run_until_complete(run()) if is_async else run_without_loop(run())
        if not interrupter.raised and error is not None:
            raise error
        self.assertIs(error, interrupter.raised[-1] if interrupter.raised else None, interrupter.places)

    def each_step(self, work: Callable[[], Any], prepare: Callable[[], object] = tuple) -> Iterator[Interrupter]:
        """Interrupts each step once, and then a sample of the steps twice. Yields after each run."""
        def one_pass(kind: Type[BaseException], visited: Dict[object, None],
                     seconds: Iterator[Optional[int]]) -> Iterator[Interrupter]:
            for second in seconds:
                prepare()
                interrupter = Interrupter(kind, visited, second)
                self.interrupt(work, interrupter)
                yield interrupter
                if not interrupter.raised:
                    break

        steps: Dict[object, None] = {}
        yield from one_pass(Catchable, steps, itertools.repeat(None))
        self.assertGreater(len(steps), 5)
        skipped = {step: None for number, step in enumerate(steps) if number % SAMPLE}
        yield from one_pass(KeyboardInterrupt, skipped, itertools.cycle(range(SECOND_STEPS)))

    def assert_cleaned_up(self, lock: Any, interrupter: Interrupter) -> None:
        """The lock must become free without another call, and the object must then work on another thread."""
        def use() -> None:
            self.assertTrue(lock.acquire(wait=PATIENCE), interrupter.places)
            lock.release()

        async def use_async() -> None:
            self.assertTrue(await lock.acquire(wait=PATIENCE), interrupter.places)
            await lock.release()

        end = time.monotonic() + PATIENCE
        while agent().deadlines:
            self.assertLess(time.monotonic(), end, interrupter.places)
            time.sleep(0.002)
        self.assertFalse(lock.locked(), interrupter.places)
        if isinstance(lock, dexlock.AsyncLock):
            self.loop.run_until_complete(use_async())
        else:
            self.pool.submit(use).result()

    def check(self, lock: Any, work: Callable[[], Any]) -> None:
        dexlock.read_value("job")  # This starts the agent.
        for interrupter in self.each_step(work):
            self.assert_cleaned_up(lock, interrupter)

    def test_a_block(self) -> None:
        cover_all_steps_again()
        lock = dexlock.Lock("job", timeout=LEASE)
        self.check(lock, lambda: block(lock))

    def test_a_failing_job_with_a_semaphore_and_callbacks(self) -> None:
        lock = dexlock.Lock("job", timeout=LEASE, permits=2, of=2, record_outcome=True, on_wanted=id, on_lost=id)
        self.check(lock, lambda: failing_block(lock))

    def test_nested_blocks_of_an_rlock(self) -> None:
        lock = dexlock.RLock("job", timeout=LEASE)
        self.check(lock, lambda: nested_blocks(lock))

    def test_a_decorated_function(self) -> None:
        for lock in dexlock.Lock("job", timeout=LEASE, also="other"), dexlock.RLock("job", timeout=LEASE, shared=True):
            self.check(lock, lock(lambda: None))

    def test_an_async_block(self) -> None:
        lock = dexlock.AsyncLock("job", timeout=LEASE)
        self.check(lock, functools.partial(async_block, lock))

    def test_a_decorated_coroutine(self) -> None:
        async def work() -> None:
            pass

        lock = dexlock.AsyncLock("job", timeout=LEASE)
        self.check(lock, lock(work))

    def test_acquire_and_release(self) -> None:
        def call(method: Callable[[], Any]) -> None:
            pending = method()
            if asyncio.iscoroutine(pending):
                self.loop.run_until_complete(pending)

        for kind in dexlock.Lock, dexlock.RLock, dexlock.AsyncLock:
            lock = kind("job", timeout=LEASE)
            for method, prepare in (lock.acquire, tuple), (lock.release, lambda: call(lock.acquire)):
                for interrupter in self.each_step(method, prepare):
                    if lock.locked():  # The exception came before the first statement or after the last one.
                        if len(interrupter.places) == 1:
                            self.assertRegex(interrupter.places[0], "^(acquire|release) ")
                        call(lock.release)
                    self.assert_cleaned_up(lock, interrupter)

    def test_an_inner_block_does_not_release_the_lock_of_the_outer_one(self) -> None:
        lock = dexlock.RLock("job", timeout=LEASE)
        for work in lambda: block(lock), lock(lambda: None):
            with lock:
                for interrupter in self.each_step(work):
                    self.assertTrue(lock.locked(), interrupter.places)
                self.assertFalse(self.is_free("job"))
            self.assertTrue(self.is_free("job"))

    def test_a_refused_caller_does_not_disturb_the_holder(self) -> None:
        holder = dexlock.Lock("job", timeout=LEASE)
        self.pool.submit(holder.acquire).result()
        for lock in holder, dexlock.Lock("job"):
            for interrupter in self.each_step(lambda: lock.acquire(blocking=False)):
                self.assertTrue(holder.locked(), interrupter.places)
        holder.release()
        self.assert_cleaned_up(lock, interrupter)

    def test_a_job_that_is_skipped(self) -> None:
        lock = dexlock.Lock("job", timeout=LEASE, once="today")
        job = lock(lambda: None)
        job()
        for interrupter in self.each_step(job):
            self.assert_cleaned_up(dexlock.Lock("job"), interrupter)

    def test_the_start_of_the_agent(self) -> None:
        lock = dexlock.Lock("job", timeout=LEASE)
        cover_all_steps_again()
        for interrupter in self.each_step(agent, prepare=self.end_agent):
            self.assert_cleaned_up(lock, interrupter)

    def test_calls_without_a_lock(self) -> None:
        def work() -> None:
            dexlock.reserve("job", "key")
            dexlock.unreserve("job", "key")
            dexlock.read_value("job")
            next(dexlock.observe("job"))

        work()
        for _ in self.each_step(work):
            pass
        gc.collect()
        eventually(lambda: not agent()._told)

    def test_a_blocked_caller_leaves_the_queue(self) -> None:
        def on_signal(number: int, frame: object) -> None:
            raise Catchable

        self.addCleanup(signal.signal, signal.SIGUSR1, signal.signal(signal.SIGUSR1, on_signal))
        main = threading.get_ident()
        lock = dexlock.RLock("job", timeout=LEASE, fifo=True, on_wait=lambda why: sent.acquire(False) and (
            signal.pthread_kill(main, signal.SIGUSR1)))
        sent = threading.Lock()
        holder = dexlock.Lock("job", timeout=LEASE)
        self.pool.submit(holder.acquire).result()
        self.assertRaises(Catchable, lock.acquire)
        holder.release()
        self.assertTrue(self.pool.submit(holder.acquire, wait=PATIENCE).result())

    def test_a_task_can_be_canceled_at_each_await_even_twice(self) -> None:
        async def cancel_after(steps: int) -> bool:
            task = asyncio.ensure_future(async_block(lock))
            for _ in range(steps):
                await asyncio.sleep(0)
                time.sleep(0.01)  # The agent's reply usually arrives before the next step.
            while task.cancel():
                await asyncio.sleep(0)
            return task.cancelled()

        lock = dexlock.AsyncLock("job", timeout=LEASE)
        for steps in itertools.count():
            was_canceled = self.loop.run_until_complete(cancel_after(steps))
            self.assert_cleaned_up(lock, Interrupter(Catchable, {}))
            if not was_canceled:
                break

    def interrupt_exit(self, name: str) -> None:
        """Raises KeyboardInterrupt before the first statement of the next function with this name."""
        def trace(frame: Any, event: str, argument: object) -> None:
            if frame.f_code.co_name == name:
                raise KeyboardInterrupt

        self.addCleanup(sys.settrace, None)
        sys.settrace(trace)

    def assert_kept(self, lock: Any) -> None:
        eventually(lambda: not lock.locked())
        dexlock.read_value("job")  # The agent has now handled all earlier requests.
        self.assertFalse(self.is_free("job"))

    def test_an_interrupted_exit_does_not_free_the_lock_of_a_running_child(self) -> None:
        with self.assertRaises(KeyboardInterrupt), dexlock.Lock("job", timeout=LEASE) as lock:
            child = subprocess.Popen(["sleep", "600"])
            self.addCleanup(child.wait)
            self.addCleanup(child.kill)
            self.interrupt_exit("__exit__")
        self.assert_kept(lock)

    def test_an_interrupted_exit_does_not_free_the_lock_of_a_running_thread(self) -> None:
        async def work() -> None:
            with self.assertRaises(KeyboardInterrupt):
                async with lock:
                    self.interrupt_exit("__aexit__")
                    await asyncio.to_thread(lambda: (self.loop.call_soon_threadsafe(task.cancel), finish.wait()))

        lock, finish = dexlock.AsyncLock("job", timeout=LEASE), threading.Event()
        self.addCleanup(finish.set)
        task = self.loop.create_task(work())
        self.loop.run_until_complete(task)
        self.assert_kept(lock)

    def test_a_generator_that_is_garbage_keeps_its_lock_until_it_is_closed(self) -> None:
        def steps() -> Iterator[None]:
            with lock:
                try:
                    yield
                finally:
                    seen.append(lock.locked())

        lock, seen = dexlock.Lock("job"), []
        cycle: list = [steps()]
        cycle.append(cycle)
        next(cycle[0])
        del cycle
        gc.collect()
        self.assertEqual(([True], False), (seen, lock.locked()))

    def test_an_acquisition_may_outlast_the_block_in_which_it_was_made(self) -> None:
        lock = dexlock.RLock("job")
        with lock:
            lock.acquire()
        self.assertTrue(lock.locked())
        lock.release()
        leave = lock.__exit__
        lock.__enter__()
        del leave
        self.assertTrue(lock.locked())
        lock.__exit__(None, None, None)
        self.assertTrue(self.is_free("job"))
