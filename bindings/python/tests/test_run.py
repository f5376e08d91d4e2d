"""lock.run(). The cases that depend on a real deadline are in test_run_timed.py."""

import asyncio
import fcntl
import os
import signal
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import dexlock
from place import PlaceTest, eventually

# The command and its daemon keep the file `alive` locked. Each records SIGTERM, and then does what $1 says.
WORK = """
exec 9>alive && flock 9
work='trap "touch $0.stopped; $1" TERM; touch $0.started; while :; do sleep 600 & wait; done'
setsid sh -c "$work" daemon "$1" &
until [ -e daemon.started ]; do sleep 0.02; done
[ "$2" != leave ] || exit 3
exec sh -c "$work" command "$1"
"""


class RunCase(PlaceTest):

    def setUp(self):
        super().setUp()
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(self.place)
        (self.place / "work").write_text(WORK)

    def wait_for_start(self):
        eventually((self.place / "command.started").exists)

    def when_started(self, action):
        thread = threading.Thread(target=lambda: (self.wait_for_start(), action()))
        thread.start()
        self.addCleanup(thread.join)

    def is_gone(self):
        with open("alive") as alive:
            try:
                fcntl.flock(alive, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                return False
        return True

    def assert_stopped(self, names=("command", "daemon")):
        self.assertTrue(self.is_gone())
        self.assertCountEqual(names, [path.stem for path in self.place.glob("*.stopped")])


class RunTest(RunCase):

    def test_it_works_like_subprocess_run(self):
        with dexlock.RLock("x", timeout=600) as lock, lock:
            words = ["sh", "-c", 'cat; echo "$DEXLOCK_NAME $DEXLOCK_TOKEN $A $PWD" >&2; exit 3']
            done = lock.run(words, input="é", capture_output=True, encoding="utf-8", cwd="/",
                            env={"A": "a", "PATH": os.defpath})
            self.assertEqual((words, 3, "é", "x %d a /\n" % lock.token),
                             (done.args, done.returncode, done.stdout, done.stderr))
            lock.run(["dex-lock", "remaining", "--need", "60"], check=True, stdout=subprocess.DEVNULL)
            with self.assertRaisesRegex(subprocess.CalledProcessError, "SIGUSR1"):
                lock.run(["sh", "-c", "kill -USR1 $$"], check=True)
            self.assertRaisesRegex(FileNotFoundError, "no-such-program", lock.run, "no-such-program")
            self.assertRaisesRegex(FileNotFoundError, "no-such-directory", lock.run, "true", cwd="no-such-directory")
            self.assertRaises(PermissionError, lock.run, self.place / "work")
            self.assertRaises(subprocess.TimeoutExpired, lock.run, ["sleep", "600"], timeout=0.01)
            self.assertRaises(TypeError, lock.run, "cat", input="text instead of bytes")
            self.assertRaises(ValueError, lock.run, [])
        self.assertRaises(dexlock.Lost, lock.run, "true")
        self.assertTrue(self.is_free("x"))

    def test_the_command_gets_the_name_of_the_lock_that_was_free(self):
        with dexlock.Lock("x", timeout=600), dexlock.Client(config_dir=self.place) as other:
            with other.lock("x", any_of="y", timeout=600) as lock:
                self.assertEqual("y\n", lock.run(["printenv", "DEXLOCK_NAME"], capture_output=True, text=True).stdout)

    def test_a_command_leaves_nothing_behind(self):
        with dexlock.Lock("x", timeout=600) as lock:
            self.assertEqual(3, lock.run(["sh", "work", "exit", "leave"], capture_output=True).returncode)
            self.assert_stopped(["daemon"])

    def test_the_death_of_the_agent_stops_the_command(self):
        self.when_started(lambda: self.signal_agent(signal.SIGKILL))
        with self.assertRaises(dexlock.Lost), dexlock.Lock("x", timeout=600) as lock:
            lock.run(["sh", "work", "exit"])
        self.assert_stopped()

    def test_an_exception_stops_the_command_and_a_second_one_kills_it(self):
        def interrupt_twice():
            signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)
            eventually(lambda: len(list(self.place.glob("*.stopped"))) == 2)
            signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)

        self.addCleanup(signal.signal, signal.SIGUSR1, signal.signal(signal.SIGUSR1, signal.default_int_handler))
        self.when_started(interrupt_twice)
        with dexlock.Lock("x", timeout=600, stop_timeout=600) as lock:
            self.assertRaises(KeyboardInterrupt, lock.run, ["sh", "work", ""])
            self.assert_stopped()

    def test_a_cancellation_waits_for_the_command_to_stop(self):
        async def main():
            async with dexlock.AsyncLock("x", timeout=600, stop_timeout=600) as lock:
                self.assertEqual(b"a\n", (await lock.run(["echo", "a"], capture_output=True)).stdout)
                task = asyncio.ensure_future(lock.run(["sh", "work", "sleep 0.2; exit"]))
                await asyncio.to_thread(self.wait_for_start)
                while task.cancel():  # AnyIO repeats a cancellation too.
                    await asyncio.sleep(0.02)
                self.assertTrue(task.cancelled())
                self.assert_stopped()

        asyncio.run(main())
        self.assertTrue(self.is_free("x"))

    def test_a_release_during_the_call_stops_the_command_and_does_not_free_the_lock(self):
        with ThreadPoolExecutor() as pool:
            with dexlock.Lock("x", timeout=600) as lock:
                call = pool.submit(lock.run, ["sh", "work", "until [ -e may-end ]; do sleep 0.02; done; exit"])
                self.wait_for_start()
            holders = dexlock.inspect("x").holders
            (self.place / "may-end").touch()
            self.assertRaises(dexlock.Lost, call.result)
        self.assertEqual(1, len(holders))
        self.assert_stopped()

    def test_the_death_of_the_program_stops_the_command(self):
        program = self.python("import dexlock\n"
                              "with dexlock.Lock('x', timeout=600) as lock: lock.run(['sh', 'work', 'exit'])")
        self.wait_for_start()
        os.killpg(program.pid, signal.SIGKILL)
        eventually(self.is_gone)
        self.assert_stopped()
