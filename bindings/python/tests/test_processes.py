"""What happens to locks when processes fork, end, or are killed."""

from __future__ import annotations

import os
import signal
import subprocess
import time
import unittest.mock

import dexlock

from place import PlaceTest, eventually


class ProcessTest(PlaceTest):

    def test_a_killed_agent_is_a_loss_at_once_and_the_next_lock_has_another(self) -> None:
        with self.assertRaises(dexlock.Lost), dexlock.Lock("x", timeout=3600) as lock:
            self.signal_agent(signal.SIGKILL)
            self.assertTrue(lock.lost.wait(60))
        with dexlock.Lock("y") as lock:
            lock.check()

    def test_a_stopped_agent_is_a_loss_when_the_lease_is_over(self) -> None:
        with self.assertRaises(dexlock.Lost), dexlock.Lock("x", timeout=2, on_lost=id) as lock:
            self.signal_agent(signal.SIGSTOP)
            self.assertTrue(lock.lost.wait(60))
            self.assertEqual(0, lock.remaining())
            self.signal_agent(signal.SIGCONT)

    def test_without_the_program_it_says_what_to_do(self) -> None:
        with unittest.mock.patch.dict(os.environ, PATH=str(self.place)), unittest.mock.patch("sys.executable", ""):
            with self.assertRaisesRegex(dexlock.Error, "install it.*pip install.*quickstart.*DEXLOCK_PROGRAM"):
                dexlock.Lock("x").acquire()

    def test_after_a_fork_the_lock_is_the_parents_and_the_child_can_have_its_own(self) -> None:
        lock = dexlock.Lock("x")
        with lock:
            child = os.fork()
            if child == 0:
                status = 1
                try:
                    with self.assertRaises(dexlock.Lost):
                        lock.check()
                    self.assertFalse(lock.locked())
                    lock.release()  # as a `with` does that it leaves
                    self.assertFalse(lock.acquire(blocking=False))
                    with dexlock.Lock("y"):
                        status = 0
                finally:
                    os._exit(status)
            self.assertEqual(0, os.waitpid(child, 0)[1])
            lock.check()
            self.assertFalse(self.is_free("x"))
            eventually(lambda: self.is_free("y"))

    def test_the_locks_of_a_killed_parent_run_out_while_its_children_may_be_at_work(self) -> None:
        program = self.python("""
import dexlock, os, time
lock = dexlock.Lock("x", timeout=5, stop_timeout=5)
lock.acquire()
if os.fork():
    print("forked", flush=True)
time.sleep(3600)
""")
        self.assertEqual("forked", self.said(program))
        self.addCleanup(os.killpg, program.pid, signal.SIGKILL)
        program.kill()
        killed = time.monotonic()
        eventually(lambda: self.is_free("x"))
        self.assertGreater(time.monotonic() - killed, 4)  # of ten seconds, less what had passed since a renewal

    def test_a_block_that_times_out_waiting_for_a_child_keeps_its_lock_until_the_child_has_ended(self):
        with self.assertRaises(subprocess.TimeoutExpired), dexlock.Lock("x", timeout=3600):
            child = subprocess.Popen(["sleep", "3600"])
            self.addCleanup(child.wait)
            self.addCleanup(child.kill)
            child.wait(0.01)
        self.assertEqual(1, len(dexlock.inspect("x").holders))
        child.kill()
        eventually(lambda: not dexlock.inspect("x").holders)

    def test_forked_workers_take_turns(self) -> None:
        worker = self.python("""
import dexlock, multiprocessing, os
def work(number):
    with lock:
        os.mkdir("inside"); os.rmdir("inside")
    return number
os.chdir(os.environ["HOME"])
lock = dexlock.Lock("x")
with lock:
    pass
with multiprocessing.get_context("fork").Pool(3) as pool:
    print(sum(pool.map(work, range(9))))
""")
        self.assertEqual("36", self.said(worker))
        self.assertEqual(0, worker.wait())

    def test_ctrl_c_leaves_the_lock_until_the_block_has_ended(self) -> None:
        program = self.python("""
import dexlock, subprocess, time
with dexlock.Lock("x") as lock:
    try:
        print("held", flush=True)
        while True:
            time.sleep(0.1)  # Python handles a signal that arrives just before a sleep only when the sleep ends.
    finally:
        tried = subprocess.run(["dex-lock", "run", "--try", "x", "true"], stderr=subprocess.DEVNULL)
        lock.check()
        print(tried.returncode, flush=True)
""")
        self.assertEqual("held", self.said(program))
        os.killpg(program.pid, signal.SIGINT)
        self.assertEqual("124", self.said(program))
        self.assertEqual(-signal.SIGINT, program.wait())
        self.assertTrue(self.is_free("x"))

    def test_ctrl_c_ends_the_wait_for_a_lock(self) -> None:
        with dexlock.Lock("x"):
            program = self.python("""
import dexlock
lock = dexlock.Lock("x", on_wait=lambda why: print("waiting", flush=True))
try:
    lock.acquire()
except KeyboardInterrupt:
    print("interrupted", lock.acquire(blocking=False), flush=True)
""")
            self.assertEqual("waiting", self.said(program))
            os.killpg(program.pid, signal.SIGINT)
            said = self.said(program)
            while said == "waiting":
                said = self.said(program)
            self.assertEqual("interrupted False", said)
            self.assertEqual(0, program.wait())

    def test_the_end_of_the_program_frees_its_locks(self) -> None:
        for end in ["pass", "sys.exit(0)", "os.kill(os.getpid(), 9)"]:
            program = self.python("""
import dexlock, os, sys
dexlock.Lock("x", timeout=3600).acquire()
""" + end)
            program.wait()
            eventually(lambda: self.is_free("x"))
