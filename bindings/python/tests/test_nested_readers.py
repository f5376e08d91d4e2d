"""A shared lock inside a shared lock, while a writer waits for the outer one."""

import asyncio
import contextvars
import threading
from concurrent.futures import ThreadPoolExecutor

import dexlock

from place import PlaceTest, eventually


def read(wait=60):
    with dexlock.Lock("catalog", shared=True, wait=wait):
        pass


class NestedReadersTest(PlaceTest):

    def start_writer(self):
        writer = self.start(["dex-lock", "run", "--timeout", "200", "catalog", "true"], of=[])
        eventually(lambda: dexlock.inspect("catalog").waiters)
        return writer

    def test_a_thread_passes_the_writer_and_another_thread_does_not(self):
        with ThreadPoolExecutor() as pool, dexlock.Lock("catalog", shared=True):
            writer = self.start_writer()
            read()
            read(wait=0)
            self.assertRaises(dexlock.Busy, pool.submit(read, wait=1).result)
        self.assertEqual(writer.wait(), 0)

    def test_a_task_and_its_children_pass_the_writer_and_another_task_does_not(self):
        async def read_async(wait=60):
            async with dexlock.AsyncLock("catalog", shared=True, wait=wait):
                pass

        async def unrelated(is_due):
            await is_due.wait()
            with self.assertRaises(dexlock.Busy):
                await read_async(wait=1)

        async def main():
            is_due = asyncio.Event()
            other = asyncio.ensure_future(unrelated(is_due))
            async with dexlock.AsyncLock("catalog", shared=True):
                writer = self.start_writer()
                await read_async()
                await asyncio.gather(read_async(), asyncio.to_thread(read))
                is_due.set()
                await other
            return writer

        self.assertEqual(asyncio.run(main()).wait(), 0)

    def test_the_thread_of_a_canceled_task_passes_the_writer(self):
        def job():
            may_read.wait()
            read(wait=0)

        async def main():
            with self.assertRaises(asyncio.CancelledError):
                async with dexlock.AsyncLock("catalog", shared=True):
                    writer = self.start_writer()
                    result = asyncio.get_running_loop().run_in_executor(None, contextvars.copy_context().run, job)
                    raise asyncio.CancelledError
            may_read.set()
            await result
            return writer

        may_read = threading.Event()
        self.assertEqual(asyncio.run(main()).wait(), 0)
