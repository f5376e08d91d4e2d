"""Repeats the tests of forks and interrupts through a Client, while a second Client holds the same names."""

import os
import unittest
from unittest import mock

import dexlock
from dexlock._connection import Connected

import test_interrupts
import test_processes
from interrupts import cover_all_steps_again
from place import PlaceTest, eventually

PROLOGUE = """
import dexlock, os, tempfile
second = dexlock.Client(local=True, state_dir=tempfile.mkdtemp(dir=os.environ["HOME"]))
second.lock("x").acquire()
dexlock._connection.Connected._connection = dexlock.Client(config_dir=os.environ["HOME"])._connection
"""
QUICK_INTERRUPTS = ("test_nested_blocks_of_an_rlock", "test_the_start_of_the_agent")


class TwoClients(PlaceTest):
    """The first client takes the place of the default one."""

    def setUp(self):
        super().setUp()
        first = dexlock.Client(config_dir=self.place)
        self.addCleanup(first.close)
        patch = mock.patch.object(Connected, "_connection", first._connection)
        patch.start()
        self.addCleanup(patch.stop)
        second = dexlock.Client(local=True, state_dir=self.place / "second")
        self.addCleanup(second.close)
        for name in "job", "x":
            lock = second.rlock(name, timeout=3600)
            lock.acquire()
            self.addCleanup(lock.release)  # This raises an error if the lock was lost or released.

    def python(self, program):
        return super().python(PROLOGUE + program)


class ProcessTest(TwoClients, test_processes.ProcessTest):
    pass


class InterruptTest(TwoClients, test_interrupts.InterruptTest):

    def test_closing_a_client(self):
        def prepare():
            clients.append(dexlock.Client(local=True, state_dir=self.place / "third"))
            agents.append(clients[-1]._connection.agent())

        clients, agents = [], []
        cover_all_steps_again()
        for _ in self.each_step(lambda: clients[-1].close(), prepare):
            clients[-1].close()
            eventually(lambda: agents[-1].ended)


def load_tests(loader, tests, pattern):
    if os.environ.get("DEXLOCK_LONG"):
        return tests
    return unittest.TestSuite([loader.loadTestsFromTestCase(ProcessTest), *map(InterruptTest, QUICK_INTERRUPTS)])
