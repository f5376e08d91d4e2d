"""The mishaps. Each function is one row of the table, and must not depend on the name of a kind."""

import asyncio
import enum
import json
import socket
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from cell import Cell, Command, expect
from fixture import LONG, Failed, Need, eventually
from relay import MULTIHOMED

# The short delays just exceed the limits for a fast server: 5 s for a request, and 15 s for a connection.
REPLY_DELAY = 20 if LONG else 5.5
CONNECT_DELAY = 40 if LONG else 16
SLOW_TIMEOUT = 6 * REPLY_DELAY
# A command may exceed its time limit by this much on a busy machine.
SLACK = 4


class Stage(enum.Enum):
    """On a shared server, these stages run one after the other."""
    ORDINARY = enum.auto()
    RESTART = enum.auto()
    BLOCKED = enum.auto()


Test = Callable[[Cell], Awaitable[None]]


@dataclass
class Row:
    name: str
    test: Test
    needs: tuple[Need, ...]
    stage: Stage


ROWS: list[Row] = []  # They start in this order, so the longest come first.


def row(*needs: Need, stage: Stage = Stage.ORDINARY) -> Callable[[Test], None]:
    return lambda test: ROWS.append(Row(test.__name__.replace("_", "-"), test, needs, stage))


async def expect_released_and_done(cell: Cell) -> None:
    cell.delay()
    expect(not (await cell.show())["held"], "the lock is still held")
    await cell.run("run --try --once key --done-exit-code 9 job -- true", 9, host="b")


async def expect_red(cell: Cell, cause: str) -> None:
    await asyncio.gather(cell.run("status", 1, 77, says=cause), cell.run("doctor --clock-time 0", 1, 77, says=cause),
                         cell.run("failover metrics", says=r"\ndexlock_majority 0\n"))


async def expect_stop(job: Command, timeout: float) -> None:
    await asyncio.wait([job.stopped], timeout=timeout + 1)
    expect(job.stopped.done(), "the job outlived its lease")


@row(Need.NETWORK)
async def slow_replies_acquire(cell: Cell) -> None:
    """A host without saved state acquires a lock that has never been used."""
    await cell.use()
    cell.delay(replies=REPLY_DELAY)
    job = await cell.job(f"--timeout {SLOW_TIMEOUT}", host="b", lock="new")
    await job.starts(within=30 * REPLY_DELAY)
    await job.keeps_running(3 * REPLY_DELAY)
    cell.delay()
    await job.finishes()


@row(Need.NETWORK, Need.QUEUE)
async def slow_replies_handover(cell: Cell) -> None:
    """The first waiter gets the lock, although a handover takes longer than the usual time to claim it."""
    holder = await cell.holder("--timeout 120")
    first = await cell.waiter("--timeout 120", host="b")
    second = await cell.waiter("--timeout 120", host="c", position=2)
    cell.delay(replies=2)
    await holder.keeps_running(30)
    await holder.finishes()
    expect(await first.starts() > await holder.starts(), "the token did not increase")
    await first.keeps_running(10)
    expect("started" not in second.output, "the lock has two holders")
    cell.delay()
    await first.finishes()
    await second.finishes()


@row(Need.NETWORK, Need.QUEUE)
async def slow_replies_waiters(cell: Cell) -> None:
    """At a sixth of the timeout, waiters may be served in any order, but they must not harm a holder."""
    holder = await cell.holder(f"--timeout {SLOW_TIMEOUT}")
    waiters = [await cell.waiter(f"--timeout {SLOW_TIMEOUT}", host=host, position=at)
               for at, host in enumerate("bc", 1)]
    cell.delay(replies=REPLY_DELAY)
    await holder.keeps_running(1.5 * SLOW_TIMEOUT)
    expect(all("started" not in waiter.output for waiter in waiters), "the lock has two holders")
    await holder.finishes(within=2 * SLOW_TIMEOUT)
    cell.delay()
    await asyncio.gather(*(waiter.finishes(within=3 * SLOW_TIMEOUT) for waiter in waiters))


@row(Need.NETWORK)
async def slow_replies_keep(cell: Cell) -> None:
    job = await cell.holder(f"--timeout {SLOW_TIMEOUT} --once key")
    several = await cell.job(f"--timeout {SLOW_TIMEOUT} --also two --also three", lock="one")
    await several.starts()
    cell.delay(replies=REPLY_DELAY)
    await asyncio.gather(job.keeps_running(1.5 * SLOW_TIMEOUT), several.keeps_running(1.5 * SLOW_TIMEOUT))
    await asyncio.gather(job.finishes(within=2 * SLOW_TIMEOUT), several.finishes(within=2 * SLOW_TIMEOUT))
    await expect_released_and_done(cell)


@row(Need.NETWORK)
async def slow_replies_release(cell: Cell) -> None:
    """The release is the first slow request, so the client has not measured the delay yet."""
    job = await cell.holder(f"--timeout {SLOW_TIMEOUT} --once key")
    plain = await cell.job(f"--timeout {SLOW_TIMEOUT}", lock="plain")
    await plain.starts()
    cell.delay(replies=REPLY_DELAY)
    await asyncio.gather(job.finishes(within=2 * SLOW_TIMEOUT), plain.finishes(within=2 * SLOW_TIMEOUT))
    for line in job.output.partition("started")[2].splitlines()[1:]:
        expect("retrying" in line, "the client gave up on recording the job")
    await expect_released_and_done(cell)
    await cell.run("run --try plain -- true", host="b")


@row(Need.NETWORK)
async def slow_connection(cell: Cell) -> None:
    await cell.use()
    cell.delay(connections=CONNECT_DELAY)
    await cell.run("run job -- true", host="b", within=4 * CONNECT_DELAY)


@row(Need.NETWORK)
async def slow_connection_get_lock(cell: Cell) -> None:
    async def is_acquired() -> bool:
        return (await cell.run("get-lock --owner script job", 0, 1)).process.returncode == 0

    await cell.use()
    cell.delay(connections=6)
    await eventually("a loop of get-lock to succeed", is_acquired, 1)


@row(Need.NETWORK)
async def silent_addresses(cell: Cell) -> None:
    """Only the last of a server's three addresses works."""
    *silent, working = [found[4][0] for found in socket.getaddrinfo(MULTIHOMED, 0, type=socket.SOCK_STREAM)]
    expect(len(silent) == 2, "the resolver did not return three addresses")
    await cell.use()
    for relay in cell.relays:
        await relay.listen(working)
        for address in silent:
            relay.drop_packets(address)
    cell.configure(MULTIHOMED)
    await cell.use(host="b")


@row(Need.NETWORK)
async def silent_connection(cell: Cell) -> None:
    job = await cell.holder("--timeout 30 --once key")
    for relay in cell.relays:
        relay.silence_open_connections()
    await job.keeps_running(30)
    await job.finishes()
    await expect_released_and_done(cell)


@row(Need.NETWORK)
async def silent_connection_release(cell: Cell) -> None:
    """The release is the first request that the connection loses."""
    job = await cell.holder("--timeout 30 --once key")
    for relay in cell.relays:
        relay.silence_open_connections()
    await job.finishes()
    await expect_released_and_done(cell)


@row(Need.QUEUE)
async def killed_waiter(cell: Cell) -> None:
    """The lock is handed to a dead waiter, and a host without saved state does not wait for that waiter's lease."""
    holder = await cell.holder("--timeout 10")
    waiter = await cell.waiter("--timeout 60", host="b")
    await holder.keeps_running(3)  # The holder learns about the waiter from a renewal.
    await waiter.kill()
    await holder.finishes()
    await cell.run("run job -- true", host="c", within=20)


@row(Need.NETWORK)
async def silent_servers(cell: Cell) -> None:
    """Commands that should not wait give up quickly, and --quiet reports the outage."""
    await cell.use()
    for relay in cell.relays:
        relay.silence()
    await asyncio.gather(cell.run("run --try --quiet -E 0 job -- true", 124, says=r"\S",
                                  within=cell.store.try_limit + SLACK),
                         cell.run("run --wait 3 job -- true", 124, within=3 + SLACK),
                         cell.run("get-lock --owner script job", 1, within=5 + SLACK),
                         cell.run("status --patience 1", 1, within=1 + SLACK),
                         cell.run("check --patience 1 --succeeded-within 1h job", 3, within=1 + SLACK))


@row(Need.NETWORK)
async def replies_too_late(cell: Cell) -> None:
    """Every renewal succeeds, but counts from when it was sent, so its reply cannot save the lease."""
    job = await cell.holder("--timeout 10")
    cell.delay(replies=10)
    await expect_stop(job, 10)
    await job.exits(121)


@row(Need.NETWORK)
async def outage_stops_holder(cell: Cell) -> None:
    job = await cell.holder("--timeout 10")
    for relay in cell.relays:
        relay.close()
    await asyncio.gather(expect_stop(job, 10), cell.run("run --try --quiet -E 0 job -- true", 124, says="refused"))
    await job.exits(121, says="refused")


@row(Need.NETWORK)
async def outage_ends(cell: Cell) -> None:
    """A job that starts during an outage runs when the servers are back."""
    await cell.use()
    for relay in cell.relays:
        relay.close()
    job = await cell.job()
    await cell.run("run --wait 3 --quiet -E 0 job -- true", 124, host="b", says="refused")
    for relay in cell.relays:
        await relay.listen()
    await job.starts()
    await job.finishes()


@row()
async def killed_holder(cell: Cell) -> None:
    """--quiet is silent while the lock is busy, and a new host takes over from a dead holder."""
    holder = await cell.holder("--timeout 10")
    busy = await cell.run("run --try --quiet -E 9 job -- true", 9, host="b")
    expect(not busy.output, "--quiet printed something about a busy lock")
    await holder.kill()
    expect(await cell.use(host="c") > await holder.starts(), "the token did not increase")


@row(Need.CREDENTIALS)
async def access_revoked(cell: Cell) -> None:
    job = await cell.holder("--timeout 10")
    await cell.store.revoke()
    await job.exits(121, says=cell.store.revoked_cause)
    await cell.run("run --quiet job -- true", 125, host="b", within=10, says=cell.store.revoked_cause)


@row(Need.CREDENTIALS)
async def wrong_credentials(cell: Cell) -> None:
    await cell.store.spoil_credentials()
    cell.configure()
    await cell.run("run --quiet job -- true", 125, within=10, says="password|certificate|key|credentials")


@row(Need.READ_ONLY_USER)
async def read_only_user(cell: Cell) -> None:
    await cell.use()
    await cell.store.make_read_only()
    await expect_red(cell, "cannot take locks")
    await cell.run("run job -- true", 125, within=10)


@row(Need.READ_ONLY_USER, Need.READS_WITHOUT_WRITING)
async def read_only_user_reads(cell: Cell) -> None:
    await cell.use()
    await cell.store.make_read_only()
    for line in "list", "show job", "check --succeeded-within 1h job":
        await cell.run(line, host="b", says="job")


@row()
async def different_store(cell: Cell) -> None:
    """A host refuses an empty store at a known address, and also another group that forms there."""
    await cell.use()
    await cell.store.replace()
    for relay, port in zip(cell.relays, cell.store.ports):
        relay.target = port
    await cell.run("run --try job -- true", 124, 125, says="group|cluster")
    await cell.use(host="b")
    await cell.run("run --try job -- true", 124, 125, says="group|cluster")


@row()
async def write_check_leaves_nothing(cell: Cell) -> None:
    async def check(lines: list[str], *statuses: int) -> None:
        before = set(await cell.store.contents())
        await asyncio.gather(*(cell.run(line, *statuses, host="b") for line in lines))
        changed = before.symmetric_difference(await cell.store.contents()) - cell.store.scratch_keys
        expect(not changed, f"the checks added or removed {sorted(changed)}")

    await check(["status"], 0, 1)
    job = await cell.holder("--timeout 60")
    await check(["status", "doctor --clock-time 0", "failover metrics"], 0)
    names = [lock["name"] for lock in json.loads((await cell.run("list --json")).output)["locks"]]
    expect(names == ["job"], f"the store has the locks {names}")
    await job.finishes()


@row(Need.RESTART, stage=Stage.RESTART)
async def restart(cell: Cell) -> None:
    async def heartbeat() -> int:
        return (await cell.show())["holders"][0]["heartbeat"] or 0

    async def is_renewed() -> bool:
        return await heartbeat() > first

    job = await cell.holder("--timeout 45")
    await cell.store.restart()
    first = await heartbeat()
    await eventually("a renewal", is_renewed, 2)
    await job.finishes()
    expect(await cell.use("--try", host="b") > await job.starts(), "the token did not increase")


async def block_new_locks(cell: Cell) -> None:
    await cell.use()
    await cell.block_writes()
    if not cell.store.has_spare_room:
        return
    # A database on a full disk still has room in its own file, which these locks use up.
    for attempt in range(20):
        more = " ".join(f"--also {attempt}-{n:0180}" for n in range(12))
        if (await cell.run(f"run --try {more} {attempt} -- true", 0, 124, 125)).process.returncode != 0:
            return
    raise Failed("the store did not fill up")


@row(stage=Stage.BLOCKED)
async def unwritable_status(cell: Cell) -> None:
    await block_new_locks(cell)
    await expect_red(cell, cell.store.blocked_cause)


@row(stage=Stage.BLOCKED)
async def unwritable_quiet(cell: Cell) -> None:
    """The second host must not mistake the unfinished attempt of the first for a holder."""
    await block_new_locks(cell)
    more = " ".join(f"--also {n:0180}" for n in range(15)) if cell.store.has_spare_room else ""
    for host, option in ("b", "--wait 8"), ("c", "--try"):
        await cell.run(f"run {option} --quiet -E 0 {more} job -- true", 124, 125, host=host,
                       says=cell.store.blocked_cause)


@row(stage=Stage.BLOCKED)
async def unwritable_holder(cell: Cell) -> None:
    """Unless its heartbeats still fit into the store, the holder stops and names the cause."""
    job = await cell.holder("--timeout 15")
    await cell.block_writes()
    await asyncio.wait([job.stopped], timeout=16)
    if job.stopped.done() or not cell.store.has_spare_room:
        await job.exits(121, says=cell.store.blocked_cause)
