"""Compares the due times of `dex-lock run --schedule` with two other implementations.

Usage: schedule_oracle.py SEED CASES

The first implementation is a model of Debian's cron daemon, which steps through every minute. It must always agree.
The second is croniter, which is compared away from clock changes, because it differs from cron in these ways:

- It repeats a fixed time in the hour that occurs twice, and can miss or shift a time on the day of a change.
- It combines the two day fields with "or" even if one of them starts with *, as in */2. The test passes it day_or=False
  for those, and takes its forward search, because its backward search skips short months.
- It takes a day field that lists every value for *. Such a case is compared only with the model.
"""

import os
import random
import subprocess
import sys
from datetime import datetime, timedelta, timezone
from zoneinfo import ZoneInfo

from croniter import croniter

AT_TIME = os.path.join(os.path.dirname(__file__), "../lib/at-time")
MINUTE = timedelta(minutes=1)
LIMITS = [(0, 59), (0, 23), (1, 31), (1, 12), (0, 6)]
NAMES = {3: ". jan feb mar apr may jun jul aug sep oct nov dec".split(), 4: "sun mon tue wed thu fri sat".split()}
# These zones change at 02:00, at midnight, by half an hour, or never.
ZONES = ["Europe/Berlin", "America/New_York", "America/Havana", "America/Santiago", "Australia/Lord_Howe",
         "Asia/Kathmandu"]


def draw_field(rng, index, near):
    """Returns the text of a field, and its values."""
    low, high = LIMITS[index]
    kind = rng.choice(["*", "*", "step", "list"] if index >= 2 else ["*", "step", "list", "list"])
    if kind != "list":
        step = 1 if kind == "*" else rng.randint(2, 5 if index else 25)
        return kind.replace("step", f"*/{step}"), set(range(low, high + 1, step))
    texts, values = [], set()
    for first in [near] + [rng.randint(low, high) for _ in range(rng.randint(0, 2))]:
        last, step = rng.choice([first, min(first + rng.randint(1, 9), high)]), rng.choice([1, 1, 2, 3])
        spell = (lambda n: NAMES[index][n]) if index in NAMES and rng.random() < 0.5 else str
        suffix = f"/{step}" if step > 1 else ""
        texts.append(spell(first) if last == first else f"{spell(first)}-{spell(last)}{suffix}")
        values |= set(range(first, last + 1, step))
    return ",".join(texts), values


def cron_starts(texts, values, zone, start, end):
    def matches(local):
        days = [local.day in values[2], local.isoweekday() % 7 in values[4]]
        return (local.minute in values[0] and local.hour in values[1] and local.month in values[3]
                and (all if "*" in (texts[2][0], texts[4][0]) else any)(days))

    reached = start.astimezone(zone).replace(tzinfo=None)
    while start < end:
        start += MINUTE
        local = start.astimezone(zone).replace(tzinfo=None)
        passed = [reached + n * MINUTE for n in range(1, (local - reached) // MINUTE + 1)]
        reached = max(reached, local)
        if any(map(matches, [local] if "*" in (texts[0][0], texts[1][0]) else passed)):
            yield start


def draw_moment(rng, zone):
    moment = datetime(2037, 1, 1, tzinfo=timezone.utc) + timedelta(hours=rng.randrange(9 * 365 * 24))
    if rng.random() < 0.6:
        offset = moment.astimezone(zone).utcoffset()
        hours = (moment + timedelta(hours=n) for n in range(300 * 24))
        moment = next((one for one in hours if one.astimezone(zone).utcoffset() != offset), moment)
    return moment + rng.randint(-90, 180) * MINUTE


def due_of_dex_lock(schedule, moment):
    # The start is two seconds into the minute. The hook fails, so no lock is needed.
    command = [AT_TIME, moment.strftime("%Y-%m-%d %H:%M:02"), "dex-lock", "run", "--schedule", schedule,
               "--before", "printenv DEXLOCK_DUE; false", "job", "--", "true"]
    environment = {**os.environ, "TZ": "UTC"}
    result = subprocess.run(command, env=environment, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    return result.stdout.partition("\n")[0]


def main(seed, cases):
    rng = random.Random(seed)
    compared = with_croniter = 0
    while compared < cases:
        zone = ZoneInfo(rng.choice(ZONES))
        moment = draw_moment(rng, zone)
        old_offset = timezone((moment - timedelta(days=1)).astimezone(zone).utcoffset())
        near = (moment - rng.randint(0, 150) * MINUTE).astimezone(old_offset)
        parts = [near.minute, near.hour, near.day, near.month, near.isoweekday() % 7]
        texts, values = zip(*(draw_field(rng, index, part) for index, part in enumerate(parts)))
        start = moment - timedelta(days=3)
        expected = max(cron_starts(texts, values, zone, start, moment), default=None)
        if not expected:
            continue
        compared += 1
        expression = " ".join(texts)
        case = f"'{expression}' in {zone} at {moment}"
        found = due_of_dex_lock(f"CRON_TZ={zone} {expression}", moment)
        assert found == f"{expected:%Y-%m-%dT%H:%M:%SZ}", f"{case}: dex-lock says {found}, but cron {expected}"
        lists_all = any(texts[n] != "*" and len(values[n]) > LIMITS[n][1] - LIMITS[n][0] for n in (2, 4))
        if start.astimezone(zone).utcoffset() == moment.astimezone(zone).utcoffset() and not lists_all:
            before = (expected - MINUTE).astimezone(zone).replace(tzinfo=None)
            times = croniter(expression, before, day_or="*" not in (texts[2][0], texts[4][0]))
            first, second = (times.get_next(datetime).replace(tzinfo=zone).astimezone(timezone.utc) for _ in range(2))
            assert first == expected and second > moment, f"{case}: dex-lock says {found}, croniter {first}, {second}"
            with_croniter += 1
    print(f"{compared} cases agree with the model of cron, and {with_croniter} of them with croniter")
    assert with_croniter > cases // 5


main(int(sys.argv[1]), int(sys.argv[2]))
