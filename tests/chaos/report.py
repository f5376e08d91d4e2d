"""What a run prints at its end; the last line is the verdict."""

from collections import Counter

MS = 1_000_000
SECOND = 1_000_000_000


def passed(verdict):
    """A run in which no lock was ever granted has tested nothing."""
    return not verdict.findings and verdict.grants > 0


def counted(counts):
    return " ".join("%s:%d" % pair for pair in sorted(counts.items()))


def damages(changes):
    return Counter(change["damage"] for change in changes if change["flips"])


def statuses(runs):
    counts = {}
    for run in runs:
        counts[run["status"]] = counts.get(run["status"], 0) + 1
    return counted(counts)


def show(seed, verdict, chaos, facts, frames, stall):
    """`stall`: how long the driver itself was kept waiting by the machine at worst, in seconds."""
    for finding in verdict.findings:
        print("finding: " + finding.strip().replace("\n", " | "))
    if verdict.grants == 0:
        print("finding: no lock was ever granted")
    print("damaged: %s" % (chaos.damaged or counted(damages(facts["changes"])) or "nothing"))
    for change in facts["changes"]:
        print("replaced: %s, now %s; after %.1f s" % (
            " ".join(change["servers"] + [change["done"]]), " ".join(change["members"]),
            ((change["to"] or facts["end"]) - change["from"]) / SECOND))
    print("faults: %s" % counted(chaos.counts))
    print("frames: %s; worst stall of the driver %d ms" % (counted(frames), stall * 1000))
    print("statuses: %s" % statuses(facts["runs"]))
    print("reservations: %d confirmed, with %d grants to their owners; options: %s" % (
        verdict.reservations, verdict.reserved_grants,
        counted(Counter(option for run in facts["runs"] for option in run["options"]))))
    if verdict.shell_holds:
        print("shell clients: %d holds, %d transfers" % (verdict.shell_holds, len(verdict.transfers)))
    print("%s: seed %d: %d grants, %d faults, largest overlap %d ms, of stopped guardians %d ms "
          "(%d ticks that a resource refuses by their token), longest gap %.1f s, hangs %d, "
          "findings %d" % (
              "PASSED" if passed(verdict) else "FAILED", seed, verdict.grants,
              sum(chaos.counts.values()), -(-verdict.longest_overlap // MS),
              -(-verdict.longest_excused // MS), verdict.refused_ticks,
              verdict.longest_gap / SECOND, verdict.hangs, len(verdict.findings)))
