#!/usr/bin/python3
"""Measures what access rules cost a message: two brokers side by side, one of them with a thousand.

Half of the rules have a place for the client's own name, and none can be passed over by its first
level; the last one allows the load. Both brokers live through all runs and are loaded in turn, so
that what else the machine does meets both.

usage: bench/compare_access.py [--runs N] [--seconds S]
Exit code: 0 when the median costs at most 10 % more, 1 when not, 2 when a broker did not start.
"""

import argparse
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile

from clusters import BIN, Quorate

LOADS = {"QoS 0": ["--qos", "0", "--window", "100"],
         "QoS 1": ["--qos", "1", "--window", "20", "--e2e", "80"]}
RULES = 1000
MOST = 1.10


def rules():
    lines = ["rules:"]
    for n in range(RULES - 1):
        place = "${clientid}" if n % 2 else "+"
        lines.append(f'  - {{{"deny" if n % 3 else "allow"}: all, topic: "+/site-{n}/{place}/#"}}')
    return "\n".join(lines + ['  - {allow: all, topic: "bench/#"}', ""])


def cost(broker, load, seconds):
    """CPU-microseconds of the broker for a delivered message."""
    done = subprocess.run(
        [os.path.join(BIN, "quorate-bench"), "pairs", "--clients", "100", *LOADS[load], "--host",
         f"127.0.0.1:{broker.mqtt[0]}", "--pid", str(broker.pids()[0]), "--seconds", str(seconds),
         "--warmup", "1", "--verify", "--json"], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise RuntimeError(done.stdout + done.stderr)
    return json.loads(done.stdout)["broker"]["cpu_us_per_delivered"]


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--runs", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=2)
    options = parser.parse_args()
    home = tempfile.mkdtemp(prefix="quorate-bench-")
    brokers = []
    met = True
    try:
        acl = os.path.join(home, "acl.yaml")
        with open(acl, "w", encoding="utf-8") as out:
            out.write(rules())
        for settings in ({}, {"auth.acl": acl, "auth.client_ids": "any"}):
            brokers.append(Quorate(os.path.join(BIN, "quorate"), 1, settings,
                                   tempfile.mkdtemp(dir=home)))
            brokers[-1].start()
        print("| load | without, us | with 1,000 rules, us | ratio |\n|---|---|---|---|")
        for load in LOADS:
            found = ([], [])
            for run in range(options.runs):
                for which in (0, 1) if run % 2 else (1, 0):
                    found[which].append(cost(brokers[which], load, options.seconds))
            ratios = [after / before for before, after in zip(*found)]
            middle = statistics.median(ratios)
            met = met and middle <= MOST
            print(f"| 100 pairs, {load} | {statistics.median(found[0]):.2f} | "
                  f"{statistics.median(found[1]):.2f} | "
                  f"{middle:.2f} ({min(ratios):.2f}–{max(ratios):.2f}) |", flush=True)
    except RuntimeError as failure:
        print(f"compare_access.py: {failure}", file=sys.stderr)
        return 2
    finally:
        for broker in brokers:
            broker.stop()
        shutil.rmtree(home, ignore_errors=True)
    return 0 if met else 1


if __name__ == "__main__":
    sys.exit(main())
