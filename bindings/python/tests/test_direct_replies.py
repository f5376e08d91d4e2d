"""A program that makes one call after another reads its replies itself, and reuses its requests."""

import itertools
import os
import pickle
import signal
import subprocess
import sys
import threading
import unittest
from unittest import mock

import dexlock
from dexlock._agent import Agent
from dexlock._event_pipe import SharedEventPipe

from place import PATIENCE, PlaceTest, agent, eventually


def warm_up():
    for _ in range(3):
        with dexlock.Lock("warm-up", timeout=3600):
            pass


@unittest.skipUnless(hasattr(os, "eventfd"), "only the background thread reads replies here")
class DirectReplyTest(PlaceTest):

    def acquire_directly(self, lock):
        """Returns once this thread has read the grant itself."""
        def attempt():
            warm_up()
            with mock.patch.object(Agent, "_on_reply", autospec=True, side_effect=Agent._on_reply) as on_reply:
                lock.acquire()
            if not on_reply.called:
                lock.release()
            return on_reply.called

        eventually(attempt)

    def at_each_step(self, handler):
        """Calls `handler` like a signal handler, at a later function call or return in each cycle."""
        def profile(frame, event, argument):
            caller = frame
            while caller is not None and caller.f_code is not SharedEventPipe._read_directly.__code__:
                caller = caller.f_back
            if caller is not None and event != "c_call" and next(steps) == chosen:
                reached.append(chosen)
                handler()

        reached = []
        for chosen in range(60):
            warm_up()
            steps = itertools.count()
            sys.setprofile(profile)
            try:
                with dexlock.Lock("job", timeout=3600, wait=PATIENCE):
                    pass
            except KeyboardInterrupt:
                pass
            finally:
                sys.setprofile(None)
        self.assertTrue(reached)
        eventually(lambda: self.is_free("job"))

    def test_a_cycle_does_not_need_the_background_thread(self):
        def is_bypassed():
            before = agent().events_received
            with dexlock.Lock("job"):
                pass
            return agent().events_received == before

        eventually(is_bypassed)

    def test_ctrl_c_at_any_step_leaves_no_lock_behind(self):
        self.at_each_step(lambda: signal.default_int_handler(signal.SIGINT, None))

    def test_a_signal_handler_can_take_a_lock_at_any_step(self):
        self.at_each_step(warm_up)

    def test_an_event_is_delivered_while_the_caller_that_read_it_is_blocked(self):
        def stall(agent, number, data):
            if b'"waiting"' in data:
                stalls.append(waiting.wait(PATIENCE))
            return False

        def hold_until_wanted(held):
            with dexlock.Lock("job", timeout=3600):
                held.set()
                waiting.wait(PATIENCE)

        def attempt():
            waiting.clear()
            held = threading.Event()
            holder = threading.Thread(target=hold_until_wanted, args=[held])
            holder.start()
            self.assertTrue(held.wait(PATIENCE))
            warm_up()
            with mock.patch.object(Agent, "_on_reply", stall), dexlock.Lock("job", on_wait=lambda why: waiting.set()):
                holder.join()
            return stalls

        stalls, waiting = [], threading.Event()
        eventually(attempt)
        self.assertEqual(set(stalls), {True})

    def test_a_repeated_grant_does_not_turn_a_slow_release_into_a_loss(self):
        events, own = [], agent()
        number = own.new_id()
        own._told[number] = lambda event: events.append(event["event"])
        self.addCleanup(own.forget, number)
        own.ignore_deadline(number)
        own._on_event({"event": "held", "id": number, "deadline_ms": 1})
        own._end_overdue(2)
        self.assertEqual(events, ["held"])

    def test_a_short_lease_expires_while_the_agent_is_stopped(self):
        lock = dexlock.Lock("job", timeout=2)
        self.acquire_directly(lock)
        self.signal_agent(signal.SIGSTOP)
        self.addCleanup(self.signal_agent, signal.SIGCONT)
        self.assertTrue(lock.lost.wait(PATIENCE))

    def test_the_end_of_the_agent_is_a_loss_and_closes_all_descriptors(self):
        before = set(os.listdir("/proc/self/fd"))
        lock = dexlock.Lock("job", timeout=3600)
        self.acquire_directly(lock)
        self.signal_agent(signal.SIGKILL)
        self.assertTrue(lock.lost.wait(PATIENCE))
        self.end_agent()
        self.assertLessEqual(len(os.listdir("/proc/self/fd")), len(before))

    def test_closing_all_descriptors_is_a_loss(self):
        program = self.python("""
import dexlock, os
lock = dexlock.Lock("job", timeout=3600)
lock.acquire()
reader = dexlock._connection.DEFAULT.agent()._thread
os.closerange(3, 100)
lock.lost.wait()
reader.join()
del lock
with dexlock.Lock("other"):
    print("works again", flush=True)
""")
        self.assertEqual(self.said(program), "works again")


class ReusedRequestTest(PlaceTest):

    def test_a_lock_follows_changes_of_the_environment_and_the_script(self):
        dexlock.reserve("job", key="mine")
        lock = dexlock.Lock("job", wait=0)
        self.assertFalse(lock.acquire())
        os.environ["DEXLOCK_AS"] = "mine"
        with lock:
            pass
        with mock.patch.object(sys, "argv", ["renamed"]), lock:
            self.assertIn(b"renamed", subprocess.run(["dex-lock", "show-lock", "job"], capture_output=True).stdout)

    def test_a_replaced_environment_is_read_too(self):
        dexlock.reserve("job", key="mine")
        lock = dexlock.Lock("job", wait=0)
        with mock.patch.object(os, "environ", dict(os.environ, DEXLOCK_AS="mine")):
            with lock:
                pass
            os.environ["DEXLOCK_LOCAL"] = "1"
            self.assertRaisesRegex(dexlock.Error, "DEXLOCK_LOCAL has changed", lock.acquire)

    def test_a_pickled_lock_has_no_request(self):
        with dexlock.Lock("job") as lock:
            pass
        self.assertNotIn(b"AcquireRequest", pickle.dumps(lock))
