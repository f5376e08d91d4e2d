"""Reservations, the `latest` option, and stored outcomes."""

import asyncio
import os
import signal
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import dexlock

from place import PlaceTest, eventually


def command(*words):
    subprocess.run(["dex-lock", *words], check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


class ReservationTest(PlaceTest):

    def test_a_reservation_outlives_its_program_and_admits_only_its_key(self):
        before = time.time()
        program = self.python("import dexlock; dexlock.reserve('x', 'p1', duration=3600, note='release 4.2')")
        self.assertEqual(0, program.wait())
        [found] = dexlock.list_reservations("x")
        self.assertEqual(("x", "p1", "release 4.2", False, None), (found.name, found.key, found.note, found.shared,
                                                                   found.of))
        self.assertTrue(before - 1 <= found.since <= time.time())
        self.assertAlmostEqual(3600, found.until - found.since, places=2)
        self.assertFalse(dexlock.Lock("x", reservation_key="p2", wait=0).acquire())
        with self.assertRaisesRegex(dexlock.Busy, "release 4.2"):
            dexlock.reserve("x", "p2", wait=0)
        with dexlock.RLock("x", reservation_key="p1", also="y"), dexlock.RLock("x", also="y"):
            self.assertIsNone(dexlock.reserve("x", "p1").until)
        self.assertFalse(dexlock.unreserve("x", "p2"))
        self.assertFalse(self.is_free("x"))
        self.assertTrue(dexlock.unreserve("x", "p1"))
        self.assertTrue(self.is_free("x"))

    def test_the_environment_supplies_the_key_when_the_call_is_made(self):
        lock = dexlock.Lock("x", wait=0)
        for call in (dexlock.reserve, dexlock.unreserve):
            with self.assertRaisesRegex(dexlock.Error, "DEXLOCK_AS"):
                call("x")
        os.environ["DEXLOCK_AS"] = "p1"
        self.assertEqual("p1", dexlock.reserve("x").key)
        with lock:
            pass
        self.assertFalse(dexlock.Lock("x", reservation_key="p2", wait=0).acquire())
        for call in (lambda: dexlock.unreserve("x", ""), dexlock.Lock("x", reservation_key="").acquire):
            with self.assertRaisesRegex(dexlock.Error, "must not be empty"):
                call()
        self.assertTrue(dexlock.unreserve("x"))

    def test_permits_and_alternatives(self):
        self.assertEqual((2, 3), dexlock.reserve("x", "a", permits=2, of=3)[-2:])
        dexlock.reserve("x", "b", of=3)
        self.assertEqual("y", dexlock.reserve("x", "c", of=3, any_of="y").name)
        self.assertTrue(dexlock.reserve("z", "c", shared=True).shared)
        self.assertEqual(["a", "b"], [one.key for one in dexlock.unreserve_all("x")])
        self.assertEqual([], dexlock.list_reservations("x"))

    def test_a_cancelled_task_stops_waiting(self):
        async def main():
            await dexlock.reserve_async("x", "p1")
            reasons = []
            waiter = asyncio.ensure_future(dexlock.reserve_async("x", "p2", on_wait=reasons.append))
            await asyncio.to_thread(eventually, lambda: any("p1" in why for why in reasons))
            waiter.cancel()
            with self.assertRaises(asyncio.CancelledError):
                await waiter
            async with dexlock.AsyncLock("x", reservation_key="p1", record_outcome=True):
                pass
            self.assertTrue((await dexlock.last_job_async("x")).succeeded)
            self.assertTrue(await dexlock.unreserve_async("x", "p1"))
            await dexlock.reserve_async("x", "p3")
            self.assertEqual(["p3"], [one.key for one in await dexlock.list_reservations_async("x")])
            self.assertEqual(["p3"], [one.key for one in await dexlock.unreserve_all_async("x")])

        asyncio.run(main())

    def test_a_holder_does_not_wait_for_itself(self):
        with dexlock.Lock("x"), self.assertRaisesRegex(dexlock.Deadlock, "reserve the lock first"):
            dexlock.reserve("x", "p1")
        self.assertEqual([], dexlock.list_reservations("x"))

    def test_a_forked_child_uses_its_own_agent(self):
        program = self.python("""
import dexlock, os, warnings
warnings.simplefilter("ignore")
dexlock.reserve("x", "p1")
if os.fork() == 0:
    with dexlock.Lock("x", reservation_key="p1"):
        print(dexlock.unreserve("x", "p1"), flush=True)
    os._exit(0)
os.wait()
print(dexlock.list_reservations("x"))
""")
        self.assertEqual(["True", "[]"], [self.said(program), self.said(program)])

    def test_an_outage_does_not_look_like_a_busy_lock(self):
        dexlock.reserve("x", "p1")
        for server in self.servers:
            server.kill()
            server.wait()
        with self.assertRaises(dexlock.NoMajority):
            dexlock.reserve("x", "p2", wait=0)
        with self.assertRaises((dexlock.NoMajority, dexlock.OutcomeUnknown)):
            dexlock.unreserve("x", "p1")

    def test_the_outcome_is_unknown_if_the_agent_dies(self):
        dexlock.reserve("x", "p1")
        with self.assertRaises(dexlock.OutcomeUnknown):
            dexlock.reserve("x", "p2", on_wait=lambda why: self.signal_agent(signal.SIGKILL))
        self.assertEqual(["p1"], [one.key for one in dexlock.list_reservations("x")])

    def test_only_the_latest_waiter_follows_the_holder(self):
        def deploy(order, waits):
            with dexlock.Lock("x", latest=True, order=order, on_wait=lambda why: waits.set()):
                return order

        with ThreadPoolExecutor(2) as pool, dexlock.Lock("x", replaceable=True) as holder:
            waits = threading.Event()
            older = pool.submit(deploy, 1, waits)
            eventually(waits.is_set)
            newer = pool.submit(deploy, 2, waits)
            self.assertIsInstance(older.exception(), dexlock.Superseded)
            self.assertIsNone(holder.wanted)
        self.assertEqual(2, newer.result())

    def test_a_release_stores_the_outcome_on_request(self):
        with dexlock.Lock("x"):
            pass
        self.assertIsNone(dexlock.last_job("x"))
        lock = dexlock.Lock("x", record_outcome=True)
        with lock:
            token = lock.token
        good = dexlock.last_job("x")
        self.assertEqual((token, 0, True), good[:3])
        command("check", "x", "--succeeded-within", "1h")
        self.assertAlmostEqual(good.started + good.duration, good.last_success, places=2)
        for error, status in [(ValueError(), 1), (SystemExit(7), 7), (SystemExit("failed"), 1)]:
            with self.assertRaises(type(error)), lock:
                raise error
            job = dexlock.last_job("x")
            self.assertEqual((status, False, good.last_success), (job.exit_status, job.succeeded, job.last_success))
        for marks in (True, False):
            lock.acquire()
            if marks:
                lock.mark_done()
            lock.release()
            self.assertEqual(marks, dexlock.last_job("x").succeeded)
