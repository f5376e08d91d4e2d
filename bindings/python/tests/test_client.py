"""A Client names its servers, keeps its locks apart from other clients' locks, and leaves no agent behind."""

import asyncio
import copy
import gc
import os
import pathlib
import pickle
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from unittest import mock, skipUnless

import dexlock

from place import PATIENCE, SERVER, PlaceTest, eventually, recipe

TWO_CLIENTS = """
import dexlock, os
clients = [dexlock.Client("dir:%s/%s" % (os.environ["HOME"], name)) for name in ("one", "two")]
held = [client.lock("x", timeout=3600) for client in clients]
for lock in held:
    lock.acquire()
"""


def agent_of(client):
    return pathlib.Path("/proc/%d" % client._connection.agent()._process.pid)


class ClientTest(PlaceTest):

    def client(self, *servers, **options):
        client = dexlock.Client(*servers, **options)
        self.addCleanup(client.close)
        return client

    def native(self):
        return self.client((self.place / "lock_servers").read_text().split())

    def local(self, name="local", **options):
        return self.client(local=True, state_dir=self.place / name, **options)

    def output_of(self, program):
        done = subprocess.run([sys.executable, "-W", "error::ResourceWarning", "-c", program], capture_output=True,
                              text=True, timeout=PATIENCE)
        self.assertEqual((0, ""), (done.returncode, done.stderr))
        return done.stdout

    def test_a_missing_or_wrong_setting_is_an_error_that_shows_no_password(self):
        url = "postgresql://app:secret@127.0.0.1/app"
        cases = [{}, {"local": "0"}, {"state_dir": self.place}, {"servers": url, "local": True}, {"config_dir": url},
                 {"config_dir": self.place / "missing"}, {"servers": url.encode()}, {"servers": url + "\0"}]
        for empty in None, "None", "", " \n", [], [url, ""], [None]:
            cases += [{"servers": empty}, {"servers": empty, "local": True}, {"config_dir": empty},
                      {"servers": empty, "config_dir": self.place}, {"local": True, "state_dir": empty}]
        for env in {"DEXLOCK_SERVERS": url}, {"PGPASSWORD": None}, {"PGPASSWORD=secret": ""}, [url]:
            cases.append({"local": True, "env": env})
        for options in cases:
            with self.subTest(options):
                with self.assertRaises(dexlock.Error) as caught:
                    dexlock.Client(**options)
                self.assertEqual("bad_config", caught.exception.code)
                self.assertNotIn("secret", str(caught.exception))
        for client in url, None:
            self.assertRaises(TypeError, dexlock.Lock, "x", client=client)
        (self.place / "empty").mkdir()
        with self.assertRaisesRegex(dexlock.Error, "lock_servers"):
            self.client(config_dir=self.place / "empty").lock("x").acquire()

    def test_only_the_options_select_the_locks(self):
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(self.place)
        with dexlock.Lock("x"), mock.patch.dict(os.environ, DEXLOCK_LOCAL="1", DEXLOCK_SERVERS="", DEXLOCK_CONF=""):
            clients = self.native(), self.client(config_dir=".")
            os.chdir("/")
            for client in clients:
                self.assertFalse(client.lock("x").acquire(blocking=False))
                self.assertTrue(self.place.samefile(agent_of(client) / "cwd"))
            with self.local().lock("x", wait=0):
                pass

    def test_a_password_reaches_only_the_environment_of_the_agent(self):
        os.environ.update(PGUSER="first", AWS_SESSION_TOKEN="inherited", AWS_REGION="here")
        client = self.local(env={"PGPASSWORD": "secret", "AWS_ACCESS_KEY_ID": "own"})
        os.environ.update(PGUSER="later", PGDATABASE="later")
        self.assertEqual(agent_of(client), agent_of(copy.deepcopy(client)))
        before = dict(os.environ)
        with client.lock("x") as lock:
            variables = (agent_of(client) / "environ").read_text().split("\0")
            shown = repr([client, lock, vars(lock), vars(client._connection)])
            self.assertNotIn("secret", shown + (agent_of(client) / "cmdline").read_text())
        self.assertEqual(before, dict(os.environ))
        for variable in "PGPASSWORD=secret", "PGUSER=first", "DEXLOCK_AWS_ACCESS_KEY_ID=own", "AWS_REGION=here":
            self.assertTrue(variable in variables, variable)
        self.assertFalse({"PGDATABASE=later", "AWS_SESSION_TOKEN=inherited"}.intersection(variables))

    def test_every_call_uses_the_servers_of_its_client(self):
        async def use(locks):
            async with locks, locks.async_lock("x", reservation_key="key") as lock:
                await lock.store_value("second")
                self.assertEqual("second", (await locks.read_value_async("x")).text)
                self.assertEqual("second", (await locks.observe_async("x").__anext__()).value)
                self.assertTrue((await locks.last_job_async("x")).succeeded)
                self.assertEqual([await locks.reserve_async("y", "key")], await locks.list_reservations_async("y"))
                self.assertTrue(await locks.unreserve_async("y", "key"))
                self.assertEqual(1, len(await locks.unreserve_all_async("x")))

        os.environ["DEXLOCK_CONF"] = ""  # The default client would fail.
        locks = self.local()
        with locks.lock("x", record_outcome=True) as lock:
            lock.store_value("first")
            self.assertEqual(("first", "first"), (locks.read_value("x").text, next(locks.observe("x")).value))
        self.assertTrue(locks.last_job("x").succeeded)
        self.assertEqual((False, []), (locks.unreserve("x", "key"), locks.unreserve_all("x")))
        self.assertEqual([locks.reserve("x", "key")], locks.list_reservations("x"))
        asyncio.run(use(locks))
        self.assertRaisesRegex(dexlock.Error, "closed", locks.read_value, "x")

    def test_nesting_and_deadlocks_depend_on_the_settings(self):
        with self.local().rlock("x"), self.native().rlock("x") as outer:
            self.assertFalse(self.is_free("x"))
            with self.native().rlock("x") as inner:
                self.assertEqual(outer.token, inner.token)
            self.assertRaises(dexlock.Deadlock, self.native().lock("x").acquire)
            self.assertRaises(dexlock.Deadlock, self.native().reserve, "x", "key")

    def test_a_pickle_keeps_the_options_but_no_inherited_variables(self):
        os.environ["PGPASSWORD"] = "inherited"
        locks = self.local()
        data = pickle.dumps((locks, locks.lock("x"), dexlock.read_value))
        self.assertNotIn(b"inherited", data)
        client, lock, read_default = pickle.loads(data)
        with client, lock:
            lock.store_value("text")
            self.assertEqual(["text", "text"], [one.read_value("x").text for one in (locks, client)])
            self.assertIsNone(read_default("x"))

    def test_closing_keeps_held_locks_and_waiters(self):
        locks, waiting = self.native(), threading.Event()
        agent = agent_of(locks)
        with ThreadPoolExecutor(1) as pool, mock.patch("dexlock._connection.LINGER", 0.01):
            with locks.rlock("x") as lock:
                waiter = pool.submit(locks.lock("x", on_wait=lambda why: waiting.set())(lambda: "ran"))
                self.assertTrue(waiting.wait(PATIENCE))
                locks.close()
                self.assertRaisesRegex(dexlock.Error, "closed", locks.lock("y").acquire)
                with lock:
                    lock.store_value("still working")
                self.assertFalse(self.is_free("x"))
            self.assertEqual("ran", waiter.result())
            eventually(lambda: not agent.exists())
        self.assertTrue(self.is_free("x"))

    def test_closing_does_not_free_the_lock_of_a_running_child(self):
        with self.assertRaises(KeyboardInterrupt), self.native() as locks, locks.lock("x", timeout=3600):
            agent = agent_of(locks)
            child = subprocess.Popen(["sleep", "600"])
            self.addCleanup(child.wait)
            self.addCleanup(child.kill)
            raise KeyboardInterrupt
        self.assertFalse(self.is_free("x"))
        child.kill()
        eventually(lambda: not agent.exists())
        self.assertTrue(self.is_free("x"))

    def test_a_request_that_races_with_close_is_refused(self):
        locks = self.native()
        agent = locks._connection.agent()
        with mock.patch.object(locks._connection, "agent", lambda: locks.close() or agent):
            self.assertRaisesRegex(dexlock.Error, "closed", locks.lock("x").acquire)
            self.assertRaisesRegex(dexlock.Error, "closed", locks.reserve, "x", "key")

    def test_equal_clients_share_an_agent_that_exits_when_they_are_gone(self):
        descriptors = len(os.listdir("/proc/self/fd"))
        lock = dexlock.Client(config_dir=self.place).lock("x")
        agent = agent_of(lock)
        for _ in range(20):
            with dexlock.Client(config_dir=self.place) as locks, locks.lock("x"):
                self.assertEqual(agent, agent_of(locks))
        del lock
        gc.collect()
        eventually(lambda: not agent.exists() and len(os.listdir("/proc/self/fd")) <= descriptors)

    def test_a_forked_child_does_not_keep_the_agent_of_a_closed_client(self):
        locks = self.native()
        agent = agent_of(locks)
        child = os.fork()
        if child == 0:
            time.sleep(3600)
            os._exit(0)
        self.addCleanup(os.waitpid, child, 0)
        self.addCleanup(os.kill, child, signal.SIGKILL)
        with mock.patch("dexlock._agent.RETIRED_LIMIT", 0):
            locks.close()
            eventually(lambda: not agent.exists())

    def test_a_forked_child_cannot_use_or_end_the_locks_of_either_client(self):
        self.assertEqual("False False\n" * 2, self.output_of(TWO_CLIENTS + """
import sys, warnings
warnings.simplefilter("ignore", DeprecationWarning)
if os.fork() == 0:
    for client, lock in zip(clients, held):
        with client, client.lock("y"):
            print(lock.locked(), lock.acquire(blocking=False))
    sys.exit()
os.wait()
for lock in held:
    lock.store_value("still held")
"""))

    def test_the_locks_of_all_clients_last_through_atexit_and_are_then_released(self):
        self.assertEqual("[None, None]\n", self.output_of("""
import atexit
atexit.register(lambda: print([lock.store_value("still held") for lock in held]))
""" + TWO_CLIENTS))
        self.output_of(TWO_CLIENTS)

    def imitate_version(self, version):
        """The real agent then reports this version, and its requests are copied to the file that is returned."""
        program = self.place / "agent"
        program.write_text("""#!/bin/sh
echo '{"event":"hello","protocol":1,"version":"%s"}'
tee -a "$0.requests" | dex-lock agent | { read -r hello; cat; }
""" % version)
        program.chmod(0o755)
        os.environ["DEXLOCK_PROGRAM"] = str(program)
        return self.place / "agent.requests"

    def test_an_agent_before_0_9_0_is_refused_and_receives_no_request(self):
        requests = self.imitate_version("0.8.0")
        for lock in (dexlock.Lock("x"), self.local().lock("x")):
            with self.assertRaisesRegex(dexlock.Error, "version 0.8.0, .* 0.9.0 or later; upgrade") as refusal:
                lock.acquire()
            self.assertEqual("bad_config", refusal.exception.code)
        self.assertRaisesRegex(dexlock.Error, "0.9.0 or later", dexlock.unreserve, "x", "p1")
        self.assertFalse(requests.exists() and requests.read_text())

    def test_an_agent_that_never_starts_is_reported(self):
        program = self.place / "agent"
        program.write_text("#!/bin/sh\nexec sleep 600\n")
        program.chmod(0o755)
        os.environ["DEXLOCK_PROGRAM"] = str(program)
        with mock.patch("dexlock._hello.PROBE_LIMIT", 0):
            self.assertRaisesRegex(dexlock.Error, "did not start within", dexlock.Lock("x").acquire)

    def test_later_agents_are_accepted(self):
        for version in ("0.9.0", "0.10.0", "1.0.0"):
            requests = self.imitate_version(version)
            with self.native() as client, client.lock(version):
                eventually(lambda: version in requests.read_text())

    def test_a_signal_to_the_whole_service_does_not_end_an_agent_that_is_starting(self):
        program = self.place / "agent"
        program.write_text("""#!%s -S
import os, signal
for name in "HUP", "INT", "QUIT", "TERM", "USR1", "USR2":
    os.kill(os.getpid(), getattr(signal, "SIG" + name))
os.execvp("dex-lock", ["dex-lock", "agent"])
""" % sys.executable)
        program.chmod(0o755)
        os.environ["DEXLOCK_PROGRAM"] = str(program)
        with dexlock.Lock("x"):
            pass

    def test_the_event_loop_runs_while_the_agent_starts(self):
        async def main():
            asyncio.get_running_loop().call_soon((self.place / "agent.go").touch)
            async with dexlock.AsyncLock("x"):
                pass

        program = self.place / "agent"
        program.write_text('#!/bin/sh\nuntil [ -e "$0.go" ]; do sleep 0.05; done\nexec dex-lock agent\n')
        program.chmod(0o755)
        os.environ["DEXLOCK_PROGRAM"] = str(program)
        asyncio.run(main())

    def test_every_call_reports_a_wrong_group(self):
        servers = "dir:%s/named" % self.place
        with self.client(servers).lock("x"):
            pass
        wrong = self.client(servers, group="other")

        async def observe_async(name):
            await wrong.observe_async(name).__anext__()

        for call in (wrong.read_value, wrong.inspect, wrong.last_job, wrong.list_reservations, wrong.unreserve_all,
                     lambda name: wrong.reserve(name, "key"), lambda name: next(wrong.observe(name)),
                     lambda name: asyncio.run(observe_async(name))):
            self.assertRaisesRegex(dexlock.Error, "names group other", call, "x")

    def test_a_client_checks_its_own_group_and_no_other(self):
        servers = "dir:%s/named" % self.place
        with mock.patch.dict(os.environ, DEXLOCK_GROUP="other", DEXLOCK_AGENT_GROUP="other"):
            with self.client(servers).lock("x"):
                pass
        with self.assertRaisesRegex(dexlock.Error, "option group names group other") as refusal:
            self.client(servers, group="other").lock("x").acquire()
        with self.client(servers, group=str(refusal.exception).split("belongs to group ")[1][:24]).lock("x"):
            pass
        self.assertRaisesRegex(dexlock.Error, "group is empty", dexlock.Client, servers, group=None)

    def test_a_schema_needs_postgresql_and_is_not_inherited(self):
        servers = "dir:%s/store" % self.place
        with mock.patch.dict(os.environ, DEXLOCK_AGENT_LOCK_SCHEMA="other"), self.client(servers).lock("x"):
            pass
        refused = self.client(servers, lock_schema="locks").lock("x")
        self.assertRaisesRegex(dexlock.Error, "only applies to PostgreSQL", refused.acquire)
        self.assertRaisesRegex(dexlock.Error, "lock_schema is empty", dexlock.Client, servers, lock_schema=None)

    def test_the_fixture_of_the_readme_gives_each_test_its_own_locks(self):
        names = {}
        with mock.patch.dict(sys.modules, pytest=mock.Mock(fixture=lambda function: function)):
            exec(recipe("pytest"), names)
        for directory in "one", "two":
            for locks in names["locks"](self.place / directory):
                names["test_an_order_is_confirmed_once"](locks)

    @skipUnless(os.environ.get("DEXLOCK_LONG"), "starts PostgreSQL; set DEXLOCK_LONG=1")
    def test_the_recipe_for_rotation_keeps_a_held_lock(self):
        def postgresql(verb, *arguments):
            return subprocess.check_output([SERVER.with_name("postgresql"), verb, self.place / "pg", *arguments],
                                           text=True)

        address = postgresql("start", "0").split("@")[-1].strip()
        self.addCleanup(postgresql, "stop")
        postgresql("sql", "-c", "CREATE ROLE guarded; GRANT guarded TO app; ALTER ROLE app PASSWORD 'old'")
        names = {}
        exec(recipe("Rotate a password").replace("db.example.com/app", address).replace("/run/app", str(self.place)),
             names)
        names["set_password"]("old")
        with names["locks"] as locks, locks.lock("x", timeout=300) as lock:
            postgresql("sql", "-c", r"ALTER ROLE app PASSWORD 'n:e\w'")
            names["set_password"](r"n:e\w")
            postgresql("sql", "-c", "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'")
            lock.store_value("still held")
        with self.assertRaisesRegex(dexlock.Error, "password") as caught:
            self.client("postgresql://app:secret@" + address).lock("x", wait=0).acquire()
        self.assertNotIn("secret", str(caught.exception))
