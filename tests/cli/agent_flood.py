"""Floods `dex-lock agent` with requests, and checks that a lock which it already holds does not suffer.

Usage: agent_flood.py burst COUNT | slow-reader | limits SERVER_PID
"""

import json
import os
import re
import signal
import subprocess
import sys
import threading
import time
from typing import Any, Dict, Iterable

Event = Dict[str, Any]
LEADER = 10**9
LOCKS_MAX = 200_000
CALLS_MAX = 30_000


def boot_ms() -> int:
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 10**6


class Agent:
    def __init__(self, timeout_ms: int) -> None:
        self.notices = {"hello", "waiting", "renewed"}
        self.process = subprocess.Popen(["dex-lock", "agent"], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.process.stdin and self.process.stdout
        self.input, self.output = self.process.stdin, self.process.stdout
        self.send([{"id": LEADER, "do": "acquire", "name": "leader", "timeout_ms": timeout_ms}])
        self.deadline = self.reply()["deadline_ms"]

    def send(self, requests: Iterable[Event]) -> None:
        for request in requests:
            self.input.write(json.dumps(request).encode() + b"\n")
        self.input.flush()

    def send_in_background(self, requests: Iterable[Event]) -> None:
        threading.Thread(target=self.send, args=(requests,), daemon=True).start()

    def event(self) -> Event:
        event: Event = json.loads(self.output.readline())
        assert event["event"] != "lost", event
        if event["event"] == "renewed":
            self.deadline = dict(event["deadlines"]).get(LEADER, self.deadline)
        return event

    def reply(self) -> Event:
        while (event := self.event())["event"] in self.notices:
            pass
        return event


def burst(count: int) -> None:
    agent = Agent(10_000)
    if count > LOCKS_MAX:
        agent.notices.add("overdue")  # Beyond the limit, a renewal may be late, but no lock may be lost.
    agent.send_in_background({"id": n, "do": "acquire", "name": f"n/{n}"} for n in range(count))
    held, limit = 0, LOCKS_MAX
    for _ in range(count):
        reply = agent.reply()
        assert reply["event"] == "held" or reply["error"] == "store_busy", reply
        held += reply["event"] == "held"
        if stated := re.search(r"at most (\d+) locks at a time under its memory limit", reply.get("text", "")):
            limit = int(stated[1])
    assert held == min(count, limit - 1) and limit > 10_000, (held, limit)
    agent.send([{"id": count, "do": "remaining", "lock": LEADER}])
    assert agent.reply()["remaining_ms"] > 0
    agent.input.close()
    agent.output.read()
    assert agent.process.wait() == 0


def slow_reader() -> None:
    """Renewals, and the current deadline of a new lock, reach a program that is far behind with its events."""
    count = 12_000
    agent = Agent(5_000)
    agent.send({"id": n, "do": "remaining", "lock": LEADER} for n in range(count))
    agent.send([{"id": count, "do": "acquire", "name": "late", "timeout_ms": 5_000}])
    time.sleep(4)  # The program is busy, and both locks are renewed several times.
    resumed, first_deadline, read = boot_ms(), agent.deadline, 0
    while agent.deadline == first_deadline:
        read += agent.event()["event"] == "remaining"
    assert read < count / 2, read
    while (reply := agent.reply())["event"] != "held":
        pass
    assert reply["deadline_ms"] > resumed + 1_500, (reply, resumed)


def limits(server: int) -> None:
    """The server is stopped, so no request finishes. Each `also` counts as many locks but requests only one."""
    agent = Agent(600_000)
    os.kill(server, signal.SIGSTOP)
    names = [str(n) for n in range(4_999)]
    sets = LOCKS_MAX // 5_000
    agent.send({"id": n, "do": "acquire", "name": "set", "also": names} for n in range(sets))
    reply = agent.reply()
    assert (reply["id"], reply["error"]) == (sets - 1, "store_busy") and "200000 locks" in reply["text"], reply
    agent.send([{"id": 100, "do": "cancel", "request": 0}])
    assert [agent.reply()["id"] for _ in range(2)] == [0, 100]
    agent.send([{"id": 101, "do": "acquire", "name": "set", "also": names}])
    agent.send_in_background(
        {"id": 1000 + n, "do": "store_value", "lock": LEADER, "value": "v", "limit_ms": 600_000}
        for n in range(CALLS_MAX + 1)
    )
    reply = agent.reply()
    assert (reply["id"], reply["error"]) == (1000 + CALLS_MAX, "store_busy"), reply
    agent.process.kill()


if sys.argv[1] == "burst":
    burst(int(sys.argv[2]))
elif sys.argv[1] == "limits":
    limits(int(sys.argv[2]))
else:
    slow_reader()
