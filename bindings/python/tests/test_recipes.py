"""The README's recipes as they are printed, with Debian's frameworks on a real PostgreSQL server."""

from __future__ import annotations

import json
import os
import re
import socket
import subprocess
import tempfile
import unittest
import urllib.error
import urllib.parse
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Dict, Tuple

import dexlock

from place import DEBIAN_PYTHON, PACKAGE, PATIENCE, PlaceTest, recipe

POSTGRESQL = PACKAGE.parents[1] / "tests/servers/postgresql"
SKIP_MISSING = PACKAGE.parents[1] / "tests/lib/skip-missing"

ALEMBIC_ENVIRONMENT = """
import os, sqlalchemy
from alembic import context
models = sqlalchemy.MetaData()
sqlalchemy.Table("users", models, sqlalchemy.Column("id", sqlalchemy.Integer))
with sqlalchemy.create_engine(os.environ["DATABASE_URL"]).connect() as connection:
    context.configure(connection=connection, target_metadata=models, %s)
    with context.begin_transaction():
        context.run_migrations()
"""

DJANGO_SETTINGS = """
from urllib.parse import urlsplit
SECRET_KEY = "test"
INSTALLED_APPS = ["django.contrib.contenttypes", "shop"]
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "USER": "app", "HOST": "127.0.0.1",
                         "PORT": urlsplit(DATABASE_URL).port, "NAME": urlsplit(DATABASE_URL).path[1:]}}
"""

MANAGE = """
import os, sys
from django.core.management import execute_from_command_line
os.environ["DJANGO_SETTINGS_MODULE"] = "settings"
execute_from_command_line(sys.argv)
"""

DJANGO_TESTS = """
from django.conf import settings
from django.db import connection
from django.test import TestCase

class LockTest(TestCase):
    def test_the_lock_is_in_the_test_database(self):
        with settings.LOCKS.lock("order", wait=60, once="order-1"), connection.cursor() as cursor:
            cursor.execute("SELECT current_database() FROM locks.dex_lock WHERE key = 'lock/order'")
            self.assertRegex(cursor.fetchone()[0], "^test_")
"""

# Without the lock, concurrent withdrawals would overwrite each other's balance.
FASTAPI_APPLICATION = """
import time
balances = {}

async def current_user_id(user: str):
    return user

def withdraw(user_id, amount, token):
    balance = balances.get(user_id, 100) - amount
    time.sleep(0.005)
    balances[user_id] = balance
    return balance
"""

INVOICES = """
import os, psycopg2
with psycopg2.connect(os.environ["DATABASE_URL"]) as setup:
    setup.cursor().execute(%r "CREATE TABLE invoices AS SELECT generate_series(1, 2) AS id, false AS paid")

def due_invoices():
    return [1]
""" % re.findall(r"```sql\n(.*?)```", (PACKAGE / "README.md").read_text(), re.DOTALL)[0]

STALE_WRITE = """
import types
try:
    with fenced_transaction(types.SimpleNamespace(name="invoices", token=0)) as cursor:
        cursor.execute("UPDATE invoices SET paid = true")
except dexlock.Lost:
    print("rejected")
"""

USER_IDS = ["auth0|123", "auth0_123", "josé", "o'neil@example.com", "YQ==", "../" + "x" * 300]


def postgresql(*words: str) -> str:
    return subprocess.run([POSTGRESQL, *words], check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


class RecipeTest(PlaceTest):

    @classmethod
    def setUpClass(cls) -> None:
        if subprocess.run([POSTGRESQL, "available"]).returncode != 0:
            done = subprocess.run([SKIP_MISSING, "PostgreSQL is not installed"], stdout=subprocess.PIPE, text=True)
            raise (unittest.SkipTest if done.returncode == 77 else AssertionError)(done.stdout.strip())
        directory = tempfile.TemporaryDirectory(prefix="dexlock.")
        cls.addClassCleanup(directory.cleanup)
        cls.server = directory.name + "/server"
        cls.addClassCleanup(postgresql, "stop", cls.server)
        cls.url = postgresql("start", cls.server, "0")
        postgresql("sql", cls.server, "-c", "ALTER ROLE app CREATEDB")

    def setUp(self) -> None:
        super().setUp()
        self.database = "shop_" + self.place.name.partition(".")[2]
        postgresql("sql", self.server, "-c", "CREATE DATABASE %s OWNER app" % self.database)
        os.environ["DATABASE_URL"] = self.url.rpartition("/")[0] + "/" + self.database

    def sql(self, statement: str) -> str:
        return postgresql("sql", self.server, "-d", self.database, "-c", statement)

    def write(self, files: Dict[str, str]) -> None:
        for name, text in files.items():
            (self.place / name).parent.mkdir(parents=True, exist_ok=True)
            (self.place / name).write_text(text)

    def run_python(self, *words: str) -> str:
        done = subprocess.run([DEBIAN_PYTHON, *words], cwd=self.place, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              stdin=subprocess.DEVNULL, text=True, timeout=PATIENCE)
        self.assertEqual(0, done.returncode, done.stdout)
        return done.stdout

    def generate_migration(self, name: str, environment: str) -> str:
        self.write({"changes/env.py": environment})
        self.run_python("-m", "alembic", "revision", "--autogenerate", "--rev-id", name)
        return next(self.place.glob("changes/versions/%s_*.py" % name)).read_text()

    def test_alembic_leaves_the_lock_table_alone(self) -> None:
        self.run_python("-m", "alembic", "init", "changes")
        self.write({"migrate.py": recipe("Alembic"), "changes/env.py": ALEMBIC_ENVIRONMENT % ""})
        self.run_python("migrate.py")
        migration = self.generate_migration("first", ALEMBIC_ENVIRONMENT % "")
        self.assertIn("create_table('users'", migration)
        self.assertNotIn("dex_lock", migration)
        self.run_python("migrate.py")
        self.assertEqual("0", self.sql("SELECT count(*) FROM users"))
        self.assertEqual("1", self.sql("SELECT count(*) FROM locks.dex_lock WHERE key = 'lock/migrate'"))

        self.sql("CREATE SCHEMA old AUTHORIZATION app; SET ROLE app; CREATE TABLE old.orders (id integer)")
        migration = self.generate_migration(
            "second", recipe("Alembic", 1) + ALEMBIC_ENVIRONMENT % "include_schemas=True, include_name=include_name")
        self.assertIn("drop_table('orders'", migration)
        self.assertNotIn("dex_lock", migration)

    def test_django_migrates_and_its_tests_run_twice_and_drop_their_database(self) -> None:
        self.write({"settings.py": recipe("Django") + DJANGO_SETTINGS, "shop/__init__.py": "",
                    "shop/management/commands/migrate_locked.py": recipe("Django", 1),
                    "shop/runner.py": recipe("Django", 2), "shop/tests.py": DJANGO_TESTS, "manage.py": MANAGE})
        self.assertIn("Applying contenttypes", self.run_python("manage.py", "migrate_locked"))
        for _ in range(2):
            self.assertIn("Ran 1 test", self.run_python("manage.py", "test"))
            self.assertEqual("", self.sql("SELECT datname FROM pg_database WHERE datname LIKE 'test%'"))
        self.assertEqual("lock/migrate", self.sql("SELECT key FROM locks.dex_lock WHERE key LIKE 'lock/%'"))

    def test_the_database_rejects_the_write_of_a_former_holder(self) -> None:
        self.write({"main.py": INVOICES + recipe("Fence writes to PostgreSQL") + STALE_WRITE})
        self.assertEqual("rejected\n", self.run_python("main.py"))
        self.assertEqual("1", self.sql("SELECT id FROM invoices WHERE paid"))

    def serve(self, application: str) -> str:
        """Starts uvicorn and returns its URL."""
        self.write({"main.py": FASTAPI_APPLICATION + recipe("Use a lock for each user") + application})
        with socket.create_server(("127.0.0.1", 0)) as listener:
            self.start([DEBIAN_PYTHON, *"-m uvicorn main:app --log-level warning --fd".split(), str(listener.fileno())],
                       of=[], cwd=self.place, pass_fds=[listener.fileno()])
            return "http://127.0.0.1:%d" % listener.getsockname()[1]

    @staticmethod
    def withdraw(url: str, user: str) -> Tuple[str, Any]:
        url += "/withdrawals?" + urllib.parse.urlencode({"user": user, "amount": 1})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, b"", PATIENCE) as response:
            return user, json.load(response)

    def test_the_fastapi_requests_of_each_user_take_turns(self) -> None:
        url = self.serve(recipe("FastAPI"))
        with ThreadPoolExecutor(24) as pool:
            balances = list(pool.map(self.withdraw, [url] * 24, USER_IDS * 4))
        self.assertCountEqual([(user, balance) for user in USER_IDS for balance in range(96, 100)], balances)

    def test_fastapi_refuses_only_the_user_whose_lock_is_busy(self) -> None:
        url = self.serve(recipe("FastAPI").replace("wait=30", "wait=0"))
        names: Dict[str, Any] = {}
        exec(recipe("Use a lock for each user"), names)
        with dexlock.Client(os.environ["DATABASE_URL"], lock_schema="locks") as locks:
            with locks.lock(names["user_lock_name"]("josé"), timeout=240):
                self.assertEqual(("jose", 99), self.withdraw(url, "jose"))
                with self.assertRaisesRegex(urllib.error.HTTPError, "409"):
                    self.withdraw(url, "josé")
