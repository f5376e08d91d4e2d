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


class AnyioTest(PlaceTest):

    def check(self, program):
        """The program defines main(), which makes the assertions."""
        program = PRELUDE + program + "asyncio.run(main())"
        done = subprocess.run([DEBIAN_PYTHON, "-c", program], cwd=self.place, capture_output=True, text=True,
                              timeout=PATIENCE)
        self.assertEqual((0, ""), (done.returncode, done.stderr))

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
    assert sorted(await get_many(8)) == [[token] * 3 for token in range(1, 9)]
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
