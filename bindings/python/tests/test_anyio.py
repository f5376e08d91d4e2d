"""Locks in FastAPI's dependencies and endpoints, whose synchronous parts run in AnyIO's thread pool."""

import subprocess

from place import DEBIAN_PYTHON, PATIENCE, PlaceTest

PRELUDE = """
import asyncio, contextlib, os, threading, warnings, anyio, dexlock
from fastapi import Depends, FastAPI

warnings.filterwarnings("ignore", "trio.MultiError is deprecated")  # Debian's AnyIO is older than its Trio.
dexlock._work.WARNING_DELAY = 3600  # A stalled machine must not cause a warning.
app = FastAPI()

async def get(path="/"):
    async def send(message):
        assert message.get("status", 200) == 200, message

    await app({"type": "http", "method": "GET", "path": path, "query_string": b"", "headers": []}, None, send)

async def until(true):
    while not true():
        await anyio.sleep(0.01)

def is_held():
    return bool(dexlock.inspect("x").holders)

def block(lock):
    with lock:
        yield lock
"""


class AnyioTest(PlaceTest):

    def check(self, program, backend="asyncio"):
        """The program defines main(), which makes the assertions."""
        program = PRELUDE + program + "anyio.run(main, backend=%r)" % backend
        done = subprocess.run([DEBIAN_PYTHON, "-c", program], cwd=self.place, capture_output=True, text=True,
                              timeout=PATIENCE)
        self.assertEqual((0, ""), (done.returncode, done.stderr), done.stderr)

    def test_requests_take_turns_even_if_more_wait_than_the_pool_has_threads(self):
        for backend in "asyncio", "trio":
            self.check("""
one_object, one_rlock = dexlock.Lock("x"), dexlock.RLock("x")
tokens = set()

def calls(lock):
    lock.acquire()
    try:
        yield lock
    finally:
        lock.release()

def stack(lock):
    with contextlib.ExitStack() as locks:
        yield locks.enter_context(lock)

def add(make_lock, form):
    def dependency():
        yield from form(make_lock())

    def inner(lock=Depends(dependency)):
        os.mkdir("inside")
        yield lock
        os.rmdir("inside")

    @app.get("/%d" % len(app.routes))
    def endpoint(lock=Depends(inner)):
        tokens.add(lock.token)

for make_lock in lambda: dexlock.Lock("x"), lambda: dexlock.RLock("x"), lambda: one_object, lambda: one_rlock:
    for form in block, calls, stack:
        add(make_lock, form)

async def main():
    limiter = anyio.to_thread.current_default_thread_limiter()
    limiter.total_tokens = 2
    for path in [route.path for route in app.routes if getattr(route, "name", "") == "endpoint"]:
        async with anyio.create_task_group() as requests:
            for _ in range(5):
                requests.start_soon(get, path)
    assert len(tokens) == 60
    await until(lambda: limiter.total_tokens == 2)
""", backend)

    def test_the_tasks_of_trio_are_rivals(self):
        self.check("""
async def rival():
    assert not dexlock.RLock("x").acquire(blocking=False)

async def main():
    dexlock.RLock("x").acquire()
    async with anyio.create_task_group() as tasks:
        tasks.start_soon(rival)
""", "trio")

    def test_a_canceled_request_keeps_its_lock_until_its_endpoint_has_returned(self):
        self.check("""
import gc

def synchronous():
    yield from block(dexlock.Lock("x", timeout=3600))

async def asynchronous():
    async with dexlock.AsyncLock("x", timeout=3600):
        yield

inside, may_return, never = [], threading.Event(), threading.Event()

def endpoint():
    inside.append(True)
    may_return.wait()
    inside.pop()

async def main():
    running = threading.Event()
    unrelated = asyncio.ensure_future(anyio.to_thread.run_sync(lambda: (running.set(), never.wait())))
    await until(running.is_set)
    for dependency in synchronous, asynchronous:
        path = "/" + dependency.__name__
        app.get(path, dependencies=[Depends(dependency)])(endpoint)
        may_return.clear()
        first = asyncio.ensure_future(get(path))
        await until(lambda: inside)
        second = asyncio.ensure_future(get(path))
        await until(lambda: dexlock.inspect("x").waiters)
        first.cancel()
        await asyncio.wait([first], timeout=0.5)
        del first
        gc.collect()
        await asyncio.sleep(0.5)
        assert len(inside) == 1 and dexlock.inspect("x").waiters
        may_return.set()
        await second
    never.set()
    await unrelated
""")

    def test_a_request_that_is_canceled_while_it_waits_does_not_keep_the_lock(self):
        self.check("""
import gc

gc.disable()
dexlock._anyio.COLLECTION_PERIOD = 3600  # A small program does not wait that long.

def dependency():
    yield from block(dexlock.RLock("x", timeout=3600))

app.get("/", dependencies=[Depends(dependency)])(lambda: None)

async def main():
    async with dexlock.AsyncLock("x"):
        request = asyncio.ensure_future(get())
        await until(lambda: dexlock.inspect("x").waiters)
        request.cancel()
        await asyncio.wait([request], timeout=0.1)
        request.cycle = request
        del request
    async with dexlock.AsyncLock("x"):
        pass
""")

    def test_a_loop_that_leaves_its_generator_releases_the_lock_immediately(self):
        self.check("""
def job():
    for _ in block(dexlock.Lock("x")):
        break
    with dexlock.Lock("x", wait=0):
        pass

async def main():
    await anyio.to_thread.run_sync(job)
""")

    def test_waiters_do_not_lift_the_limit_for_other_jobs(self):
        self.check("""
def wait():
    with dexlock.Lock("x"):
        pass

def job():
    started.append(True)
    may_return.wait()

started, may_return = [], threading.Event()

async def main():
    anyio.to_thread.current_default_thread_limiter().total_tokens = 2
    async with anyio.create_task_group() as jobs, dexlock.AsyncLock("x"):
        for function in [wait] * 2 + [job] * 10:
            jobs.start_soon(anyio.to_thread.run_sync, function)
        await until(lambda: len(started) >= 2)
        await anyio.sleep(0.3)
        count = len(started)
        may_return.set()
    assert count == 2, count
""")

    def test_a_cancellation_needs_no_search_in_a_program_without_threads(self):
        self.check("""
import gc

async def main():
    gc.get_objects = None
    with contextlib.suppress(asyncio.CancelledError):
        async with dexlock.AsyncLock("x"):
            raise asyncio.CancelledError
    assert await dexlock.AsyncLock("x").acquire(timeout=60)
""")

    def test_a_lock_does_not_wait_for_the_idle_workers_of_a_process_pool(self):
        self.check("""
import anyio.to_process

async def main():
    with contextlib.suppress(asyncio.CancelledError):
        async with dexlock.AsyncLock("x", timeout=3600) as lock:
            agent = lock._hold.agent
            await anyio.to_process.run_sync(int)
            raise asyncio.CancelledError
    await until(lambda: not agent._told)  # The agent has replied to the release.
""")
