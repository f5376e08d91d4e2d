"""An operator who replaces lock servers while all goes on, as docs/servers.md tells it.

Now and then one server is lost for good or retired, spare hosts with empty stores come into its place in
`lock_servers` of one client, and that client runs `dex-lock reconfigure` until it is done.  The other clients get
the new list later, one by one.  Driven by the thread that does the faults, a step at a time.

With damage, bits are flipped in the store of the server first.  It goes on running for a while, and the change is the
documented repair.  So at most one member is damaged at any time.
"""

import os
import random
import signal
import subprocess
import time
from dataclasses import dataclass

import corruption
import names
import processes
from workload import now

LEAST, MOST = 3, 5       # members
HOSTS = MOST + 4         # so many spares that a lost one is not taken in again at once

# How a server is lost.  `returned`: it comes back with its old store, too late.  `renewed`: with a new disk, into its
# own place.
LOSSES = ("killed", "returned", "wiped", "renewed", "retired")
# Who makes the change: one; one who is killed in the middle; two with one list; two with two.
MANNERS = ("alone", "alone", "killed", "together", "rivals")

# Seconds, but for the first, a share of what was asked for.
PAUSE = (0.6, 1.2)       # between two changes
AGAIN = (0.2, 3.0)       # until a change that failed, or was left half-way, is tried again
CALL_LIMIT = 90.0        # also on a host that is suspended for a while
LAST_LIMIT = 180.0       # for the change under way when all faults are healed
FIRST_GUESS = 0.5        # that a change takes after its plan is printed
PER_NAME = 0.015         # is added to both limits for each lock name
LOG_PATIENCE = 10.0      # for a moment at which the redo log has entries
FROZEN_FOR = 10.0        # until a holder that the frozen record does not list has stopped
DAMAGED_FOR = (0.1, 0.3)  # until the repair begins; a share of what was asked for, like PAUSE

DAMAGE_SHARE = 0.6       # of the changes that are drawn
BUSY_LOCKS = ("main", "side")
IDLE_LOCKS = 5           # that are damaged together with the busy ones


@dataclass
class Scenario:
    """`loss` is None if the group only grows.  `joining` is None if the number of new members is drawn."""
    loss: str
    manner: str
    damage: str = None
    joining: int = None


# A run with damage begins with these, so that even a short one has every kind of damage and change.
OPENING = (
    Scenario("renewed", "alone", "log"),
    Scenario(None, "killed", joining=1),
    Scenario("retired", "alone", "files", joining=0),
    Scenario("retired", "alone", "data", joining=1),
)


def next_scenario(draw, number, members, damage):
    if damage and number < len(OPENING):
        return OPENING[number]
    scenario = Scenario(draw.choice(LOSSES), draw.choice(MANNERS))
    if damage and draw.random() < DAMAGE_SHARE:
        scenario.damage = draw.choice(corruption.KINDS)
        scenario.loss = draw.choice(("renewed", "retired", "returned"))
    elif damage and len(members) < MOST and draw.random() < 0.5:
        scenario.loss, scenario.joining = None, draw.randint(1, MOST - len(members))
    return scenario


def next_members(draw, members, spares, loss, joining=None, candidates=None):
    """Who is lost, of `candidates` if there are any, and who is there afterwards."""
    lost = draw.choice(candidates or members) if loss else None
    if loss == "renewed":
        return lost, list(members)
    rest = [member for member in members if member is not lost]
    if joining is None or not LEAST <= len(rest) + joining <= MOST:
        joining = draw.choice([number for number in (0, 1, 1, 1, 2) if LEAST <= len(rest) + number <= MOST])
    return lost, rest + spares[:joining]


class Operator:
    """`given` has the arguments of the run.  `members` are those of `servers` that are in use; the list is
    changed in place.  `busy` is that of Faults."""

    def __init__(self, given, servers, members, clients, busy):
        self.seed = given.seed
        self.every = given.replace
        self.damage = given.damage
        self.names = given.names
        self.damaged_locks = set()
        self.members = members
        self.spares = [server for server in servers if server not in members]
        self.clients = clients
        self.busy = busy
        self.usual = FIRST_GUESS
        self.ending = False
        self.changes = []
        self.calls = []
        self.members_since = [(0, [server.name for server in members])]
        self.steps = self._work() if self.every else iter(())

    def step(self):
        """False: nothing is left to do."""
        return next(self.steps, False)

    def is_opening(self):
        """True until the changes of OPENING are done, or one of them has taken too long."""
        if not self.damage or len(self.members_since) > len(OPENING):
            return False
        return not self.changes or now() - self.changes[-1]["from"] < self._limit(LAST_LIMIT) * 1e9

    def _limit(self, seconds):
        return seconds + self.names * PER_NAME

    def settle(self):
        """Ends the change under way."""
        self.ending = True
        deadline = time.monotonic() + self._limit(LAST_LIMIT)
        while self.step() and time.monotonic() < deadline:
            time.sleep(0.02)

    def _work(self):
        old = []  # clients with the old list
        while True:
            draw = random.Random("replacement %d %d" % (self.seed, len(self.changes)))
            yield from self._pause(draw, draw.uniform(*PAUSE) * self.every, old)
            if self.ending:
                return
            client = yield from self._change(draw)
            old = [one for one in draw.sample(self.clients, len(self.clients)) if one is not client]

    def _pause(self, draw, seconds, old):
        """In which the clients with the `old` list get the new one."""
        parts = sorted(draw.uniform(0, seconds) for _ in old) + [seconds]
        start = time.monotonic()
        for until, client in zip(parts, old + [None]):
            while time.monotonic() - start < until:
                if self.ending:
                    return
                yield True
            if client:
                client.use(self.members)

    def _change(self, draw):
        """Returns the client that has the new list."""
        scenario = next_scenario(draw, len(self.changes), self.members, self.damage)
        loss, manner = scenario.loss, scenario.manner
        suitable = [one for one in self.members if scenario.damage and corruption.suits(scenario.damage, one)]
        lost, members = next_members(draw, self.members, self.spares, loss, scenario.joining, suitable)
        client, other = draw.sample(self.clients, 2)
        while (lost, "processes") in self.busy:
            yield True
        self.busy.add((lost, "processes"))
        change = {"kind": "replace", "takes": True, "servers": [lost.name] if lost else [], "clients": [],
                  "from": now(), "moving": None, "to": None, "damage": scenario.damage, "flips": 0,
                  "done": "%s, by %s %s" % (loss or "grown", client.name, manner),
                  "members": [one.name for one in members]}
        self.changes.append(change)
        idle = (yield from self._corrupt(draw, lost, change)) if suitable else []
        if loss in ("wiped", "renewed"):
            lost.renew()
        elif loss in ("killed", "returned"):
            lost.kill()
        for server in members:
            if server in self.spares:
                self.spares.remove(server)
                server.renew()
        client.use(members)
        if manner == "together":
            other.use(members)
        elif manner == "rivals":
            rival = self.spares.pop(0)
            self.spares.append(rival)
            rival.renew()
            other.use(members[:-1] + [rival])
        change["moving"] = now()
        yield from self._reconfigure(draw, client, other, manner)
        if suitable:
            yield from self._unfreeze(client, idle)
        if loss == "returned":
            lost.start()
        if lost and lost not in members:
            self.spares.append(lost)
        self.busy.remove((lost, "processes"))
        self.members[:] = members
        change["to"] = now()
        self.members_since.append((change["to"], change["members"]))
        return client

    def _corrupt(self, draw, server, change):
        """Kills the server, flips bits in its store, and lets it run again for a while.  Returns the idle locks
        that were chosen for damage."""
        deadline = time.monotonic() + LOG_PATIENCE
        while change["damage"] == "log" and not corruption.log_has_entries(server.store) and (
                time.monotonic() < deadline):
            yield True
        server.kill()
        idle = [names.name_of(number) for number in draw.sample(range(self.names), min(self.names, IDLE_LOCKS))]
        self.damaged_locks.update(idle)
        change["flips"] = corruption.corrupt(change["damage"], server.store, list(BUSY_LOCKS) + idle, draw)
        change["done"] = "had %d flips in its %s, %s" % (change["flips"], change["damage"], change["done"])
        server.start()
        until = time.monotonic() + draw.uniform(*DAMAGED_FOR) * self.every
        while time.monotonic() < until:
            yield True
        return idle

    def _unfreeze(self, client, idle):
        """Reopens the locks that the change froze because another server failed while one was damaged.

        If the change was interrupted, only some members may have a frozen copy, and `show` can miss it. The workload
        settles that for the busy locks. Nobody writes the `idle` ones, so they are always unfrozen."""
        frozen = []
        for lock in BUSY_LOCKS:
            if "found this lock damaged" in (yield from self._output(client, "show", lock)):
                frozen.append(lock)
        until = time.monotonic() + (FROZEN_FOR if frozen else 0)
        while time.monotonic() < until:
            yield True
        for lock in frozen + idle:
            yield from self._output(client, "unfreeze", lock)

    @staticmethod
    def _output(client, *arguments):
        """Repeats a dex-lock command until a majority of the servers has answered it, and returns its output."""
        while True:
            process = client.start(["dex-lock", *arguments], subprocess.PIPE, subprocess.DEVNULL)
            while process.poll() is None:
                yield True
            output = process.communicate()[0].decode(errors="replace")
            if process.returncode == 0:
                return output

    def _reconfigure(self, draw, client, other, manner):
        if manner == "killed":
            yield from self._call(client, draw.uniform(0, self.usual))
        elif manner != "alone":
            second = self._call(other)
            for _ in self._call(client):
                next(second, None)
                yield True
            yield from second
        while not (yield from self._call(client)):
            again = time.monotonic() + draw.uniform(*AGAIN)
            while time.monotonic() < again:
                yield True

    def _call(self, client, killed_after=None):
        """Whether the group has the members that this client lists, and all of them vote.  `killed_after` counts
        from the first output, because little can go wrong before the plan is printed."""
        path = os.path.join(client.folder, "reconfigure.%d" % len(self.calls))
        call = {"client": client.name, "from": now(), "to": None, "status": None, "killed": False, "hung": False,
                "said": ""}
        self.calls.append(call)
        with open(path, "wb") as log:
            process = client.start(["dex-lock", "reconfigure", "--yes"], log, log)
        start = planned = time.monotonic()
        while process.poll() is None:
            spent = time.monotonic() - start
            if os.path.getsize(path) == 0:
                planned = time.monotonic()
            elif killed_after is not None:
                call["killed"] = time.monotonic() - planned >= killed_after
            call["hung"] = spent >= self._limit(CALL_LIMIT)
            if call["killed"] or call["hung"]:
                processes.send([process.pid], signal.SIGKILL)
                process.wait()
            yield True
        with open(path, encoding="utf-8", errors="replace") as log:
            call["said"] = log.read()
        call["status"], call["to"] = process.returncode, now()
        if "done: " in call["said"]:
            self.usual = time.monotonic() - planned
        return call["status"] == 0 and "the change is incomplete" not in call["said"]
