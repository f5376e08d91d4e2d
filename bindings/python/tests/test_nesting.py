"""Callers that already hold the lock, and functions under a decorator."""

import asyncio
import contextlib
import json
import queue
import signal
import subprocess
import threading
import warnings
from concurrent.futures import ThreadPoolExecutor

import dexlock

from place import PATIENCE, PlaceTest, eventually


def block(lock):
    with lock:
        yield


def calls(lock):
    lock.acquire()
    try:
        yield
    finally:
        lock.release()


class NestingTest(PlaceTest):

    def test_waiting_for_oneself_is_an_error(self):
        lock = dexlock.Lock("x", also=["y"])
        with lock:
            for inner in [lock, dexlock.Lock("y"), dexlock.Lock("z", also=["x"]), dexlock.Lock("x", any_of=["y"]),
                          dexlock.Lock("x", once="k"), dexlock.RLock("x")]:
                with self.subTest(inner), self.assertRaisesRegex(dexlock.Deadlock, "RLock"):
                    inner.acquire()
            with self.assertRaises(dexlock.Deadlock):
                asyncio.run(dexlock.AsyncLock("x").acquire())
            lock.check()
        with dexlock.Lock("s", shared=True), self.assertRaises(dexlock.Deadlock):
            dexlock.Lock("s").acquire()
        with lock:
            pass

    def test_a_second_acquisition_through_a_shared_or_semaphore_object_is_an_error(self):
        async def twice(lock):
            async with lock:
                with self.assertRaisesRegex(dexlock.Deadlock, "a lock object for each acquisition"):
                    await lock.acquire()
                await lock.check()

        for options in {"shared": True}, {"of": 5}:
            with self.subTest(options):
                with dexlock.Lock("x", **options) as lock:
                    self.assertRaisesRegex(dexlock.Deadlock, "a lock object for each acquisition", lock.acquire)
                    self.assertFalse(lock.acquire(blocking=False))
                    lock.check()
                asyncio.run(twice(dexlock.AsyncLock("x", **options)))

    def test_a_second_call_of_acquire_warns_and_waits_for_a_release_by_another_thread(self):
        semaphore = dexlock.Lock("x", of=5)
        semaphore.acquire()
        first = semaphore.token
        with warnings.catch_warnings(record=True) as caught, ThreadPoolExecutor() as pool:
            warnings.simplefilter("always")
            pool.submit(eventually, lambda: caught).add_done_callback(lambda _: semaphore.release())
            self.assertTrue(semaphore.acquire())
        self.assertIn("a lock object for each acquisition", str(caught[0].message))
        self.assertGreater(semaphore.token, first)

    def test_a_second_acquisition_with_a_time_limit_warns(self):
        semaphore = dexlock.Lock("x", of=5)
        with semaphore, self.assertWarnsRegex(RuntimeWarning, "a lock object for each acquisition"):
            self.assertFalse(semaphore.acquire(timeout=0.1))

    def test_a_task_may_wait_for_another_task_but_not_for_itself(self):
        async def main():
            async with dexlock.AsyncLock("x"):
                with self.assertRaises(dexlock.Deadlock):
                    await dexlock.AsyncLock("x").acquire()
                with self.assertRaises(dexlock.Deadlock):
                    dexlock.Lock("x").acquire()
                other = asyncio.ensure_future(dexlock.AsyncLock("x").acquire())
                await asyncio.sleep(0)
            self.assertTrue(await other)

        asyncio.run(main())

    def test_the_jobs_of_a_thread_pool_may_wait_for_each_other(self):
        reasons = []
        first, second = dexlock.Lock("x"), dexlock.Lock("x", on_wait=reasons.append)
        with ThreadPoolExecutor(1) as pool:
            pool.submit(first.acquire).result()
            waiting = pool.submit(second.acquire)
            eventually(lambda: reasons or waiting.done())
            first.release()
            self.assertTrue(waiting.result())

    def test_a_holder_recognizes_itself_through_wrappers_on_any_thread(self):
        class Wrapper:
            def __init__(self, lock):
                self.lock = lock

            def __enter__(self):
                self.lock.acquire()

            def __exit__(self, *error):
                self.lock.release()

        def nests():
            self.assertTrue(lock.acquire(blocking=False))
            lock.release()
            self.assertRaises(dexlock.Deadlock, dexlock.Lock("x").acquire)

        def check():
            for manager in Wrapper, contextlib.contextmanager(block), contextlib.contextmanager(calls), lambda x: x:
                with manager(lock):
                    nests()
                with contextlib.ExitStack() as stack:
                    stack.enter_context(manager(lock))
                    nests()
            for steps in block, calls:
                for _ in steps(lock):
                    nests()
            self.assertTrue(all(one.acquire() for one in [lock]))
            nests()
            lock.release()

        lock = dexlock.RLock("x")
        check()
        with ThreadPoolExecutor() as pool:
            pool.submit(check).result()
        self.assertTrue(self.is_free("x"))

    def test_a_later_job_on_the_same_thread_is_a_rival(self):
        def worker():
            for job in iter(jobs.get, None):
                results.put(job())

        def run(job):
            jobs.put(job)
            return results.get(timeout=PATIENCE)

        lock, jobs, results = dexlock.RLock("x"), queue.Queue(), queue.Queue()
        threading.Thread(target=worker, daemon=True).start()
        self.addCleanup(jobs.put, None)
        for steps in block, calls:
            manager = contextlib.contextmanager(steps)(lock)
            run(manager.__enter__)
            self.assertFalse(run(lambda: lock.acquire(blocking=False)))
            manager.__exit__(None, None, None)
        with ThreadPoolExecutor(1) as pool:
            self.assertEqual([True, False], list(pool.map(lambda _: lock.acquire(blocking=False), range(2))))

    def test_a_later_job_is_a_rival_of_a_generator_that_a_loop_has_left(self):
        def first_step(generator):
            for _ in generator:
                return True

        lock = dexlock.RLock("x", wait=0)
        with ThreadPoolExecutor(1) as pool, contextlib.closing(block(lock)) as first:
            pool.submit(first_step, first).result()
            for _ in range(20):  # A new frame often gets the address of one that has ended.
                self.assertRaises(dexlock.Busy, pool.submit(first_step, block(lock)).result)

    def test_a_generator_that_is_dropped_releases_its_lock(self):
        def job(steps):
            generator = steps(dexlock.RLock("x"))
            next(generator)

        with ThreadPoolExecutor(1) as pool:
            for steps in block, calls:
                pool.submit(job, steps).result()
                self.assertTrue(self.is_free("x"))

    def test_an_rlock_is_released_by_its_outermost_block(self):
        lock = dexlock.RLock("x")

        @dexlock.RLock("x")
        def inner():
            with lock:
                return lock.token

        with lock, ThreadPoolExecutor() as pool:
            self.assertEqual(lock.token, inner())
            self.assertFalse(self.is_free("x"))
            self.assertFalse(pool.submit(lock.acquire, blocking=False).result())
            with self.assertRaises(RuntimeError):
                pool.submit(lock.release).result()
        self.assertFalse(lock.locked())
        self.assertTrue(self.is_free("x"))

    def test_only_the_outermost_block_of_an_rlock_finishes_a_job(self):
        lock = dexlock.RLock("x", once="k")
        with self.assertRaises(KeyError), lock:
            with lock:
                pass
            raise KeyError
        with lock:
            pass
        self.assertRaises(dexlock.AlreadyDone, lock.acquire)

    def test_a_lost_rlock_cannot_be_entered_again(self):
        lock = dexlock.RLock("x")
        with self.assertRaises(dexlock.Lost), lock:
            self.signal_agent(signal.SIGKILL)
            self.assertTrue(lock.lost.wait(60))
            self.assertRaises(dexlock.Lost, lock.acquire)

    def test_each_call_of_a_decorated_function_sees_its_own_token(self):
        for kind in (dexlock.Lock, dexlock.RLock):
            lock = kind("x", shared=True)
            both_inside = threading.Barrier(2)

            @lock
            def work(_):
                both_inside.wait(60)
                lock.check()
                return lock.token

            with ThreadPoolExecutor(2) as pool:
                self.assertEqual(2, len(set(pool.map(work, range(2)))))
            self.assertRaises(dexlock.Lost, lock.check)

    def test_a_decorated_function_and_its_threads_see_a_loss(self):
        lock = dexlock.Lock("x")

        @lock
        def work():
            with ThreadPoolExecutor() as pool:
                self.assertEqual(lock.token, pool.submit(lambda: lock.token).result())
            self.signal_agent(signal.SIGKILL)
            self.assertTrue(lock.lost.wait(60))

        self.assertRaises(dexlock.Lost, work)

    def test_a_decorated_coroutine_sees_its_token(self):
        lock = dexlock.AsyncLock("x")

        @lock
        async def work():
            await lock.check()
            shown = json.loads(subprocess.check_output(["dex-lock", "show", "--json", "x"]))
            self.assertEqual([holder["token"] for holder in shown["lock"]["holders"]], [lock.token])
            return lock.token

        async def main():
            return await asyncio.gather(work(), work())

        self.assertEqual(2, len(set(asyncio.run(main()))))
