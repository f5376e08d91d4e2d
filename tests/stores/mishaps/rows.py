"""The mishaps. Each function is one row of the table, and must not depend on the name of a kind or an entry point."""

import asyncio
import enum
import itertools
import json
import socket
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from cell import Cell, expect
from entries import Ability
from fixture import LONG, PATIENCE, Failed, Need, eventually
from relay import MULTIHOMED, Relay

# A command may exceed its time limit by this much on a busy machine.
SLACK = 4


class Stage(enum.Enum):
    """On a shared server, these stages run one after the other."""
    ORDINARY = enum.auto()
    RESTART = enum.auto()
    BLOCKED = enum.auto()


Test = Callable[[Cell], Awaitable[None]]


@dataclass(eq=False)
class Row:
    name: str
    test: Test
    needs: tuple[Need | Ability, ...]
    stage: Stage


ROWS: list[Row] = []  # They start in this order, so the longest come first.


def row(*needs: Need | Ability, stage: Stage = Stage.ORDINARY) -> Callable[[Test], None]:
    return lambda test: ROWS.append(Row(test.__name__.replace("_", "-"), test, needs, stage))


def slow_timeout(cell: Cell) -> float:
    """A reply may take a sixth of the timeout. A client that connects for every renewal needs much more time."""
    return (6 if Ability.QUEUES in cell.entry.abilities else 45) * cell.entry.reply_delay


async def expect_released(cell: Cell) -> None:
    cell.delay()
    if cell.store.is_direct:
        await cell.take_turn("job", "observer", waits=False)
    else:
        expect(not (await cell.show())["held"], "the lock is still held")
    if cell.entry.records_jobs:
        await cell.run("run --try --once key --done-exit-code 9 job -- true", 9, host="b")


async def expect_red(cell: Cell, cause: str) -> None:
    await asyncio.gather(cell.run("status", 1, 77, says=cause), cell.run("doctor --clock-time 0", 1, 77, says=cause),
                         cell.run("failover metrics", says=r"\ndexlock_majority 0\n"))


@row(Need.NETWORK)
async def slow_replies_acquire(cell: Cell) -> None:
    """A host without saved state uses the servers. A job asks for a lock that has never been used."""
    delay = cell.entry.reply_delay
    if Ability.HOLDS not in cell.entry.abilities:
        await cell.prepare()
        cell.delay(replies=delay)
        await cell.use(within=90 * delay)
        return
    await cell.take_turn("other", "setup")
    cell.is_set_up.set()
    cell.delay(replies=delay)
    job = await cell.job(slow_timeout(cell))
    await job.starts(within=30 * max(delay, 6))
    await job.keeps_running(3 * delay)
    cell.delay()
    await job.finishes()


@row(Need.NETWORK, Ability.FOLLOWS_UP)
async def slow_replies_follow_up(cell: Cell) -> None:
    """Every command except the first works without a longer limit. The first may be meant to give up quickly."""
    await cell.prepare()
    await cell.call(cell.entry.calls[:1])
    cell.delay(replies=2)
    await cell.call(cell.entry.calls[1:], within=2 * PATIENCE)


@row(Need.NETWORK, Need.QUEUE, Ability.QUEUES)
async def slow_replies_handover(cell: Cell) -> None:
    """The first waiter gets the lock, although a handover takes longer than the usual time to claim it."""
    holder = await cell.holder(120)
    first = await cell.waiter(120, host="b")
    second = await cell.waiter(120, host="c", position=2)
    cell.delay(replies=2)
    await holder.keeps_running(30)
    await holder.finishes()
    expect(await first.starts() > await holder.starts(), "the token did not increase")
    await first.keeps_running(10)
    expect(not second.has_started(), "the lock has two holders")
    cell.delay()
    await first.finishes()
    await second.starts()
    await second.finishes()


@row(Need.NETWORK, Need.QUEUE, Ability.QUEUES)
async def slow_replies_waiters(cell: Cell) -> None:
    """At a sixth of the timeout, waiters may be served in any order, but they must not harm a holder."""
    timeout = slow_timeout(cell)
    holder = await cell.holder(timeout)
    waiters = [await cell.waiter(timeout, host=host, position=at) for at, host in enumerate("bc", 1)]
    cell.delay(replies=cell.entry.reply_delay)
    await holder.keeps_running(1.5 * timeout)
    expect(not any(waiter.has_started() for waiter in waiters), "the lock has two holders")
    await holder.finishes(within=max(2 * timeout, PATIENCE))
    cell.delay()
    await asyncio.gather(*(waiter.finishes(within=max(3 * timeout, PATIENCE)) for waiter in waiters))


@row(Need.NETWORK, Ability.HOLDS)
async def slow_replies_keep(cell: Cell) -> None:
    timeout = slow_timeout(cell)
    others = "one" if cell.store.is_direct else "--also two --also three one"
    jobs = [await cell.holder(timeout, once=True), await cell.rival_job(timeout, others)]
    cell.delay(replies=cell.entry.reply_delay)
    await asyncio.gather(*(job.keeps_running(timeout + 3 * cell.entry.reply_delay) for job in jobs))
    await asyncio.gather(*(job.finishes(within=max(2 * timeout, PATIENCE)) for job in jobs))
    await expect_released(cell)


@row(Need.NETWORK, Ability.HOLDS)
async def slow_replies_release(cell: Cell) -> None:
    """The release is the first slow request, so the client has not measured the delay yet."""
    timeout = slow_timeout(cell)
    job = await cell.holder(timeout, once=True)
    plain = await cell.rival_job(timeout, "plain")
    cell.delay(replies=cell.entry.reply_delay)
    await asyncio.gather(*(one.finishes(within=max(2 * timeout, PATIENCE)) for one in (job, plain)))
    for line in job.output.partition("started")[2].splitlines()[1:] if cell.entry.records_jobs else []:
        expect("retrying" in line, "the client gave up on recording the job")
    await expect_released(cell)
    await cell.take_turn("plain", "b", waits=False)


@row(Need.NETWORK)
async def slow_connection(cell: Cell) -> None:
    await cell.prepare()
    cell.delay(connections=cell.entry.connect_delay)
    await cell.use(timeout=120, within=12 * cell.entry.connect_delay)


@row(Need.NETWORK, Ability.HOLDS)
async def long_outage(cell: Cell) -> None:
    """The servers are back a few seconds before a job with the default timeout has to stop."""
    job = await cell.holder(30, once=True)
    await job.keeps_running(3)
    cell.begin_outage()
    await job.keeps_running(18)
    await cell.end_outage()
    await job.keeps_running(12)
    await job.finishes()
    await expect_released(cell)


@row(Need.CREDENTIALS, Ability.HOLDS)
async def late_credentials(cell: Cell) -> None:
    """The new credentials reach the holder a few seconds before it has to stop."""
    job = await cell.holder(30, once=True)
    await job.keeps_running(3)
    await asyncio.gather(cell.store.rotate_credentials(), job.keeps_running(17))
    cell.configure()
    await job.keeps_running(13)
    await job.finishes()
    await expect_released(cell)


@row(Need.CREDENTIALS, Ability.WAITS)
async def rotation_while_waiting(cell: Cell) -> None:
    holder = await cell.rival_job(120)
    waiter = await cell.job()
    await waiter.keeps_running(6)
    await cell.store.rotate_credentials()
    await waiter.keeps_running(6)
    cell.configure()
    await holder.keeps_running(8)
    await holder.finishes()
    await waiter.starts()
    await waiter.finishes()


@row(Need.NETWORK)
async def silent_servers(cell: Cell) -> None:
    """A command that should not wait gives up in time, and reports the outage."""
    await cell.prepare()
    for relay in cell.relays:
        relay.silence()
    await asyncio.gather(
        cell.call_fails(cell.entry.outage_statuses, r"\S", within=cell.entry.silence_limit() + SLACK),
        cell.also_run("run --wait 3 job -- true", 124, host="b", within=3 + SLACK),
        cell.also_run("check --patience 1 --succeeded-within 1h job", 3, host="b", within=1 + SLACK),
        cell.also_run("status --patience 1", 1, host="b", within=1 + SLACK))


async def hide_behind_addresses(cell: Cell, spoil: Callable[[Relay, str], None], working_at: int = -1) -> None:
    """Only one of a server's three addresses works."""
    broken = [found[4][0] for found in socket.getaddrinfo(MULTIHOMED, 0, type=socket.SOCK_STREAM)]
    working = broken.pop(working_at)
    expect(len(broken) == 2, "the resolver did not return three addresses")
    await cell.prepare()
    for relay in cell.relays:
        await relay.listen(working)
        for address in broken:
            spoil(relay, address)
    cell.configure(MULTIHOMED)
    await cell.call()


@row(Need.NETWORK)
async def silent_addresses(cell: Cell) -> None:
    await hide_behind_addresses(cell, Relay.drop_packets)


@row(Need.NETWORK, Need.ADDRESS_CHOICE)
async def hung_addresses(cell: Cell) -> None:
    await hide_behind_addresses(cell, Relay.accept_and_hang)


@row(Need.NETWORK)
async def hung_later_addresses(cell: Cell) -> None:
    await hide_behind_addresses(cell, Relay.accept_and_hang, working_at=0)


@row(Need.NETWORK, Ability.HOLDS)
async def silent_connection(cell: Cell) -> None:
    job = await cell.holder(10, once=True)
    for relay in cell.relays:
        relay.silence_open_connections()
    await job.keeps_running(12)
    await job.finishes()
    await expect_released(cell)


@row(Need.NETWORK, Ability.HOLDS)
async def silent_connection_release(cell: Cell) -> None:
    """The release is the first request that the connection loses."""
    job = await cell.holder(30, once=True)
    for relay in cell.relays:
        relay.silence_open_connections()
    await job.finishes()
    await expect_released(cell)


@row(Need.NETWORK, Ability.QUEUES)
async def silent_connection_try(cell: Cell) -> None:
    """A program that was frozen tries a free lock once. The network has forgotten its idle connections."""
    await cell.prepare()
    agent = await cell.start("dex-lock agent", "a", cell.entry)
    assert agent.process.stdin
    for number in 1, 2:
        request = {"id": number, "do": "acquire", "name": f"job{number}", "timeout_ms": 240_000, "try": True}
        agent.process.stdin.write(json.dumps(request).encode() + b"\n")
        await agent.prints(f'"id":{number}[,}}]')
        expect(agent.output.count('"token"') == number, "the agent did not get the lock: " + agent.output)
        for relay in cell.relays if number == 1 else []:
            relay.silence_open_connections()
    await agent.finishes()


async def fail_each_request_once(cell: Cell, reply: bytes) -> None:
    """Repeats each call, and lets a later request fail each time, until the call makes no more requests."""
    stride = 1 if LONG else 3
    await cell.prepare()
    for first, line in enumerate(cell.entry.calls):
        for position in itertools.chain([0], itertools.count(1 + first % stride, stride)):
            cell.note(f"Request {position} will fail.")
            for relay in cell.relays:
                relay.fail_once(position, reply)
            await cell.call([line])
            if all([relay.cancel_failure() for relay in cell.relays]):
                expect(position > 0, "the call made no request that could have failed")
                break
            if first < 2 and Ability.FOLLOWS_UP in cell.entry.abilities:
                await cell.call([cell.entry.calls[1 - first]])
    await cell.take_turn("job", "b", waits=False)


@row(Need.NETWORK)
async def one_reset(cell: Cell) -> None:
    await fail_each_request_once(cell, b"")


@row(Need.PLAIN_HTTP)
async def one_internal_error(cell: Cell) -> None:
    body = b"<Error><Code>InternalError</Code></Error>"
    await fail_each_request_once(cell, b"HTTP/1.1 500 Internal Server Error\r\nConnection: close\r\n"
                                       b"Content-Length: %d\r\n\r\n%s" % (len(body), body))


@row(Need.PROXY)
async def behind_proxy(cell: Cell) -> None:
    await cell.store.through_proxy()
    cell.follow_ports()
    await cell.prepare()
    await cell.call()
    await cell.run("doctor --clock-time 0")
    if Ability.WAITS in cell.entry.abilities:
        holder = await cell.rival_job(120)
        waiter = await cell.job(host="b")
        await waiter.keeps_running(3)
        expect(not waiter.has_started(), "the lock has two holders")
        await holder.finishes()
        await waiter.starts(within=10)
        await waiter.finishes()
    await cell.store.revoke()
    await cell.call_fails(cell.entry.refusal_statuses, cell.store.revoked_cause)


@row(Need.QUEUE, Ability.QUEUES)
async def killed_waiter(cell: Cell) -> None:
    """The lock is handed to a dead waiter, and a host without saved state does not wait for that waiter's lease."""
    holder = await cell.holder(10)
    await cell.waiter(60, host="b")
    await holder.keeps_running(3)  # The holder learns about the waiter from a renewal.
    cell.crash("b")
    await holder.finishes()
    await cell.use(host="c", within=20)


@row(Need.NETWORK, Ability.HOLDS)
async def replies_too_late(cell: Cell) -> None:
    """Every renewal succeeds, but counts from when it was sent, so its reply cannot save the lease."""
    job = await cell.holder(10)
    cell.delay(replies=10)
    await cell.is_lost(job, 10)


@row(Need.NETWORK, Ability.HOLDS)
async def outage_stops_holder(cell: Cell) -> None:
    job = await cell.holder(10)
    cell.begin_outage()
    await cell.is_lost(job, 10, says="refused")


@row(Need.NETWORK)
async def outage_is_reported(cell: Cell) -> None:
    await cell.prepare()
    cell.begin_outage()
    await asyncio.gather(cell.call_fails(cell.entry.outage_statuses, "refused", within=15 + SLACK),
                         cell.also_run("run --wait 3 --quiet -E 0 job -- true", 124, host="b", says="refused"))


@row(Need.NETWORK, Ability.WAITS)
async def outage_ends(cell: Cell) -> None:
    """A job that starts during an outage runs when the servers are back."""
    await cell.prepare()
    cell.begin_outage()
    job = await cell.job()
    await job.keeps_running(4)
    await cell.end_outage()
    await job.starts()
    await job.finishes()


@row(Ability.HOLDS)
async def killed_holder(cell: Cell) -> None:
    """--quiet is silent while the lock is busy, and a new host takes over from a dead holder."""
    holder = await cell.holder(10)
    busy = await cell.try_busy_lock("b")
    expect(not busy.output, "--quiet printed something about a busy lock")
    cell.crash("a")
    expect(await cell.use(host="c") > await holder.starts(), "the token did not increase")


@row(Need.CREDENTIALS)
async def access_revoked(cell: Cell) -> None:
    await cell.prepare()
    job = await cell.holder(10) if Ability.HOLDS in cell.entry.abilities else None
    await cell.store.revoke()
    if job:
        await cell.is_lost(job, 10, says=cell.store.revoked_cause)
    await asyncio.gather(cell.call_fails(cell.entry.refusal_statuses, cell.store.revoked_cause, "b", within=10),
                         cell.also_run("run --quiet job -- true", 125, host="c", within=10,
                                       says=cell.store.revoked_cause))


@row(Need.CREDENTIALS)
async def wrong_credentials(cell: Cell) -> None:
    await cell.store.spoil_credentials()
    cell.configure()
    await cell.call_fails(cell.entry.refusal_statuses, "password|certificate|key|credentials", within=10)


@row(Need.READ_ONLY_USER)
async def read_only_user(cell: Cell) -> None:
    await cell.prepare()
    await cell.store.make_read_only()
    if Ability.WRITES in cell.entry.abilities:
        await cell.call_fails(cell.entry.refusal_statuses, r"\S", within=10)
        await cell.also_run("run job -- true", 125, host="b", within=10)
    else:
        await expect_red(cell, "cannot take locks")


@row(Need.READ_ONLY_USER, Need.READS_WITHOUT_WRITING, Ability.INSPECTS)
async def read_only_user_reads(cell: Cell) -> None:
    await cell.prepare()
    await cell.store.make_read_only()
    for line in "list", "show job", "check --succeeded-within 1h job":
        await cell.run(line, says="job")
    await cell.run("check --all", says="OK - .*writes were not tested")


@row()
async def different_store(cell: Cell) -> None:
    """A host refuses an empty store at a known address, and also another group that forms there."""
    statuses = cell.entry.outage_statuses + cell.entry.refusal_statuses
    await cell.take_turn("job", "a")
    await cell.call()
    cell.is_set_up.set()
    await cell.store.replace()
    cell.follow_ports()
    await cell.call_fails(statuses, "group|cluster")
    await cell.take_turn("job", "b")
    await cell.call_fails(statuses, "group|cluster")


@row(Ability.INSPECTS)
async def write_check_leaves_nothing(cell: Cell) -> None:
    async def check(lines: list[str], *statuses: int) -> None:
        before = set(await cell.store.contents())
        await asyncio.gather(*(cell.run(line, *statuses, host="b") for line in lines))
        changed = before.symmetric_difference(await cell.store.contents()) - cell.store.scratch_keys
        expect(not changed, f"the checks added or removed {sorted(changed)}")

    await check(["status", "doctor --clock-time 0"], 0, 1)
    job = await cell.rival_job(60)
    await check(["status", "doctor --clock-time 0", "failover metrics"], 0)
    names = [lock["name"] for lock in json.loads((await cell.run("list --json")).output)["locks"]]
    expect(names == ["job"], f"the store has the locks {names}")
    await job.finishes()


@row(Need.RESTART, Ability.HOLDS, stage=Stage.RESTART)
async def restart(cell: Cell) -> None:
    async def renewal() -> tuple[int, int]:
        holder = (await cell.show())["holders"][0]
        return holder["token"], holder["heartbeat"] or 0  # A shell client may get a new token instead.

    async def is_renewed() -> bool:
        return await renewal() > first

    job = await cell.holder(45)
    await cell.restart_servers()
    if cell.store.is_direct:
        await job.keeps_running(45)  # No command shows its renewals.
    else:
        first = await renewal()
        await eventually("a renewal", is_renewed, 2)
    await job.finishes()
    expect(await cell.use(host="b", within=20) > await job.starts(), "the token did not increase")


async def block_new_locks(cell: Cell) -> None:
    await cell.prepare()
    await cell.block_writes()
    if not cell.store.has_spare_room:
        return
    # A database on a full disk still has room in its own file, which these locks use up.
    for attempt in range(20):
        more = " ".join(f"--also {attempt}-{n:0180}" for n in range(12))
        filler = await cell.run(f"run --try {more} {attempt} -- true", 0, 124, 125, host="setup")
        if filler.process.returncode != 0:
            return
    raise Failed("the store did not fill up")


@row(Ability.INSPECTS, stage=Stage.BLOCKED)
async def unwritable_status(cell: Cell) -> None:
    await block_new_locks(cell)
    await asyncio.gather(expect_red(cell, cell.store.blocked_cause),
                         cell.run("check --all", 1, says=cell.store.blocked_cause))


@row(Ability.WRITES, stage=Stage.BLOCKED)
async def unwritable_call(cell: Cell) -> None:
    """The second host must not mistake the unfinished attempt of the first for a holder."""
    await block_new_locks(cell)
    more = " ".join(f"--also {n:0180}" for n in range(15)) if cell.store.has_spare_room else ""
    for host, option in ("b", "--wait 8"), ("c", "--try"):
        await cell.also_run(f"run {option} --quiet -E 0 {more} job -- true", 124, 125, host=host,
                            says=cell.store.blocked_cause)
    call = await cell.start(cell.entry.calls[0], "a", cell.entry)
    statuses = cell.entry.outage_statuses + cell.entry.refusal_statuses + (74,)
    if await call.exits(*statuses, *[0] * cell.store.has_spare_room) != 0:
        await call.exits(*statuses, says=cell.store.blocked_cause)


@row(Ability.HOLDS, stage=Stage.BLOCKED)
async def unwritable_holder(cell: Cell) -> None:
    """Unless its heartbeats still fit into the store, the holder stops and names the cause."""
    job = await cell.holder(15)
    await cell.block_writes()
    await asyncio.wait([job.stopped], timeout=16)
    if job.stopped.done() or not cell.store.has_spare_room:
        await cell.is_lost(job, 0, says=cell.store.blocked_cause)
