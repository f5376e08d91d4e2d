"""Crashes, outages, broken locks and agents that stop responding."""

import asyncio
import contextlib
import gc
import io
import os
import signal
import subprocess
import sys
import threading
import weakref
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import dexlock

from place import PlaceTest, eventually

HOLDER = """
import dexlock, multiprocessing, os, subprocess, sys, time
if __name__ == "__main__":
    dexlock.Lock("%s", timeout=3600, stop_timeout=%d).acquire()
    %s
    print(dexlock._connection.DEFAULT.agent()._process.pid, flush=True)
    %s
"""


class FailureTest(PlaceTest):

    def is_free_after(self, name, work, end, stop_timeout=0):
        script = self.place / ("holder_%s.py" % name)
        script.write_text(HOLDER % (name, stop_timeout, work, end))
        program = self.start([sys.executable, str(script)], of=[], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        agent = self.said(program)
        self.addCleanup(self.kill_group, program.pid)
        program.wait()
        eventually(lambda: self.has_exited(agent))
        return self.is_free(name)

    @staticmethod
    def kill_group(group):
        try:
            os.killpg(group, signal.SIGKILL)
        except ProcessLookupError:
            pass

    def test_a_crash_leaves_the_lease_to_expire_if_work_may_be_running(self):
        kill = "os.kill(os.getpid(), 9)"
        child = 'child = subprocess.Popen(["sleep", "600"])'
        process = 'multiprocessing.get_context("%s").Process(target=time.sleep, args=(600,)).start()'
        self.assertFalse(self.is_free_after("subprocess", child, kill))
        self.assertFalse(self.is_free_after("spawn", process % "spawn", kill))
        self.assertFalse(self.is_free_after("forkserver", process % "forkserver", kill))
        self.assertFalse(self.is_free_after("exception", child, "raise KeyError"))
        for name, error in ("ctrl-c", "KeyboardInterrupt"), ("exit", "SystemExit"):
            block = 'with dexlock.Lock("%s", timeout=3600): %s; raise %s' % (name, child, error)
            self.is_free_after("outer_" + name, "pass", block)
            self.assertFalse(self.is_free(name))
        self.assertFalse(self.is_free_after("stop", "pass", kill, stop_timeout=5))
        self.assertTrue(self.is_free_after("finished", 'subprocess.run("true")', kill))
        self.assertTrue(self.is_free_after("normal", "pass", "sys.exit(3)", stop_timeout=5))
        self.assertFalse(self.is_free_after("left", child, "sys.exit(0)"))

    def test_the_first_process_of_a_container_releases_its_locks_after_its_last_work(self):
        if subprocess.run("unshare -pf --mount-proc true".split(), stderr=subprocess.DEVNULL).returncode != 0:
            self.skipTest("needs a PID namespace")
        program = """
import atexit, os
atexit.register(lambda: print(os.system("dex-lock run --try x true 2>/dev/null") >> 8))
import dexlock
dexlock.Lock("x", timeout=3600).acquire()
"""
        done = subprocess.run(["unshare", "-pf", "--mount-proc", sys.executable, "-c", program],
                              capture_output=True, text=True, check=True)
        self.assertEqual(("124\n", ""), (done.stdout, done.stderr))
        self.assertTrue(self.is_free("x"))

    def test_a_job_leaves_no_zombie_in_a_container_without_an_init(self):
        if subprocess.run("unshare -pf --mount-proc true".split(), stderr=subprocess.DEVNULL).returncode != 0:
            self.skipTest("needs a PID namespace")
        scheduler = """
import glob, subprocess, sys
subprocess.run([sys.executable, "-c", "import dexlock\\nwith dexlock.Lock('x'): pass"], check=True)
print(glob.glob("/proc/[0-9]*"))
"""
        done = subprocess.run(["unshare", "-pf", "--mount-proc", sys.executable, "-c", scheduler],
                              capture_output=True, text=True, check=True)
        self.assertEqual(("['/proc/1']\n", ""), (done.stdout, done.stderr))

    def test_an_exit_finishes_a_job_only_if_the_job_has_said_so(self):
        lock = dexlock.Lock("x", once="k")
        with self.assertWarnsRegex(RuntimeWarning, "mark_done"), self.assertRaises(SystemExit), lock:
            sys.exit(0)
        with self.assertRaises(SystemExit), lock:
            lock.mark_done()
            sys.exit(0)
        self.assertRaises(dexlock.AlreadyDone, lock.acquire)

    def test_an_outage_is_not_reported_as_busy(self):
        with dexlock.Lock("earlier"):
            pass
        self.signal_servers(signal.SIGKILL)
        for options in [{}, {"once": "k"}, {"also": ["y"]}, {"any_of": ["y"]}]:
            with self.subTest(options), self.assertRaises(dexlock.NoMajority):
                dexlock.Lock("x", **options).acquire(wait=0.5)

    def test_a_wait_ends_although_the_agent_is_stopped_and_its_pipe_is_full(self):
        with dexlock.Lock("earlier"):
            pass
        self.signal_agent(signal.SIGSTOP)
        self.addCleanup(self.signal_agent, signal.SIGCONT)

        async def main():
            locks = [dexlock.AsyncLock("x%d" % number, wait=0.1) for number in range(400)]
            return await asyncio.gather(asyncio.to_thread(dexlock.Lock("x").acquire, wait=0.1),
                                        *(lock.acquire() for lock in locks), return_exceptions=True)

        for error in asyncio.run(main()):
            self.assertIn("does not respond", str(error))
        self.signal_agent(signal.SIGCONT)
        with dexlock.Lock("x", also=["x399"], wait=120):
            pass

    def test_a_wait_ends_if_the_events_cannot_be_read(self):
        (self.place / "dex-lock").write_text("#!/bin/sh\necho welcome\nexec cat >/dev/null 3>&1\n")
        (self.place / "dex-lock").chmod(0o755)
        os.environ["PATH"] = "%s:%s" % (self.place, os.environ["PATH"])
        with self.assertRaisesRegex(dexlock.Error, "could not be read"):
            dexlock.Lock("x").acquire()

    def test_tasks_that_share_an_object_take_turns_and_the_holder_is_cancelled(self):
        lock = dexlock.AsyncLock("x", timeout=5)
        order = []

        async def first():
            async with lock:
                try:
                    self.break_lock("x", lock.token)
                    await asyncio.sleep(3600)
                finally:
                    order.append("first left")

        async def second():
            async with lock:
                order.append("second entered")

        async def main():
            return await asyncio.gather(first(), second(), return_exceptions=True)

        lost, fine = asyncio.run(main())
        self.assertEqual((dexlock.Lost, None, ["first left", "second entered"]), (type(lost), fine, order))

    def test_a_canceled_task_keeps_its_lock_until_its_thread_has_ended(self):
        def job():
            entered.set()
            finish.wait()

        async def catches_its_timeout():
            waiting = asyncio.ensure_future(asyncio.to_thread(job))
            with contextlib.suppress(asyncio.CancelledError):
                await waiting

        async def in_blocking_lock():
            with dexlock.Lock("x", timeout=3600):
                await asyncio.to_thread(job)

        async def work(start):
            if start is in_blocking_lock:
                return await start()
            async with dexlock.AsyncLock("x", timeout=3600):
                await start()

        async def main():
            loop = asyncio.get_running_loop()
            unrelated = loop.run_in_executor(None, never.wait)
            for start in (lambda: asyncio.to_thread(job), lambda: loop.run_in_executor(None, job),
                          lambda: loop.run_in_executor(pool, job), lambda: asyncio.shield(asyncio.to_thread(job)),
                          catches_its_timeout, in_blocking_lock):
                entered.clear()
                finish.clear()
                task = asyncio.ensure_future(work(start))
                await asyncio.to_thread(entered.wait)
                task.cancel()
                await asyncio.wait([task])
                await asyncio.sleep(0.1)
                free.append(self.is_free("x"))
                finish.set()
                await work(lambda: asyncio.sleep(0))
            never.set()
            await unrelated

        entered, finish, never, free = threading.Event(), threading.Event(), threading.Event(), []
        with ThreadPoolExecutor() as pool:
            asyncio.run(main())
        self.assertEqual([False] * 6, free)

    def test_a_canceled_task_keeps_its_lock_until_its_child_has_ended(self):
        program = self.python("""
import asyncio, dexlock, subprocess, time
import multiprocessing.resource_tracker  # Each worker of uvicorn has imported this.
async def main():
    try:
        async with dexlock.AsyncLock("x", timeout=3600):
            child = subprocess.Popen(["sleep", "3600"])
            raise asyncio.CancelledError
    except asyncio.CancelledError:
        print(child.pid, flush=True)
        child.wait()
        time.sleep(3600)
asyncio.run(main())
""")
        self.addCleanup(self.kill_group, program.pid)
        child = int(self.said(program))
        self.assertFalse(self.is_free("x"))
        os.kill(child, signal.SIGKILL)
        eventually(lambda: self.is_free("x"))

    def test_the_outcome_of_a_job_that_waits_for_its_thread_is_stored_at_the_exit(self):
        self.python("""
import asyncio, dexlock, threading
dexlock._work.POLL_PERIOD = 3600
async def main():
    started, finish = threading.Event(), threading.Event()
    async with dexlock.AsyncLock("x", once="k"):
        job = asyncio.get_running_loop().run_in_executor(None, lambda: (started.set(), finish.wait()))
        started.wait()
        job.cancel()
    await asyncio.sleep(0.1)
    finish.set()
asyncio.run(main())
""").wait()
        self.assertRaises(dexlock.AlreadyDone, dexlock.Lock("x", once="k").acquire)

    def test_a_lock_that_waits_long_for_a_thread_is_reported(self):
        async def main():
            with self.assertRaises(asyncio.CancelledError):
                async with dexlock.AsyncLock("x"):
                    asyncio.get_running_loop().run_in_executor(None, eventually, stderr.getvalue)
                    raise asyncio.CancelledError

        with mock.patch("dexlock._work.WARNING_DELAY", 0), contextlib.redirect_stderr(io.StringIO()) as stderr:
            asyncio.run(main())
        self.assertRegex(stderr.getvalue(), "^dex-lock: warning: lock 'x' stays held ")

    def test_tasks_that_start_each_other_do_not_accumulate_their_blocks(self):
        async def step(left):
            async with dexlock.AsyncLock("x") as lock:
                blocks.add(lock._hold.work)
                if left:
                    tasks.append(asyncio.ensure_future(step(left - 1)))
                else:
                    gc.collect()
                    self.assertLess(len(blocks), 10)

        async def main():
            await step(20)
            while tasks:
                await tasks.pop()

        blocks, tasks = weakref.WeakSet(), []
        asyncio.run(main())
