"""Many lock names: creates them before a run, and checks a sample afterwards.

Creating a lock on an SSH server takes several processes, so the names are created in a store in memory and then moved
to the lock servers with `dex-lock reconfigure`.  Each lock has a value of its own, which must survive the run.
"""

import json
import random
import subprocess
import threading

FIRST_STORE = "dir:/dev/shm/first-store"
LIMIT = 900        # Seconds for one step, such as creating all names.
LEASE_MS = 600_000  # This is long enough that nothing has to be renewed.
CREATE_BATCH = 100
AUDIT_BATCH = 5    # An SSH server answers one request after the other.
AUDIT_SHARE = 100  # One name in this many is checked, besides those that the run has touched.
AUDIT_LEAST = 5


def name_of(number):
    return "name-%06d" % number


def value_of(name):
    return "value-of-" + name


class Agent:
    """A `dex-lock agent` on a client host.  It is killed after LIMIT seconds."""

    def __init__(self, client, settings=()):
        self.process = client.start(["env", *settings, "dex-lock", "agent"], subprocess.PIPE, None, subprocess.PIPE)
        self.timer = threading.Timer(LIMIT, self.process.kill)
        self.timer.daemon = True
        self.timer.start()
        self.last_id = 0

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.communicate()
        self.timer.cancel()

    def ask(self, requests):
        """Sends all requests together, and returns their answers in the same order."""
        ids = range(self.last_id + 1, self.last_id + 1 + len(requests))
        self.last_id += len(requests)
        self.process.stdin.write("".join(json.dumps({"id": number, **request}) + "\n"
                                         for number, request in zip(ids, requests)).encode())
        self.process.stdin.flush()
        answers = {}
        while len(answers) < len(requests):
            line = self.process.stdout.readline()
            if not line:
                raise OSError("dex-lock agent exited, or was killed after %d s" % LIMIT)
            event = json.loads(line)
            if event.get("id") in ids and event["event"] not in ("waiting", "lost", "wanted"):
                answers[event["id"]] = event
        return [answers[number] for number in ids]

    def acquire(self, names):
        return self.ask([{"do": "acquire", "name": name, "timeout_ms": LEASE_MS, "wait_ms": 60_000} for name in names])

    def release(self, held):
        return self.ask([{"do": "release", "lock": one["id"], "limit_ms": 60_000} for one in held])


def batches(names, size):
    return [names[start:start + size] for start in range(0, len(names), size)]


def accepted(answers):
    for answer in answers:
        if answer["event"] == "refused":
            raise OSError("the lock names cannot be created: " + answer["text"])
    return answers


def create(client, count):
    """Creates the locks on the servers of `client`, which must be empty.  Returns the token of each name."""
    state = "DEXLOCK_STATE=/dev/shm/first-state"
    tokens = {}
    with Agent(client, [state, "DEXLOCK_SERVERS=" + FIRST_STORE]) as agent:
        for names in batches([name_of(number) for number in range(count)], CREATE_BATCH):
            held = accepted(agent.acquire(names))
            accepted(agent.ask([{"do": "store_value", "lock": one["id"], "value": value_of(name), "limit_ms": 60_000}
                                for name, one in zip(names, held)]))
            accepted(agent.release(held))
            tokens.update((name, one["token"]) for name, one in zip(names, held))
    status, output = client.run(["env", state, "dex-lock", "reconfigure", "--yes", "--from", FIRST_STORE], LIMIT)
    if status != 0:
        raise OSError("the lock names cannot be moved to the servers: status %d: %s" % (status, output))
    return tokens


def sample(seed, tokens, touched):
    """Returns the names to check: all that were used or damaged, and some others."""
    count = min(len(tokens), max(AUDIT_LEAST, len(tokens) // AUDIT_SHARE))
    return sorted(set(random.Random("audit %d" % seed).sample(sorted(tokens), count)) | (set(touched) & set(tokens)))


def findings_of(name, highest_token, read, held):
    """Judges the agent's answers to reading the value of a lock and to acquiring it."""
    if read["event"] == "refused":
        yield "lock %s: its value cannot be read afterwards: %s" % (name, read["text"])
    elif read["value"] != value_of(name):
        yield "lock %s: its value has become %r" % (name, read["value"])
    if held["event"] == "refused":
        yield "lock %s: it cannot be acquired afterwards: %s" % (name, held["text"])
    elif held["token"] <= highest_token:
        yield "lock %s: tokens out of order: %d was granted after %d" % (name, held["token"], highest_token)


def audit(client, names, highest_tokens):
    """Returns the findings.  Each lock must still have its value, and must be granted with a higher token."""
    findings = []
    with Agent(client) as agent:
        for batch in batches(names, AUDIT_BATCH):
            reads = agent.ask([{"do": "read_value", "name": name, "limit_ms": 60_000} for name in batch])
            grants = agent.acquire(batch)
            agent.release([one for one in grants if one["event"] == "held"])
            for name, read, held in zip(batch, reads, grants):
                findings += findings_of(name, highest_tokens[name], read, held)
    return findings
