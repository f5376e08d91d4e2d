"""A client of `dex-lock agent` that runs the steps in its arguments: agent_program.py LOCK STEP...

It writes process IDs to LOCK.agent, LOCK.children and LOCK.orphan, and prints the events that it reads.
"""

import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

name = sys.argv[1]
agent = subprocess.Popen(["dex-lock", "agent"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
Path(name + ".agent").write_text(str(agent.pid))
children = []


def ask(reply, **keys):
    agent.stdin.write(json.dumps(keys).encode() + b"\n")
    read_until(reply)


def read_until(reply):
    for line in agent.stdout:
        print(line.decode(), end="", flush=True)
        if json.loads(line)["event"] == reply:
            return


def acquire(**keys):
    ask("held", id=1, do="acquire", name=name, timeout_ms=3_600_000, **keys)


def start(*command, **options):
    children.append(subprocess.Popen(command, **options))
    Path(name + ".children").write_text("".join(f"{child.pid}\n" for child in children))


def fork():
    if os.fork() == 0:
        agent.stdout.close()
        time.sleep(3600)


def kill():
    os.kill(os.getpid(), signal.SIGKILL)


STEPS = {
    "acquire": acquire,
    "acquire-stoppable": lambda: acquire(stop_timeout_ms=1000),
    "acquire-reporting": lambda: acquire(stop_timeout_ms=1000, reports_exit=True),
    "release-after-children": lambda: ask("waiting", id=2, do="release", lock=1, after_children=True),
    "await-release": lambda: read_until("released"),
    "exiting": lambda: ask("noted", id=3, do="exiting"),
    "child": lambda: start("sleep", "3600"),
    "daemon": lambda: start("sleep", "3600", start_new_session=True),
    "orphan": lambda: subprocess.run(["sh", "-c", f"sleep 3600 & echo $! >{name}.orphan"], check=True),
    "servant": lambda: start("cat", stdin=subprocess.PIPE),  # It exits right after its parent.
    "fork": fork,
    "pause": lambda: time.sleep(0.05),  # Start times have a resolution of 10 ms.
    "work": lambda: time.sleep(1),  # The agent lists the children meanwhile.
    "close": agent.stdin.close,
    "close-output": lambda: (agent.stdout.close(), time.sleep(0.3)),
    "close-and-exit": lambda: (agent.stdin.close(), agent.stdout.read(), os._exit(0)),
    "close-and-die": lambda: (agent.stdin.close(), kill()),
    "outlive": lambda: os.execvp("dex-lock", ["dex-lock", "agent", "--outlive", str(agent.pid)]),
    "exit": lambda: os._exit(0),
    "kill": kill,
}
for step in sys.argv[2:]:
    STEPS[step]()
time.sleep(3600)
