#!/usr/bin/python3
"""Runs faults against real clusters under load.

Without names those that run with each change; `all` is every one, `list` tells what they are.
FIRST+SECOND is two at once, `pair` the two that the seed draws.
QUORATE_CHAOS=all does the same from outside, QUORATE_SEED sets the seed: victims and moments follow
from it. A line per fault, totals last; exit status 0 only if none failed. What a failed run leaves
(history, logs of the nodes) stays below QUORATE_CHAOS_DIR (build/chaos).
"""

import argparse
import gc
import json
import os
import pickle
import random
import shutil
import signal
import subprocess
import sys
import time
import traceback

import check
import figures
from lab import catalog
from lab.faults import AMONG, FAULTS, STRICT
from lib import network
from lib.broker import ROOT
from lib.workload.transcript import clock, history_lines

PLACE = os.environ.get("QUORATE_CHAOS_DIR") or os.path.join(
    ROOT, os.environ.get("QUORATE_BUILD_DIR", "build"), "chaos")
ONE_SECONDS_MAX = 600
COLUMNS = ("hit", "spared", "stranded", "group", "back", "clients late")


def save(run, where):
    with open(os.path.join(where, "history.pickle"), "wb") as out:
        pickle.dump(run, out)
    with open(os.path.join(where, "history.txt"), "w", encoding="utf-8") as out:
        out.writelines(f"{clock(at)} {step}\n" for at, step in run.history.steps)
        out.writelines(history_lines(run.history))


def play(name, seed, where, strict):
    """In the namespaces of the run: plays one fault; exit status 1 if anything is wrong."""
    from lab.scene import Scene  # needs the namespaces
    gc.disable()  # its pauses would count as gaps, and a run ends within minutes
    random.seed(seed)
    problems, scene = [], Scene(catalog.find(name), seed, where)
    try:
        problems += scene.play()
    except Exception as error:  # pylint: disable=broad-except
        problems.append(f"{type(error).__name__}: {error}")
        with open(os.path.join(where, "error.txt"), "w", encoding="utf-8") as out:
            traceback.print_exc(file=out)
    found, told = check.judge(scene.run, strict)
    problems += found + figures.not_reached(scene.run)
    if problems or os.environ.get("QUORATE_CHAOS_KEEP"):
        save(scene.run, where)
    for each in problems[:12]:
        print(f"  {each}")
    if len(problems) > 12:
        print(f"  and {len(problems) - 12} more")
    print("figures: " + json.dumps(told), flush=True)
    return 1 if problems else 0


def one(name, seed, strict):
    """Runs a fault in a world of its own; (passed, its figures, what was wrong)."""
    where = os.path.join(PLACE, f"{name}-{seed}")
    shutil.rmtree(where, ignore_errors=True)
    os.makedirs(where)
    command = [*network.apart(), sys.executable, os.path.abspath(__file__), "--inside", where,
               "--seed", str(seed), *(["--strict"] if strict else []), name]
    try:
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=ONE_SECONDS_MAX, check=False)
        output, passed = done.stdout, done.returncode == 0
    except subprocess.TimeoutExpired as late:
        output, passed = (late.stdout or b"").decode(errors="replace") + "  took too long\n", False
    lines = output.splitlines()
    told = next((json.loads(each[9:]) for each in lines if each.startswith("figures: ")), {})
    wrong = [each for each in lines if not each.startswith("figures: ")]
    if passed and not os.environ.get("QUORATE_CHAOS_KEEP"):
        shutil.rmtree(where, ignore_errors=True)
    return passed, told, wrong


def table(results):
    """Markdown: the worst figures of each fault; `results` is name -> [(passed, figures)]."""
    rows = [["fault", "runs passed", "promised: hit; spared", *COLUMNS, "publishes/s",
             "acknowledged"]]
    rows.append(["---"] * len(rows[0]))
    for name, runs in results.items():
        told = [each for _, each in runs]
        worst = [max((each[key] for each in told if key in each), default=None) for key in COLUMNS]
        promised = "; ".join(f"{each:g} s" for each in catalog.find(name).promised.values())
        rows.append([name, f"{sum(good for good, _ in runs)} of {len(runs)}", promised or "–",
                     *("–" if each is None else f"{each:.2f} s" for each in worst),
                     f"{min(each.get('publishes/s', 0) for each in told):,}",
                     f"{sum(each.get('acknowledged', 0) for each in told):,}"])
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def chosen(names, strict):
    if not names and os.environ.get("QUORATE_CHAOS"):
        names = os.environ["QUORATE_CHAOS"].split()
    if names == ["all"]:
        return list(FAULTS)
    return names or list(STRICT if strict else AMONG)


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=int(
        os.environ.get("QUORATE_SEED", random.SystemRandom().randrange(10 ** 6))))
    parser.add_argument("--repeat", type=int, default=1, help="with so many seeds")
    parser.add_argument("--strict", action="store_true",
                        help="on a quiet machine: gaps as they are promised, and a table of them")
    parser.add_argument("--inside", help=argparse.SUPPRESS)
    parser.add_argument("fault", nargs="*")
    arguments = parser.parse_args()
    if arguments.fault == ["list"]:
        for each in FAULTS.values():
            print(f"{each.name:16} {each.count} nodes: {each.about}")
        return 0
    names = chosen(arguments.fault, arguments.strict)
    unknown = [name for name in names if name != "pair" and not catalog.find(name)]
    if unknown:
        parser.error(f"unknown fault {unknown[0]}; known: {' '.join(FAULTS)}")
    if arguments.inside:
        return play(names[0], arguments.seed, arguments.inside, arguments.strict)
    reason = network.why_not()
    if reason:
        print(f"chaos: {reason}\n0 passed, 0 failed, {len(names)} skipped")
        return 0
    # So that the world of a run ends with this process, whoever ends it.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    passed, results = 0, {}
    print(f"QUORATE_SEED={arguments.seed}", flush=True)
    seeds = range(arguments.seed, arguments.seed + arguments.repeat)
    for seed in seeds:
        for name in (catalog.drawn_pair(seed) if each == "pair" else each for each in names):
            started = time.monotonic()
            good, told, wrong = one(name, seed, arguments.strict)
            results.setdefault(name, []).append((good, told))
            passed += good
            print(f"{name} (seed {seed}): {'passed' if good else 'FAILED'} in "
                  f"{time.monotonic() - started:.0f} s; " +
                  ", ".join(f"{key} {value}" for key, value in told.items()), flush=True)
            if wrong:
                print("\n".join(wrong), flush=True)
    if arguments.strict:
        print(f"\n{table(results)}\n")
    failed = len(names) * len(seeds) - passed
    print(f"{passed} passed, {failed} failed, 0 skipped")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
