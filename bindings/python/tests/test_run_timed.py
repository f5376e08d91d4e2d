"""lock.run() at the end of a short lease. These tests run on a quiet machine and are never disturbed."""

import ctypes
import os
import re
import signal
import subprocess

import dexlock
from place import PATIENCE
from test_run import RunCase

LOCK = {"timeout": 3, "stop_timeout": 2}


class TimedRunTest(RunCase):

    def test_the_command_survives_while_python_holds_the_gil_for_longer_than_the_lease(self):
        self.when_started(lambda: (ctypes.PyDLL(None).sleep(4), (self.place / "may-end").touch()))
        with dexlock.Lock("x", **LOCK) as lock:
            lock.run(["sh", "-c", "touch command.started; until [ -e may-end ]; do sleep 0.05; done"], check=True)

    def test_a_command_that_ignores_sigterm_is_killed_in_time_while_python_and_its_agent_are_stopped(self):
        program = self.python("import dexlock\n"
                              "with dexlock.Lock('x', on_lost=id, **%r) as lock:\n"
                              "    try: lock.run(['sh', 'work', ''])\n"
                              "    except dexlock.Lost: print('lost', flush=True)" % LOCK)
        self.wait_for_start()
        agent = int(re.search(r" pid (\d+) ", dexlock.inspect("x").holders[0].who)[1])
        os.killpg(program.pid, signal.SIGSTOP)
        os.kill(agent, signal.SIGSTOP)
        try:
            subprocess.run("dex-lock run x -- flock -n alive true".split(), check=True, timeout=PATIENCE)
        finally:
            os.kill(agent, signal.SIGCONT)
        self.assert_stopped()
        os.killpg(program.pid, signal.SIGCONT)
        self.assertEqual("lost", self.said(program))

    # The next renewal finds the break within 3 s. An expiry would not stop the command for at least 7 s.
    def test_a_break_stops_the_command_while_python_is_stopped(self):
        program = self.python("import dexlock\n"
                              "with dexlock.Lock('x', timeout=15) as lock: lock.run(['sh', 'work', 'exit'])")
        self.wait_for_start()
        os.killpg(program.pid, signal.SIGSTOP)
        self.break_lock("x", 1)
        subprocess.run("flock --wait 6 alive true".split(), check=True)
        self.assert_stopped()
