"""Crashes, outages, broken locks and agents that stop responding."""

import asyncio
import os
import signal
import subprocess
import sys
import threading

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
        ctrl_c = 'with dexlock.Lock("block", timeout=3600): raise KeyboardInterrupt'
        self.is_free_after("interrupt", child, ctrl_c)
        self.assertFalse(self.is_free("block"))
        self.assertFalse(self.is_free_after("stop", "pass", kill, stop_timeout=5))
        self.assertTrue(self.is_free_after("finished", 'subprocess.run("true")', kill))
        self.assertTrue(self.is_free_after("normal", child, "sys.exit(3)", stop_timeout=5))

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

    def test_a_successful_exit_finishes_a_job_unless_a_signal_handler_calls_it(self):
        in_loop = ("loop = asyncio.new_event_loop(); loop.add_signal_handler(15, sys.exit, 0); "
                   "loop.call_soon(signal.raise_signal, 15); loop.run_forever()")
        ctrl_c = "try: raise KeyboardInterrupt\n    except KeyboardInterrupt: sys.exit(0)"
        for end, is_done in [("sys.exit(1)", False), ("signal.raise_signal(signal.SIGTERM)", False),
                             ("signal.raise_signal(signal.SIGHUP)", False), (in_loop, False), (ctrl_c, False),
                             ("sys.exit(0)", True)]:
            self.python("""
import asyncio, dexlock, signal, sys, warnings
warnings.simplefilter("ignore")
def without_arguments(number, frame):
    del number, frame
    sys.exit(0)
def uninstalling(*arguments):
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    sys.exit(0)
signal.signal(signal.SIGHUP, without_arguments)
signal.signal(signal.SIGTERM, uninstalling)
with dexlock.Lock("x", once="k"):
    """ + end).wait()
            lock = dexlock.Lock("x", once="k")
            if is_done:
                self.assertRaises(dexlock.AlreadyDone, lock.acquire)
            else:
                self.assertTrue(lock.acquire(), end)
                lock.release()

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

    def test_a_cancelled_task_does_not_free_the_lock_of_its_thread(self):
        async def work(name, entered, finish, wrap):
            async with dexlock.AsyncLock(name, timeout=3600):
                await wrap(asyncio.to_thread(lambda: (entered.set(), finish.wait())))

        async def main(name, wrap):
            entered, finish = threading.Event(), threading.Event()
            task = asyncio.ensure_future(work(name, entered, finish, wrap))
            await asyncio.to_thread(entered.wait)
            task.cancel()
            await asyncio.wait([task])
            await dexlock.read_value_async(name)  # The agent has now handled all earlier requests.
            free = self.is_free(name)
            finish.set()
            return free

        self.assertFalse(asyncio.run(main("plain", lambda thread: thread)))
        if sys.version_info >= (3, 11):  # Earlier versions drop the traceback of the inner task.
            self.assertFalse(asyncio.run(main("gather", asyncio.gather)))
