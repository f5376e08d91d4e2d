"""Arguments that are wrong, unusual, or known from other locks."""

import asyncio
import copy
import datetime
import math
import pickle
import threading
import warnings

import dexlock

from place import PlaceTest, eventually


class ArgumentTest(PlaceTest):

    def test_a_string_is_one_name(self):
        with dexlock.Lock("orders", also="stock") as lock:
            self.assertEqual({"orders", "stock"}, set(lock.tokens))
            with dexlock.Lock("orders", any_of="spare") as other:
                self.assertEqual({"spare"}, set(other.tokens))

    def test_a_harmless_mistake_is_a_warning_at_the_callers_line(self):
        for options in [{"permits": 3}, {"wait": -5}, {"wait": True}]:
            with self.subTest(options), self.assertWarnsRegex(RuntimeWarning, next(iter(options))) as warned:
                with dexlock.Lock("x", **options):
                    self.assertFalse(self.is_free("x"))
            self.assertEqual(__file__, warned.filename)

    def test_a_callback_that_cannot_work_is_an_error(self):
        class Awaitable:
            async def __call__(self, why):
                pass

        def generator(why):
            yield

        for argument in "on_lost", "on_wait", "on_wanted":
            for callback in "stop", Awaitable(), Awaitable().__call__, generator, lambda: None:
                self.assertRaisesRegex(TypeError, argument, dexlock.Lock, "x", **{argument: callback})
        dexlock.AsyncLock("x", on_lost=Awaitable(), on_wait=print)

    def test_an_error_names_the_argument(self):
        wrong = [{"timeout": math.inf}, {"timeout": "5"}, {"stop_timeout": math.nan}, {"wait": "5"}, {"also": 5},
                 {"also": b"ab"}, {"any_of": [None]}, {"once": datetime.date.today()}, {"shared": "no"}, {"of": 1.5}]
        for options in wrong:
            with self.subTest(options), self.assertRaisesRegex((TypeError, ValueError), next(iter(options))):
                dexlock.Lock("x", **options).acquire()
        self.assertTrue(self.is_free("x"))

    def test_unlimited_waits_mean_the_same_in_both_classes(self):
        async def take(lock):
            async with lock:
                pass

        def take_in_thread(kind, wait, reasons):
            lock = kind("x", wait=wait, on_wait=reasons.append)
            if kind is dexlock.AsyncLock:
                asyncio.run(take(lock))
            else:
                with lock:
                    pass
            reasons.append("acquired")

        for kind in (dexlock.Lock, dexlock.AsyncLock):
            for wait in (-1, math.inf, 1e300):
                reasons = []
                thread = threading.Thread(target=take_in_thread, args=(kind, wait, reasons))
                with self.subTest(kind=kind, wait=wait), warnings.catch_warnings():
                    warnings.simplefilter("ignore")
                    with dexlock.Lock("x"):
                        thread.start()
                        eventually(lambda: reasons or not thread.is_alive())
                    thread.join()
                    self.assertIn("acquired", reasons)

    def test_acquire_takes_a_timeout(self):
        lock = dexlock.Lock("x")
        self.assertTrue(lock.acquire(timeout=-1))
        self.assertFalse(lock.acquire(timeout=0.01))
        self.assertFalse(dexlock.Lock("x").acquire(timeout=0))
        for wrong in [{"blocking": False, "timeout": 1}, {"wait": 1, "timeout": 1}]:
            with self.assertRaises(ValueError):
                lock.acquire(**wrong)
        lock.release()

    def test_a_lock_can_be_pickled_unless_it_is_held(self):
        for kind in (dexlock.Lock, dexlock.RLock):
            lock = kind("x", also=["y"], wait=0)
            with lock:
                with self.assertRaisesRegex(TypeError, "while it is held"):
                    pickle.dumps(lock)
            for other in (pickle.loads(pickle.dumps(lock)), copy.deepcopy(lock), copy.copy(lock)):
                with other:
                    self.assertEqual({"x", "y"}, set(other.tokens))
        self.assertEqual(5, pickle.loads(pickle.dumps(dexlock.AsyncLock("x", wait=5))).wait)
