"""Locks in synchronous FastAPI dependencies and endpoints, which run in AnyIO's thread pool."""

import subprocess

from place import DEBIAN_PYTHON, PATIENCE, PlaceTest

PRELUDE = """
import asyncio, threading, anyio, dexlock, httpx
from fastapi import Depends, FastAPI

app = FastAPI()

async def get_many(count, path="/"):
    async with httpx.AsyncClient(app=app, base_url="http://127.0.0.1") as client:
        return [response.json() for response in await asyncio.gather(*[client.get(path) for _ in range(count)])]

async def until(true):
    while not true():
        await asyncio.sleep(0.01)
"""

ABANDONING = """
import contextlib, subprocess
from anyio.to_thread import run_sync

def is_free():
    return subprocess.run(["dex-lock", "run", "--try", "x", "true"], stderr=subprocess.DEVNULL).returncode == 0

def in_block(manager):
    with manager if isinstance(manager, dexlock.Lock) else manager():
        yield

class Job:
    def __init__(self):
        self.may_leave, self.is_inside, self.was_held, self.has_left = threading.Event(), False, False, False

    def run(self, manager):
        for _ in in_block(manager):
            self.is_inside = True
            self.may_leave.wait(60)
            self.was_held = not is_free()
        self.has_left = True

    async def finish(self):
        self.may_leave.set()
        await until(lambda: self.has_left)

async def abandon(job, *call):
    with anyio.CancelScope() as scope:
        asyncio.ensure_future(until(lambda: job.is_inside)).add_done_callback(lambda _: scope.cancel())
        try:
            await run_sync(*call, cancellable=True)
        except asyncio.CancelledError as error:
            job.error = error  # Its traceback keeps the job's future alive, as a logged error would.
            raise
"""


class AnyioTest(PlaceTest):

    def check(self, program):
        """The program defines main(), which makes the assertions."""
        program = PRELUDE + program + "asyncio.run(main())"
        done = subprocess.run([DEBIAN_PYTHON, "-c", program], cwd=self.place, capture_output=True, text=True,
                              timeout=PATIENCE)
        self.assertEqual((0, ""), (done.returncode, done.stderr), done.stderr)

    def test_requests_take_turns_even_if_more_wait_than_the_pool_has_threads(self):
        self.check("""
import os
one_object = dexlock.Lock("x")

def add(path, make_lock):
    def block():
        with make_lock() as lock:
            yield lock

    def calls():
        lock = make_lock()
        lock.acquire()
        try:
            yield lock
        finally:
            lock.release()

    for dependency in block, calls:
        def inner(lock=Depends(dependency)):
            os.mkdir("inside")
            yield lock
            os.rmdir("inside")

        @app.get(path + dependency.__name__)
        def endpoint(lock=Depends(inner)):
            return lock.token

add("/lock-", lambda: dexlock.Lock("x"))
add("/rlock-", lambda: dexlock.RLock("x"))
add("/object-", lambda: one_object)

async def main():
    limiter = anyio.to_thread.current_default_thread_limiter()
    limiter.total_tokens = 2
    for path in [route.path for route in app.routes if route.name == "endpoint"]:
        assert len(set(await get_many(6, path))) == 6
    await until(lambda: limiter.total_tokens == 2)
""")

    def test_an_rlock_nests_in_all_parts_of_a_request(self):
        self.check("""
lock = dexlock.RLock("x")

def outer():
    with lock:
        yield lock.token

def inner(token=Depends(outer)):
    with dexlock.RLock("x") as nested:
        yield [token, nested.token]

@app.get("/")
def endpoint(tokens=Depends(inner)):
    with lock:
        return [*tokens, lock.token]

async def main():
    replies = await get_many(8)
    tokens = sorted({reply[0] for reply in replies})
    assert len(tokens) == 8 and sorted(replies) == [[token] * 3 for token in tokens], replies
    assert not lock.locked()
""")

    def test_a_request_that_waits_for_itself_gets_an_error(self):
        self.check("""
def dependency():
    with dexlock.Lock("x"):
        yield

@app.get("/", dependencies=[Depends(dependency)])
def endpoint():
    try:
        dexlock.Lock("x").acquire()
    except dexlock.Deadlock:
        return "deadlock"

async def main():
    assert await get_many(8) == ["deadlock"] * 8
""")

    def test_a_job_that_its_task_has_abandoned_keeps_its_rlock(self):
        self.check("""
lock, is_inside, may_leave, has_left = dexlock.RLock("x"), threading.Event(), threading.Event(), threading.Event()

def slow():
    with lock:
        is_inside.set()
        may_leave.wait()
        with lock:
            pass
    has_left.set()

async def cancel(scope):
    await until(is_inside.is_set)
    scope.cancel()

async def main():
    with anyio.CancelScope() as scope:
        canceler = asyncio.ensure_future(cancel(scope))
        await anyio.to_thread.run_sync(slow, cancellable=True)
    await canceler
    try:
        assert not await anyio.to_thread.run_sync(lock.acquire, False)
    finally:
        may_leave.set()
    await until(has_left.is_set)
    assert await anyio.to_thread.run_sync(lock.acquire)
    await anyio.to_thread.run_sync(lock.release)
""")

    def test_a_request_releases_its_rlock_when_the_job_that_it_abandoned_has_finished(self):
        self.check(ABANDONING + """
lock = dexlock.RLock("x")

@contextlib.contextmanager
def calls():
    lock.acquire()
    try:
        yield
    finally:
        lock.release()

@contextlib.contextmanager
def checked():
    lock.check()
    yield

async def main():
    for outer in lock, calls:
        for inner in lock, calls, checked:
            for finishes_first in True, False:
                request = contextlib.contextmanager(in_block)(outer)
                await run_sync(request.__enter__)
                job = Job()
                await abandon(job, job.run, inner)
                if finishes_first:
                    await job.finish()
                else:
                    asyncio.get_running_loop().call_later(0.2, job.may_leave.set)
                await run_sync(request.__exit__, None, None, None)
                assert job.was_held and is_free()
""")

    def test_a_request_nests_in_its_rlock_only_after_the_jobs_that_it_abandoned(self):
        self.check(ABANDONING + """
lock = dexlock.RLock("x", once="key")

async def main():
    await run_sync(lock.acquire)
    for _ in range(2):
        job = Job()
        await abandon(job, job.run, lock)
        assert not await run_sync(lock.acquire, False)
        assert not await run_sync(lock.acquire, True, 0.05)
        asyncio.get_running_loop().call_later(0.2, job.may_leave.set)
        assert await run_sync(lock.acquire) and job.was_held
        await run_sync(lock.release)
        assert not is_free()
    await run_sync(lock.mark_done)
    await run_sync(lock.release)
    assert dexlock.Lock("x", once="key")(lambda: "ran again")() is None
""")

    def test_a_request_and_its_abandoned_job_can_leave_their_blocks_concurrently(self):
        self.check(ABANDONING + """
class SlowLock(dexlock.RLock):
    def release(self):
        job.run(contextlib.nullcontext)
        super().release()

job = Job()

def nested():
    with SlowLock("x"):
        pass
    job.was_held = not is_free()

async def main():
    request = contextlib.contextmanager(in_block)(dexlock.RLock("x"))
    await run_sync(request.__enter__)
    await abandon(job, nested)
    asyncio.get_running_loop().call_later(0.2, job.may_leave.set)
    await run_sync(request.__exit__, None, None, None)
    assert job.was_held and is_free()
""")
