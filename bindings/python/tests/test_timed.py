"""These tests depend on a real deadline, so they run on a quiet machine and are never disturbed."""

import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import dexlock
from place import PATIENCE, PlaceTest


class TimedTest(PlaceTest):

    # The program waits two seconds for its agent.
    def test_sigterm_under_a_containers_init_releases_the_lock(self):
        if subprocess.run("unshare -pf --mount-proc true".split(), stderr=subprocess.DEVNULL).returncode != 0:
            self.skipTest("needs a PID namespace")
        init = "import os, subprocess, sys; print(subprocess.run(sys.argv[1:]).returncode, flush=True); os._exit(0)"
        program = """
import dexlock, os, signal, threading, time
with dexlock.Lock("x", timeout=3600):
    agent = dexlock._connection.DEFAULT.agent()._process.pid
    os.kill(agent, signal.SIGSTOP)  # The agent would otherwise win the race now and then.
    os.system("(sleep 0.2; kill -CONT %d) &" % agent)
    os.kill(os.getpid(), signal.SIGTERM)
    time.sleep(3600)
"""
        done = subprocess.run(["unshare", "-pf", "--mount-proc", sys.executable, "-c", init, sys.executable, "-c",
                               program], capture_output=True, text=True, check=True)
        self.assertEqual(("-15\n", ""), (done.stdout, done.stderr))
        self.assertTrue(self.is_free("x"))

    # Without a stop timeout, a block is interrupted a twenty-fifth of its timeout before the lease ends.
    def test_a_block_has_stopped_when_the_next_holder_starts(self):
        def work():
            with dexlock.Lock("x", timeout=8):
                self.signal_agent(signal.SIGSTOP)
                try:
                    rivals.append(self.start(["dex-lock", "run", "x", "touch", str(self.place / "next")], of=[]))
                    for _ in range(int(PATIENCE * 100)):
                        time.sleep(0.01)
                finally:
                    overlaps.append((self.place / "next").exists())
                    self.signal_agent(signal.SIGCONT)

        rivals, overlaps = [], []
        with ThreadPoolExecutor() as pool:
            self.assertRaises(dexlock.Lost, pool.submit(work).result)
        self.assertEqual(([False], 0), (overlaps, rivals[0].wait()))

    # The proof of the break needs the reply of every server. In a group of two, the release waits for both.
    def test_leaving_a_block_after_a_break_raises_lost(self):
        servers = self.place / "lock_servers"
        servers.write_text(" ".join(servers.read_text().split()[:2]))
        for options, name, next_holder in [({}, "x", True), ({}, "x", False), ({"shared": True}, "x", True),
                                           ({"also": ["y"]}, "y", True)]:
            with self.subTest(options), self.assertRaisesRegex(dexlock.Lost, "taken away"):
                with dexlock.Lock("x", timeout=3600, **options) as lock:
                    self.break_lock(name, lock.tokens[name])
                    self.assertTrue(not next_holder or self.is_free(name))
            self.assertTrue(lock.lost.is_set())
