#!/usr/bin/python3
"""Runs seeds of the random workload against QUORATE_BIN, and accounts for every message."""

import argparse
import itertools
import signal
import sys
import tempfile
import time
from pathlib import Path

from deployment import LIMITS_UNAVAILABLE
from lib.wait import DEADLINE
from lib.workload.history import NEVER
from lib.workload.transcript import clock, history_lines
from plan import draw
from trial import Trial


def report(trial, findings, logs):
    plan, history = trial.plan, trial.history
    logs.mkdir(parents=True, exist_ok=True)
    folder = Path(tempfile.mkdtemp(prefix=f"accounting-{plan.seed}-", dir=logs))
    text = "\n".join([
        str(plan), *(f"{clock(at)} {step}" for at, step in history.steps),
        f"counted drops: {dict(history.dropped)}", *(f"FAILED {each}" for each in findings),
        f"logs and history: {folder}",
        f"again: tests/accounting/run.py --seed {plan.seed} --nodes {plan.nodes}"])
    (folder / "report.txt").write_text(text + "\n", "utf-8")
    (folder / "history.txt").write_text("".join(history_lines(history)), "utf-8")
    for node in trial.site.ever:
        (folder / f"n{node.number}.log").write_text(node.output() + "\n", "utf-8")
    print(text)


def passes(plan, options):
    """None if this machine cannot make the plan's limits."""
    began = time.monotonic()
    try:
        trial = Trial(plan, options.patience)
    except LIMITS_UNAVAILABLE as error:
        print(f"seed {plan.seed} skipped: {error}", flush=True)
        return None
    findings = trial.run()
    if findings:
        report(trial, findings, options.logs)
    acknowledged = sum(each.acknowledged for each in trial.history.messages.values())
    spread = "" if trial.in_parts is None else f", a spread group with {trial.in_parts} in parts"
    events = f", {len(trial.presence.monitor.events)} client events" if plan.presence else ""
    writes = "".join(f", {len(each.writes())} of {each.commanded} commands written"
                     for each in trial.operators)
    held = len(trial.history.collisions)
    collisions = f", {held} packet ID collisions" if held else ""
    print(f"seed {plan.seed} {'failed' if findings else 'passed'} in "
          f"{time.monotonic() - began:.0f} s: {plan.nodes} nodes, "
          f"{' and '.join(each.kind for each in plan.events)}, {acknowledged} acknowledged, "
          f"{trial.history.deliveries()} deliveries{spread}{events}{writes}{collisions}",
          flush=True)
    return not findings


def parse():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1, help="the first seed")
    parser.add_argument("--seeds", type=int, help="how many; default 1, or no limit with --minutes")
    parser.add_argument("--minutes", type=float, help="begin no seed after this time")
    parser.add_argument("--nodes", type=int, choices=(1, 3, 5), help="default: by the seed")
    parser.add_argument("--plan", action="store_true", help="print the plans and run nothing")
    parser.add_argument("--patience", type=float, default=DEADLINE, metavar="SECONDS",
                        help="how long a standstill lasts before it is judged")
    parser.add_argument("--logs", type=Path, default=tempfile.gettempdir(), metavar="FOLDER",
                        help="where a failed seed leaves its folder")
    return parser.parse_args()


def main():
    options = parse()
    # An exception stops the nodes on its way out.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    count = options.seeds or (None if options.minutes and not options.plan else 1)
    plans = (draw(seed, options.nodes)
             for seed in itertools.islice(itertools.count(options.seed), count))
    if options.plan:
        print(*plans, sep="\n")
        return 0
    end = time.monotonic() + 60 * (options.minutes or NEVER)
    results = [passes(plan, options)
               for plan in itertools.takewhile(lambda _: time.monotonic() < end, plans)]
    print(f"{results.count(True)} passed, {results.count(False)} failed, "
          f"{results.count(None)} skipped")
    return 1 if False in results else 0


if __name__ == "__main__":
    sys.exit(main())
