"""Jobs that are done once, lines that do not grow, and holders that hear who wants the lock."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import threading
from typing import Iterator, List

import dexlock
import dexlock._agent as agent_module

from place import PlaceTest, eventually


class JobTest(PlaceTest):

    def ask(self, message: str) -> str:
        """Somebody asks for the lock x, and is shown this."""
        asked = subprocess.run(["dex-lock", "ask", "x", "--message", message, "--wait", "60"],
                               stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        return asked.stdout.decode()

    def test_a_job_is_done_once_its_block_has_ended_well(self) -> None:
        lock = dexlock.Lock("x", once="v42")
        with self.assertRaises(KeyError), lock:
            raise KeyError
        lock.acquire()
        lock.release()
        with lock:
            pass
        for _ in range(2):
            with self.assertRaisesRegex(dexlock.AlreadyDone, "v42"), lock:
                self.fail("done again")
        with self.assertRaises(dexlock.AlreadyDone):
            lock.acquire()
        self.assertTrue(self.is_free("x"))
        other = dexlock.Lock("x", once="v43")
        other.acquire()
        other.mark_done()
        other.release()
        with self.assertRaises(dexlock.AlreadyDone):
            other.acquire()

    def test_of_all_who_call_a_function_one_runs_it(self) -> None:
        results: List[object] = []

        @dexlock.Lock("x", once="v42")
        def migrate() -> str:
            return "migrated"

        threads = [threading.Thread(target=lambda: results.append(migrate())) for _ in range(5)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertCountEqual(["migrated", None, None, None, None], results)

        @dexlock.Lock("y", once="v42")
        def calls_another() -> None:
            dexlock.Lock("x", once="v42").acquire()

        with self.assertRaises(dexlock.AlreadyDone):
            calls_another()

    def test_a_job_whose_lock_was_lost_is_done_by_the_next(self) -> None:
        with self.assertRaises(dexlock.Lost), dexlock.Lock("x", once="v42", timeout=1, on_lost=id) as lock:
            self.signal_servers(signal.SIGSTOP)
            self.assertTrue(lock.lost.wait(60))
            self.signal_servers(signal.SIGCONT)
        with dexlock.Lock("x", once="v42") as lock:
            lock.check()

    def test_it_is_told_if_others_may_not_know_that_the_job_is_done(self) -> None:
        with self.assertRaises(dexlock.NoMajority), dexlock.Lock("x", once="v42", timeout=10):
            self.signal_servers(signal.SIGSTOP)

    def test_a_lower_order_is_superseded(self) -> None:
        with dexlock.Lock("x", replace=True, order=42):
            pass
        with self.assertRaises(dexlock.Superseded):
            dexlock.Lock("x", replace=True, order=41).acquire()

    def test_a_full_queue_is_a_kind_of_busy(self) -> None:
        with dexlock.Lock("x"):
            with self.assertRaises(dexlock.LineFull) as refusal, dexlock.Lock("x", waiting_max=0):
                self.fail("two have it")
            self.assertIsInstance(refusal.exception, dexlock.Busy)
            self.assertFalse(dexlock.Lock("x", waiting_max=0).acquire())

    def test_a_replaceable_holder_sees_its_replacement(self) -> None:
        newest = dexlock.Lock("x", replace=True)
        with dexlock.Lock("x", replaceable=True) as lock:
            self.assertIsNone(lock.wanted)
            newer = threading.Thread(target=newest.acquire)
            newer.start()
            eventually(lambda: lock.wanted)
            self.assertTrue(lock.wanted and lock.wanted.replace)
            lock.check()
        newer.join()
        newest.release()

    def test_a_holder_hears_who_wants_the_lock_and_answers(self) -> None:
        heard: List[dexlock.Wanted] = []

        def on_wanted(wanted: dexlock.Wanted) -> None:
            heard.append(wanted)
            lock.answer("at noon")

        lock = dexlock.Lock("x", on_wanted=on_wanted)
        with lock:
            self.assertIn("at noon", self.ask("demo at 3 pm"))
            self.assertEqual([("demo at 3 pm", False)], [(wanted.message, wanted.replace) for wanted in heard])
            self.assertEqual(heard[0], lock.wanted)
        with self.assertRaises(dexlock.Lost):
            lock.answer("too late")

    def test_who_is_asked_as_soon_as_it_has_the_lock_can_answer(self) -> None:
        asked = self.place / "asked"
        program = self.place / "dex-lock"
        program.write_text("""#!/bin/sh
echo '{"event":"hello","protocol":1,"version":"0.9.0"}'
read -r line
cat <<'END'
{"event":"held","id":1,"token":1,"tokens":{"x":1},"deadline_ms":%d,"previous":null}
{"event":"wanted","id":1,"who":"ann","message":"","replace":false}
{"event":"of a later version","id":1}
END
read -r line
echo "$line" >%s
echo '{"event":"answered","id":2}'
while read -r line; do :; done
""" % (agent_module.now_ms() + 3_600_000, asked))
        program.chmod(0o755)
        os.environ["PATH"] = "%s:%s" % (self.place, os.environ["PATH"])
        lock = dexlock.Lock("x", on_wanted=lambda wanted: lock.answer("soon, " + wanted.who))
        lock.acquire()
        eventually(lambda: asked.exists() and asked.read_text())
        self.assertEqual("soon, ann", json.loads(asked.read_text())["text"])
        self.assertFalse(lock.lost.is_set())

    def test_functions_that_return_before_their_work_begins_are_refused(self) -> None:

        async def later() -> None:
            pass

        def one_by_one() -> Iterator[int]:
            yield 1

        for function in (later, one_by_one):
            with self.assertRaises(TypeError):
                dexlock.Lock("x", once="v42")(function)
        with self.assertRaises(TypeError):
            dexlock.AsyncLock("x")(one_by_one)  # type: ignore[type-var]

    def test_a_wait_of_minus_one_is_for_ever(self) -> None:
        lock = dexlock.Lock("x", wait=-1)
        self.assertTrue(lock.acquire(True, -1))
        lock.release()
        with lock:
            pass
