"""Judges a run by what was written down: no two holders at once, tokens in order, nobody hung or starved.

Pure: lives, pauses, fault and run records come in (times CLOCK_BOOTTIME, ns), findings and figures go out.

A holder is whoever has one token of one lock: the command, its grandchild, or the steps of a script.  Once a
higher token was used nothing may tick under a lower one.  There is one exception, the known limit of leases: a
guardian that was stopped itself cannot stop its command.  Ticks from the stop until GRACE after it went on are
late then, not wrong, and a resource that compares tokens would refuse them; they are counted.
"""

import math
import re
from dataclasses import dataclass, field
from typing import Any, Optional

import shell_holds

SECOND = 1_000_000_000
GRACE = SECOND // 2  # to be scheduled again, and to kill
STEP_GRACE = SECOND  # the same, and to start the program that does the step
STARVED_AFTER = 30 * SECOND  # plus T + T2, with a majority all the time
PASSED_MAX = 5  # times that others who came later get the lock before a waiter with a majority

NOT_ACQUIRED, LOST, LOST_LATE, SUPERSEDED = 124, 121, 122, 120
UNAVAILABLE = 75
QUIET_BUSY = 99  # The workers pass this status to -E together with --quiet.
OTHER_STATUSES = {"reserve": (NOT_ACQUIRED, UNAVAILABLE), "unreserve": (UNAVAILABLE,)}
BUSY_MESSAGE = re.compile(
    r"^dex-lock: (lock \S+: )?(waiting[^:]*: |not acquired in time: )?(held by|reserved as)", re.MULTILINE)
# What `run` says if the servers may not know that a job is done.
UNSURE = ("done once more", "the job may run again", "not confirmed")
KILLED, TERMINATED = -9, -15
CHANGE_STATUSES = (0, 1, 74, 78)  # done, too few answer, a server failed, somebody else was faster


@dataclass
class Verdict:
    findings: list = field(default_factory=list)
    grants: int = 0
    longest_overlap: int = 0   # ns, between two lives; must be 0
    longest_excused: int = 0   # ns, of holders whose guardian was stopped
    refused_ticks: int = 0     # how many ticks of those a resource would refuse by their token
    longest_gap: int = 0       # ns, that a waiter with a majority saw a free lock
    hangs: int = 0
    reservations: int = 0      # This many were confirmed.
    reserved_grants: int = 0   # This many went to the owner of a confirmed reservation.
    shell_holds: int = 0
    transfers: set[int] = field(default_factory=set)  # These tokens continued the hold of a shell client.


@dataclass
class Reservation:
    """It may exist from `requested` to `ended`. It must exist from the exit of `confirmed_by` to `given_up`."""
    key: str
    requested: int
    confirmed_by: Optional[dict[str, Any]]
    given_up: int
    ended: int


def subtract(spans, holes):
    """The parts of `spans` that lie in none of `holes`."""
    for start, end in holes:
        rest = []
        for a, b in spans:
            if end <= a or b <= start:
                rest.append((a, b))
                continue
            if a < start:
                rest.append((a, start))
            if end < b:
                rest.append((end, b))
        spans = rest
    return spans


def is_excused(life, tick, pauses):
    """A script that was stopped may begin a step on an answer from before; that step is late as a whole."""
    if any(start <= tick <= end + GRACE for start, end in pauses):
        return True
    return life.role == "step" and any(
        start <= life.ticks[0] <= end + STEP_GRACE for start, end in pauses)


class Holder:
    """All lives under one token. `strict`: the ticks that nothing excuses."""

    def __init__(self, lives, pauses):
        self.lives = lives
        self.token = lives[0].token
        ticks = [(tick, life.guardian) for life in lives for tick in life.ticks]
        self.first = min(tick for tick, _ in ticks)
        self.last = max(tick for tick, _ in ticks)
        self.ticks = sorted(tick for tick, _ in ticks)
        self.strict = sorted(tick for life in lives for tick in life.ticks
                             if not is_excused(life, tick, pauses.get(life.guardian, [])))

    def named(self):
        life = self.lives[0]
        return "token %d (%s, guardian %d)" % (self.token, life.client, life.guardian)


def holders_of(lock, lives, pauses, verdict):
    """In the order of their tokens; one token that two were given is a finding."""
    by_token = {}
    for life in lives:
        if life.lock == lock and life.ticks:
            by_token.setdefault(life.token, []).append(life)
    for token, group in sorted(by_token.items()):
        if len({(life.client, life.guardian) for life in group}) > 1:
            verdict.findings.append("lock %s: token %d was given to two: %s" % (
                lock, token, sorted({(life.client, life.guardian) for life in group})))
    return [Holder(group, pauses) for _, group in sorted(by_token.items())]


def judge_overlaps(lock, holders, verdict):
    following = None  # the holder of a higher token that was first to work
    for holder in reversed(holders):
        if following is not None:
            late = [tick for tick in holder.ticks if tick >= following.first]
            wrong = [tick for tick in holder.strict if tick >= following.first]
            if wrong:
                overlap = wrong[-1] - following.first
                verdict.longest_overlap = max(verdict.longest_overlap, overlap, 1)
                what = ("tokens out of order" if holder.first > following.first else "overlap")
                verdict.findings.append(
                    "lock %s: %s: %s worked until %.3f s after the first tick of %s at %d" % (
                        lock, what, holder.named(), overlap / SECOND, following.named(),
                        following.first))
            elif late:
                verdict.longest_excused = max(verdict.longest_excused, late[-1] - following.first)
            verdict.refused_ticks += len(late)
        if following is None or holder.first < following.first:
            following = holder


def judge_sharing(lock: str, holders: list[Holder], facts: dict[str, Any], verdict: Verdict) -> None:
    """A run's `share` is the part of the lock that it holds. It is 0 for a reader, and absent for an exclusive run.

    A holder was granted after all lower tokens, so each of those that works later was still holding the lock then.
    """
    earlier: list[tuple[Holder, dict[str, Any]]] = []
    for holder, run in runs_by_holder(holders, facts):
        beside = [(one, its) for one, its in earlier if one.strict and one.strict[-1] >= holder.first]
        for one, its in beside:
            if its["from"] > holder.first:
                verdict.findings.append("lock %s: tokens out of order: %s was requested after %s had started" % (
                    lock, one.named(), holder.named()))
        if beside and sum(its.get("share", math.inf) for _, its in [*beside, (holder, run)]) > 1:
            verdict.findings.append("lock %s: overlap: %s started at %d beside %s" % (
                lock, holder.named(), holder.first, ", ".join(one.named() for one, _ in beside)))
        earlier.append((holder, run))


def majority_lost(client, facts):
    """When `client` could not count on a majority of the members that there were: spans."""
    end = facts["end"]
    moments = [(since, None, members) for since, members in facts["members"]]
    for fault in facts["faults"]:
        if not fault.get("takes"):
            continue
        if fault["clients"] and client not in fault["clients"]:
            continue
        until = end if fault.get("lasting") or fault["to"] is None else fault["to"]
        for server in fault["servers"]:
            moments.append((fault["from"], 1, server))
            moments.append((until, -1, server))
    members, down = [], {}
    spans, since = [], None
    for at, change, what in sorted(moments, key=lambda moment: moment[0]):
        if change is None:
            members = what
        else:
            down[what] = down.get(what, 0) + change
        healthy = sum(1 for server in members if down.get(server, 0) == 0)
        if healthy <= len(members) // 2 and since is None:
            since = at
        elif healthy > len(members) // 2 and since is not None:
            spans.append((since, at))
            since = None
    if since is not None:
        spans.append((since, end))
    return spans


def moving_locks(facts):
    """Returns the spans in which many locks may be on their way to other servers, so that none can be granted."""
    if not facts.get("names"):
        return []
    return [(change["moving"], change["to"] or facts["end"]) for change in facts["changes"] if change.get("moving")]


def reservations_of(lock: str, facts: dict[str, Any]) -> list[Reservation]:
    """An `unreserve` may take effect as soon as it starts, and even if it fails."""
    runs = sorted((run for run in facts["runs"] if run["lock"] == lock), key=lambda run: run["from"])
    unreserves = [run for run in runs if run["kind"] == "unreserve"]
    found = []
    for run in (run for run in runs if run["kind"] == "reserve"):
        later = [one for one in unreserves if one["key"] == run["key"] and one["to"] > run["from"]]
        found.append(Reservation(
            run["key"], run["from"], run if run["status"] == 0 else None,
            given_up=min((one["from"] for one in later), default=facts["end"]),
            ended=min((one["to"] for one in later if one["status"] == 0), default=facts["end"])))
    return found


def judge_shell_clients(holders: list[Holder], facts: dict[str, Any], verdict: Verdict) -> None:
    events = shell_holds.parse(facts["shell_calls"])
    holds = shell_holds.holds_of(events)
    verdict.shell_holds = len(holds)
    verdict.transfers = shell_holds.transferred_tokens(holds)
    verdict.findings += shell_holds.findings(events, {one.token: one.first for one in holders}, facts["pauses"])
    if not holds:
        verdict.findings.append("no shell client ever held the lock")


def is_transfer(holder: Holder, verdict: Verdict) -> bool:
    return holder.lives[0].lock == shell_holds.LOCK and holder.token in verdict.transfers


def judge_gaps(lock, holders, facts, verdict):
    reservations = reservations_of(lock, facts)
    held = [(holder.first, holder.last) for holder in holders]
    came = {run["pid"]: run["from"] for run in facts["runs"]}
    grants = [holder for holder in holders if not is_transfer(holder, verdict)]
    for run in facts["runs"]:
        if run["lock"] != lock or run["kind"] not in ("wait", "limited"):
            continue
        mine = [holder.first for holder in holders
                if any(life.guardian == run["pid"] for life in holder.lives)]
        waits = [(run["from"], min(mine) if mine else run["to"])]
        away = facts["pauses"].get(run["pid"], []) + majority_lost(
            facts["clients"].index(run["client"]), facts) + moving_locks(facts)
        away += [(one.requested, one.ended) for one in reservations if one.key != run["key"]]
        ready = subtract(waits, away)
        passed = sum(1 for holder in grants if came.get(holder.lives[0].guardian, 0) > run["from"] and
                     any(start <= holder.first < end for start, end in ready))
        if passed > PASSED_MAX and facts.get("queues", True):
            verdict.findings.append("lock %s: %d who came later got it before run %d of %s" % (
                lock, passed, run["pid"], run["client"]))
        bound = STARVED_AFTER + int((facts["longest_lease"]) * SECOND)
        for start, end in subtract(ready, held):
            verdict.longest_gap = max(verdict.longest_gap, end - start)
            if end - start > bound:
                verdict.findings.append(
                    "lock %s: free for %.1f s from %d, and run %d of %s waited with a majority" % (
                        lock, (end - start) / SECOND, start, run["pid"], run["client"]))


def status_is_expected(run):
    status = run["status"]
    if status == KILLED:
        return run["killed"]
    if status == TERMINATED:
        return run["told_to_end"]
    if run["kind"] == "loop":
        return status == 0 and not run["said"].startswith("status ")
    if run["kind"] in OTHER_STATUSES:
        return status in (0, *OTHER_STATUSES[run["kind"]])
    if status == NOT_ACQUIRED or (status == QUIET_BUSY and "--quiet" in run["options"]):
        return run["kind"] in ("limited", "try")
    if status == SUPERSEDED:
        return run["gives_way"] or "--latest" in run["options"]
    if status == 0 and run["job"]:
        return True  # it is done already
    if status == LOST_LATE:
        return run["paused"] > 0
    return status in (run["wanted"], LOST)


def may_be_forgotten(run, until, facts):
    """Returns True if a store may have lost the result of `run` before the time `until`."""
    return any("loses_since" in fault and fault.get("lock", run["lock"]) == run["lock"] and
               fault["loses_since"] <= run["to"] and run["from"] <= (fault["to"] or facts["end"]) and
               fault["from"] <= until for fault in facts["faults"])


def judge_jobs(lock, holders, facts, verdict):
    """Nobody begins a job that somebody has done."""
    runs = {(run["client"], run["pid"]): run for run in facts["runs"] if run["lock"] == lock and run["job"]}
    done = {}
    for holder in holders:
        run = runs.get((holder.lives[0].client, holder.lives[0].guardian))
        if run is None:
            continue
        first, first_run = done.get(run["job"], (None, None))
        if first and not may_be_forgotten(first_run, holder.first, facts):
            verdict.findings.append("lock %s: job %s was done by %s, and begun again by %s" % (
                lock, run["job"], first.named(), holder.named()))
        if run["status"] == 0 and not any(text in run["said"] for text in UNSURE):
            done[run["job"]] = holder, run


def runs_by_holder(holders: list[Holder], facts: dict[str, Any]) -> list[tuple[Holder, dict[str, Any]]]:
    runs = {(run["client"], run["pid"]): run for run in facts["runs"]}
    processes = [(holder, (holder.lives[0].client, holder.lives[0].guardian)) for holder in holders]
    return [(holder, runs[process]) for holder, process in processes if process in runs]


def judge_reservations(lock: str, holders: list[Holder], facts: dict[str, Any], verdict: Verdict) -> None:
    """Only the owner of the key works while a reservation is certain to exist."""
    keys = {holder.token: run["key"] for holder, run in runs_by_holder(holders, facts)}
    for reservation in reservations_of(lock, facts):
        reserve = reservation.confirmed_by
        if reserve is None:
            continue
        verdict.reservations += 1
        # A store may also have lost the grant of an outsider whose lease is still running.
        writes = {**reserve, "from": reserve["from"] - facts["longest_lease"] * SECOND}
        for holder in holders:
            if holder.last < reserve["to"] or holder.first >= reservation.given_up:
                continue
            inside = [tick for tick in holder.strict if reserve["to"] <= tick < reservation.given_up]
            if keys.get(holder.token) == reservation.key:
                verdict.reserved_grants += 1
            elif inside and not may_be_forgotten(writes, inside[0], facts):
                verdict.findings.append("lock %s: the outsider with %s worked at %d, inside the reservation %s" % (
                    lock, holder.named(), inside[0], reservation.key))


def judge_replacements(lock: str, holders: list[Holder], facts: dict[str, Any], verdict: Verdict) -> None:
    """Only --replace stops a running command, and only a replaceable one. --latest supersedes only waiters."""
    replacing = [run for run in facts["runs"] if run["lock"] == lock and "--replace" in run["options"]]
    for holder, run in runs_by_holder(holders, facts):
        has_rival = any(one is not run and one["from"] <= run["to"] and run["from"] <= one["to"] for one in replacing)
        if run["status"] == SUPERSEDED and not (run["gives_way"] and has_rival):
            verdict.findings.append("lock %s: %s was superseded after its command had started" % (lock, holder.named()))


def breaks_quiet(run: dict[str, Any]) -> bool:
    """A run with --quiet must report an outage, and must not report a busy lock."""
    if "--quiet" not in run["options"]:
        return False
    return not run["said"] if run["status"] == NOT_ACQUIRED else bool(BUSY_MESSAGE.search(run["said"]))


def late_guardians(holders):
    """Those whose command worked on when a higher token was in use already, excused or not."""
    late, first = set(), None
    for holder in reversed(holders):
        if first is not None and holder.last >= first:
            late |= {life.guardian for life in holder.lives}
        first = holder.first if first is None else min(first, holder.first)
    return late


def judge_runs(facts, late, verdict):
    for run in facts["runs"]:
        command = run["kind"] if run["kind"] in OTHER_STATUSES else "run --" + run["kind"]
        about = "%s of %s for %s (pid %d, %.1f s)" % (
            "script" if run["kind"] == "loop" else " ".join([command] + run["options"]), run["client"], run["lock"],
            run["pid"], (run["to"] - run["from"]) / SECOND)
        if run["hung"]:
            verdict.hangs += 1
            verdict.findings.append("hang: %s %s; it said: %s" % (about, run["hung"], run["said"]))
        elif run["pid"] in late and run["kind"] != "loop" and run["status"] == run["wanted"]:
            verdict.findings.append("success although it was late: %s" % about)
        elif not status_is_expected(run):
            verdict.findings.append("status %d: %s; it said: %s" % (
                run["status"], about, run["said"]))
        elif breaks_quiet(run):
            verdict.findings.append("wrong output with status %d: %s; it said: %s" % (
                run["status"], about, run["said"] or "nothing"))
    for hang in facts["hangs"]:
        verdict.hangs += 1
        verdict.findings.append("hang: " + hang)
    for left in facts["left_behind"]:
        verdict.findings.append("left behind: " + left)
    verdict.findings += ["crash: " + crash for crash in facts["crashes"]]


def judge_changes(facts, verdict):
    """A change of the members may be refused, or fail for want of a server; it is tried again."""
    for call in facts["calls"]:
        if call["to"] is None:
            continue  # of a change that is told below
        if call["hung"]:
            verdict.hangs += 1
            verdict.findings.append("hang: reconfigure of %(client)s from %(from)d; it said: %(said)s" % call)
        elif call["status"] not in CHANGE_STATUSES and not (call["killed"] and call["status"] == KILLED):
            verdict.findings.append("status %(status)s: reconfigure of %(client)s; it said: %(said)s" % call)
        moved = re.search(r"^done: epoch \d+, (\d+) locks?", call["said"], re.MULTILINE)
        if moved and int(moved[1]) < facts.get("names", 0):
            verdict.findings.append("reconfigure moved only %s of %d locks" % (moved[1], facts["names"]))
    for change in facts["changes"]:
        if change["to"] is None:
            verdict.findings.append("never replaced: %s, %s; reconfigure said: %s" % (
                change["servers"], change["done"], facts["calls"][-1]["said"] if facts["calls"] else "nothing"))


def judge(lives, facts):
    """facts: runs, pauses (pid -> spans), faults, clients (names), members (from when on which servers), changes of
    these, calls of reconfigure for them, end, longest_lease (seconds), hangs, left_behind and crashes (texts).
    Optional: names (how many locks were created beforehand) and queues (false if some servers keep no queue).
    A run with shell clients also has shell_calls, the log of their scripts."""
    verdict = Verdict()
    late = set()
    for lock in sorted({run["lock"] for run in facts["runs"]} | {life.lock for life in lives}):
        holders = holders_of(lock, lives, facts["pauses"], verdict)
        if lock == shell_holds.LOCK:
            judge_shell_clients(holders, facts, verdict)
        verdict.grants += sum(not is_transfer(holder, verdict) for holder in holders)
        if any("share" in run for run in facts["runs"] if run["lock"] == lock):
            judge_sharing(lock, holders, facts, verdict)
        else:
            judge_overlaps(lock, holders, verdict)
            late |= late_guardians(holders)
        judge_gaps(lock, holders, facts, verdict)
        judge_jobs(lock, holders, facts, verdict)
        judge_reservations(lock, holders, facts, verdict)
        judge_replacements(lock, holders, facts, verdict)
    judge_runs(facts, late, verdict)
    judge_changes(facts, verdict)
    return verdict
