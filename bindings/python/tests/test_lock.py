"""dexlock.Lock among threads and against others."""

from __future__ import annotations

import signal
import threading
import time
from typing import List

import dexlock

from place import PlaceTest, eventually


class LockTest(PlaceTest):

    def test_is_held_in_its_block_and_free_afterwards(self) -> None:
        with dexlock.Lock("x") as lock:
            self.assertTrue(lock.locked())
            self.assertEqual({"x": lock.token}, lock.tokens)
            self.assertFalse(self.is_free("x"))
            first = lock.token
        self.assertFalse(lock.locked())
        self.assertTrue(self.is_free("x"))
        with lock:
            self.assertGreater(lock.token, first)

    def test_is_freed_by_an_exception(self) -> None:
        with self.assertRaises(KeyError), dexlock.Lock("x"):
            raise KeyError
        self.assertTrue(self.is_free("x"))

    def test_who_does_not_wait_is_told_that_it_is_busy(self) -> None:
        with dexlock.Lock("x"):
            self.assertFalse(dexlock.Lock("x").acquire(blocking=False))
            self.assertFalse(dexlock.Lock("x").acquire(wait=0.1))
            with self.assertRaises(dexlock.Busy), dexlock.Lock("x", wait=0):
                self.fail("two have it")
        other = dexlock.Lock("x", wait=0)
        self.assertTrue(other.acquire())
        other.release()
        with self.assertRaises(RuntimeError):
            other.release()

    def test_who_waits_is_told_why_and_gets_it_when_it_is_free(self) -> None:
        reasons: List[str] = []
        first = dexlock.Lock("x")
        first.acquire()
        second = dexlock.Lock("x", on_wait=reasons.append)
        thread = threading.Thread(target=second.acquire)
        thread.start()
        eventually(lambda: reasons)
        first.release()
        thread.join()
        self.assertTrue(second.locked())
        second.release()

    def test_one_thread_at_a_time_has_it_with_one_object_or_one_each(self) -> None:
        shared = dexlock.Lock("x")
        inside: List[int] = []

        def work(lock: dexlock.Lock) -> None:
            for _ in range(5):
                with lock:
                    inside.append(1)
                    self.assertEqual(1, len(inside))
                    inside.pop()

        threads = [threading.Thread(target=work, args=(lock,)) for lock in [shared, shared, dexlock.Lock("x")]]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertEqual([], inside)
        self.assertTrue(self.is_free("x"))

    def test_as_a_decorator_each_call_has_it(self) -> None:

        @dexlock.Lock("x", wait=0)
        def is_free(again: bool) -> bool:
            """Says so."""
            return is_free(False) if again else self.is_free("x")

        self.assertEqual("Says so.", is_free.__doc__)
        self.assertFalse(is_free(False))
        with self.assertRaises(dexlock.Busy):
            is_free(True)
        self.assertFalse(is_free(False))

    def test_check_knows_of_renewals_and_wants_enough_time(self) -> None:
        with dexlock.Lock("x", timeout=6) as lock:
            end = time.monotonic() + 7
            while time.monotonic() < end:
                lock.check()
                self.assertLess(lock.remaining(), 6)
            with self.assertRaises(dexlock.Lost):
                lock.check(need=6)
        with self.assertRaises(dexlock.Lost):
            lock.check()

    def test_a_loss_is_told_in_every_way(self) -> None:
        reasons: List[str] = []
        lock = dexlock.Lock("x", timeout=1, on_lost=reasons.append)
        with self.assertRaises(dexlock.Lost), lock:
            self.signal_servers(signal.SIGSTOP)
            self.assertTrue(lock.lost.wait(60))
            self.assertEqual(0, lock.remaining())
            with self.assertRaises(dexlock.Lost):
                lock.check()
            eventually(lambda: reasons)
            self.signal_servers(signal.SIGCONT)
        with lock:
            self.assertFalse(lock.lost.is_set())

    def test_a_loss_names_the_servers_that_did_not_answer(self) -> None:
        cause = r"a\.sock: (no answer yet|not responding|received no response)"
        with self.assertRaisesRegex(dexlock.Lost, cause), dexlock.Lock("x", timeout=4, on_lost=id) as lock:
            self.signal_servers(signal.SIGSTOP)
            self.assertTrue(lock.lost.wait(60))
            self.signal_servers(signal.SIGCONT)

    def test_several_locks_shared_ones_and_permits(self) -> None:
        with dexlock.Lock("a", also=["b"]) as both, dexlock.Lock("a", any_of=["b", "c"]) as one:
            self.assertEqual({"a", "b"}, set(both.tokens))
            self.assertEqual({"c"}, set(one.tokens))
        with dexlock.Lock("s", shared=True), dexlock.Lock("s", shared=True):
            self.assertFalse(self.is_free("s"))
        with dexlock.Lock("p", of=2), dexlock.Lock("p", of=2):
            self.assertFalse(dexlock.Lock("p", of=2).acquire(blocking=False))

    def test_who_did_not_release_the_lock_is_known_until_it_is_fenced(self) -> None:
        lock = dexlock.Lock("x", timeout=1, fences=True, on_lost=id)
        with self.assertRaises(dexlock.Lost), lock:
            token = lock.token
            self.signal_agent(signal.SIGKILL)
            self.assertTrue(lock.lost.wait(60))
        with lock:
            self.assertEqual(token, lock.previous and lock.previous.token)
            lock.fenced()
        with lock:
            self.assertIsNone(lock.previous)

    def test_a_value_stays_and_observers_see_who_leads(self) -> None:
        leaders = dexlock.observe("leader")
        self.assertIsNone(next(leaders))
        with dexlock.Lock("leader") as lock:
            lock.store_value("host1:80")
            self.assertEqual(("host1:80", lock.token), next(leaders))
            self.assertEqual(dexlock.StoredValue("host1:80", lock.token, True), dexlock.read_value("leader"))
        self.assertIsNone(next(leaders))
        value = dexlock.read_value("leader")
        self.assertEqual(("host1:80", False), value and (value.text, value.by_holder))
        self.assertIsNone(dexlock.read_value("none"))

    def test_what_is_wrong_is_an_error_with_its_code(self) -> None:
        for lock, code in [(dexlock.Lock("a b"), "bad_argument"), (dexlock.Lock("x", timeout=0), "bad_argument")]:
            with self.assertRaises(dexlock.Error) as raised:
                lock.acquire()
            self.assertEqual(code, raised.exception.code)
        with dexlock.Lock("x") as lock:
            self.assertRaisesRegex(dexlock.Error, "too long", lock.store_value, "x" * 100000)
            self.assertRaisesRegex(dexlock.Error, "surrogate", lock.store_value, "\udc80")
        self.signal_servers(signal.SIGKILL)
        with self.assertRaises(dexlock.NoMajority):
            dexlock.Lock("x").acquire(blocking=False)
