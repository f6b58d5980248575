#!/usr/bin/python3
"""Judges histories of chaos runs: check.py [--strict] HISTORY...

Prints what is wrong, then a line of figures for each. Exit status 0 only if nothing is.
"""

import os
import sys
from collections import Counter

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE, os.path.join(HERE, "..", "system")]
# pylint: disable=wrong-import-position
from judge import delivery, figures, reading, stories

NEED_THE_END = (delivery.check_loss, stories.check_wills, stories.check_message_expiry)


def judge(run, strict=False):
    """(problems, figures) of a run. What is missing is told only of one that came to its end."""
    checks = [*delivery.CHECKS, *stories.CHECKS, *figures.CHECKS]
    if not run.noted("end", "load"):
        checks = [each for each in checks if each not in NEED_THE_END]
    problems = [each for check in checks for each in check(run)]
    late, told = figures.judge_gaps(run, strict)
    slow, rates = figures.judge_rate(run, strict)
    publishes = [each for each in run.of("publish") if each.details["qos"]]
    outcomes = Counter(each.outcome for each in publishes)
    told.update({"acknowledged": outcomes["ok"], "refused": outcomes["fail"],
                 "unanswered": outcomes["info"] + outcomes["open"], "delivered": len(run.seen),
                 "reads": sum(each.acknowledged for each in run.of("read")),
                 "wills": len({each.payload for each in run.seen if each.client == "wills"})})
    return problems + late + slow, {**told, **rates}


def main():
    paths = [each for each in sys.argv[1:] if each != "--strict"]
    if not paths:
        print(__doc__, file=sys.stderr)
        return 2
    status = 0
    for path in paths:
        problems, told = judge(reading.read(path), "--strict" in sys.argv)
        for each in problems[:40]:
            print(f"{path}: {each}")
        if len(problems) > 40:
            print(f"{path}: and {len(problems) - 40} more")
        print(f"{path}: {len(problems)} problems; " +
              ", ".join(f"{key} {value}" for key, value in told.items()))
        status |= bool(problems)
    return status


if __name__ == "__main__":
    sys.exit(main())
