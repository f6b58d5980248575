#!/usr/bin/python3
"""Judges histories of chaos runs: check.py [--strict] HISTORY...

Prints what is wrong, then a line of figures for each. Exit status 0 only if nothing is.
"""

import pickle
import sys

import figures
import health
from lib.workload.checker import Checker
from lib.workload.history import NEVER


def judge(run, strict=False):
    """(problems, figures) of a run. What is missing is told only of one that came to its end."""
    history = run.history
    problems = Checker(history).findings(run.end, run.drained)
    problems += [each for check in figures.CHECKS for each in check(run)]
    problems += health.check_overview(run) + health.check_restart_safe(run, strict)
    late, told = figures.judge_gaps(run, strict)
    slow, rates = figures.judge_rate(run, strict)
    publishes = [each for each in history.messages.values() if each.qos and not each.is_will()]
    told.update({"acknowledged": sum(each.acknowledged for each in publishes),
                 "refused": sum(each.code >= 0x80 for each in publishes),
                 "unanswered": sum(each.answered == NEVER for each in publishes),
                 "delivered": history.deliveries(),
                 "reads": sum(bool(each.value) for each in history.requests),
                 "wills": sum(each.is_will() for each in history.arrived())})
    return problems + late + slow, {**told, **rates}


def main():
    paths = [each for each in sys.argv[1:] if each != "--strict"]
    if not paths:
        print(__doc__, file=sys.stderr)
        return 2
    status = 0
    for path in paths:
        with open(path, "rb") as source:
            problems, told = judge(pickle.load(source), "--strict" in sys.argv)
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
