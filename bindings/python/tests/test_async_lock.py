"""dexlock.AsyncLock."""

from __future__ import annotations

import asyncio
import signal
import subprocess
import unittest
from typing import List

import dexlock

from place import PATIENCE, PlaceTest, eventually, recipe


class AsyncLockTest(PlaceTest, unittest.IsolatedAsyncioTestCase):

    async def test_is_held_in_its_block_and_free_afterwards(self) -> None:
        async with dexlock.AsyncLock("x") as lock:
            self.assertTrue(lock.locked())
            await lock.check()
            await lock.store_value("here")
            self.assertFalse(await dexlock.AsyncLock("x").acquire(blocking=False))
            with self.assertRaises(dexlock.Busy):
                async with dexlock.AsyncLock("x", wait=0.1):
                    self.fail("two have it")
        with self.assertRaises(dexlock.Lost):
            await lock.check()
        self.assertTrue(self.is_free("x"))

    async def test_a_loss_cancels_the_task(self) -> None:
        reasons: List[str] = []
        with self.assertRaises(dexlock.Lost):
            async with dexlock.AsyncLock("x", timeout=3600, on_lost=reasons.append):
                self.signal_agent(signal.SIGKILL)
                await asyncio.sleep(3600)
        self.assertEqual(1, len(reasons))
        async with dexlock.AsyncLock("y"):  # the task is as good as before
            await asyncio.sleep(0)

    async def test_whoever_else_cancels_the_task_gets_their_way(self) -> None:

        async def work() -> None:
            async with dexlock.AsyncLock("x"):
                begun.set()
                await asyncio.sleep(3600)

        begun = asyncio.Event()
        task = asyncio.ensure_future(work())
        await begun.wait()
        task.cancel()
        with self.assertRaises(asyncio.CancelledError):
            await task
        self.assertTrue(self.is_free("x"))

    async def test_a_cancelled_wait_leaves_nothing_behind(self) -> None:
        async with dexlock.AsyncLock("x"):
            waiting = asyncio.ensure_future(dexlock.AsyncLock("x").acquire())
            await asyncio.sleep(0)
            waiting.cancel()
            with self.assertRaises(asyncio.CancelledError):
                await waiting
        self.assertTrue(self.is_free("x"))

    async def test_as_a_decorator_calls_take_turns(self) -> None:
        inside = []

        @dexlock.AsyncLock("x")
        async def work(number: int) -> int:
            inside.append(number)
            await asyncio.sleep(0.01)
            self.assertEqual([number], inside)
            inside.pop()
            return number

        self.assertEqual([0, 1, 2, 3], await asyncio.gather(*map(work, range(4))))

    async def test_of_all_who_call_a_function_one_runs_it(self) -> None:

        @dexlock.AsyncLock("x", once="v42")
        async def migrate(fails: bool) -> str:
            if fails:
                raise KeyError
            return "migrated"

        with self.assertRaises(KeyError):
            await migrate(True)
        self.assertCountEqual(["migrated", None, None], await asyncio.gather(*map(migrate, [False] * 3)))
        with self.assertRaises(dexlock.AlreadyDone):
            async with dexlock.AsyncLock("x", once="v42"):
                self.fail("done again")

    async def test_a_job_that_was_cancelled_is_not_done(self) -> None:
        with self.assertRaises(asyncio.CancelledError):
            async with dexlock.AsyncLock("x", once="v42"):
                raise asyncio.CancelledError
        self.assertTrue(await dexlock.AsyncLock("x", once="v42").acquire())

    async def test_a_holder_hears_who_wants_the_lock_and_answers(self) -> None:
        answers: List[asyncio.Task[None]] = []
        lock = dexlock.AsyncLock("x", replaceable=True, on_wanted=lambda wanted: answers.append(
            asyncio.ensure_future(lock.answer("soon, for " + wanted.message))))
        async with lock:
            self.assertIsNone(lock.wanted)
            asked = await asyncio.create_subprocess_exec(
                "dex-lock", "ask", "x", "--message", "a demo", "--wait", "60", stderr=subprocess.PIPE)
            self.assertIn(b"soon, for a demo", (await asked.communicate())[1])
            newest = asyncio.ensure_future(dexlock.AsyncLock("x", replace=True).acquire())
            await asyncio.to_thread(eventually, lambda: lock.wanted and lock.wanted.replace and len(answers) == 2)
            await asyncio.gather(*answers)
        self.assertTrue(await newest)

    async def test_values_and_leaders_can_be_awaited(self) -> None:
        leaders = dexlock.observe_async("x")
        self.assertIsNone(await leaders.__anext__())
        async with dexlock.AsyncLock("x") as lock:
            await lock.store_value("host1:80")
            self.assertEqual(("host1:80", lock.token), await leaders.__anext__())
            self.assertEqual(("host1:80", lock.token, True), await dexlock.read_value_async("x"))
        await leaders.aclose()

    async def test_the_tasks_of_the_semaphore_recipe_use_all_permits(self) -> None:
        running, counts, is_full = set(), [], asyncio.Event()

        async def download(url: int) -> None:
            running.add(url)
            counts.append(len(running))
            if len(running) == 5:
                is_full.set()
            await is_full.wait()
            running.remove(url)

        with dexlock.Client(config_dir=self.place) as locks:
            names = {"asyncio": asyncio, "locks": locks, "download": download}
            exec(recipe("Use a semaphore in several tasks"), names)
            await asyncio.wait_for(names["download_all"](range(8)), PATIENCE)
        self.assertEqual((8, 5), (len(counts), max(counts)))
