#!/usr/bin/python3
"""Measures what counting the traffic of each client costs, against a build that does not count.

Both brokers live through all runs and are loaded in turn, so that what else the machine does meets
both. Exit code: 0 within both limits, 1 if not, 2 if a broker or a load failed.
"""

import argparse
import contextlib
import json
import os
import resource
import statistics
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

from clusters import BIN, Quorate
from process_counters import Sample

CPU_RATIO_MAX = 1.02
BYTES_MAX = 64
LOADS = {"pairs0": "pairs --clients 100 --qos 0 --window 100",
         "pairs1": "pairs --clients 100 --qos 1 --window 20 --e2e 80",
         "fanout0": "fanout --subs 1000 --qos 0 --window 100",
         "fanin0": "fanin --pubs 200 --qos 0 --window 4",
         "rate0": "pairs --clients 100 --qos 0 --rate 10000",
         "slow0": "pairs --clients 100 --qos 0 --rate 200"}  # every message is sampled


@contextlib.contextmanager
def running(binary: str) -> Iterator[Quorate]:
    broker = Quorate(binary, 1)
    try:
        broker.start()
        yield broker
    finally:
        broker.stop()


def report(options: argparse.Namespace, broker: Quorate, load: str) -> Any:
    """Adds `cpu_us_per_s`: the report's own figures are too coarse for a limit of 2 %."""
    command = [options.bench, *load.split(), "--host", f"127.0.0.1:{broker.mqtt[0]}", "--pid",
               str(broker.pids()[0]), "--json", "--marks"]
    samples, said = {}, []
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          text=True) as bench:
        assert bench.stdout is not None and bench.stderr is not None
        for line in bench.stderr:
            samples[line.strip()] = Sample(broker.pids())
            said.append(line)
        out = bench.stdout.read()
    if bench.returncode != 0:
        raise RuntimeError(out + "".join(said))
    found = json.loads(out)
    if "measured" in samples:
        used = samples["measured"].since(samples["measuring"])
        seconds = samples["measured"].at - samples["measuring"].at
        found["cpu_us_per_s"] = sum(each.cpu_us for each in used.values()) / seconds
    return found


def cpu_us(options: argparse.Namespace, broker: Quorate, name: str) -> float:
    load = f"{LOADS[name]} --seconds {options.seconds} --warmup 1 --verify"
    found = report(options, broker, load)
    return float(found["cpu_us_per_s"] / found["delivered_per_s"])


def compare_cpu(options: argparse.Namespace, names: list[str]) -> bool:
    met = True
    print(f"| load | baseline CPU-us | quorate CPU-us | ratio | at most {CPU_RATIO_MAX} |")
    print("|---" * 5 + "|")
    with running(options.baseline) as baseline, running(options.quorate) as quorate:
        for name in names:
            found: tuple[list[float], list[float]] = ([], [])
            for run in range(options.runs):
                for which in (0, 1) if run % 2 else (1, 0):
                    found[which].append(cpu_us(options, (baseline, quorate)[which], name))
            ratios = [after / before for before, after in zip(*found)]
            middle = statistics.median(ratios)
            met = met and middle <= CPU_RATIO_MAX
            print(f"| {name} | {statistics.median(found[0]):.3f} | "
                  f"{statistics.median(found[1]):.3f} | "
                  f"{middle:.3f} ({min(ratios):.3f}–{max(ratios):.3f}) | "
                  f"{'pass' if middle <= CPU_RATIO_MAX else 'FAIL'} |", flush=True)
    return met


def bytes_per_connection(options: argparse.Namespace, binary: str) -> float:
    """Each run has a new broker, because freed memory is reused."""
    found = []
    for _ in range(3):
        with running(binary) as broker:
            load = f"conns --clients {options.connections} --hold 2"
            found.append(float(report(options, broker, load)["rss_bytes_per_connection"]))
    return statistics.median(found)


def compare_memory(options: argparse.Namespace) -> bool:
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    before = bytes_per_connection(options, options.baseline)
    after = bytes_per_connection(options, options.quorate)
    met = after - before <= BYTES_MAX
    print(f"\nResident bytes per idle connection: baseline {before:.0f}, quorate {after:.0f}; "
          f"{after - before:+.0f}, at most +{BYTES_MAX}: {'pass' if met else 'FAIL'}")
    return met


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    for name, default in (("--baseline", None), ("--quorate", os.path.join(BIN, "quorate")),
                          ("--bench", os.path.join(BIN, "quorate-bench"))):
        parser.add_argument(name, default=default, required=default is None, metavar="BINARY",
                            type=lambda path: os.path.abspath(str(path)))
    parser.add_argument("--only", nargs="+", choices=[*LOADS, "memory"], default=[*LOADS, "memory"])
    parser.add_argument("--runs", type=int, default=7)
    parser.add_argument("--seconds", type=int, default=2)
    parser.add_argument("--connections", type=int, default=15_000)
    options = parser.parse_args()
    names = [name for name in options.only if name in LOADS]
    try:
        met = [compare_cpu(options, names)] if names else []
        if "memory" in options.only:
            met.append(compare_memory(options))
    except (OSError, RuntimeError) as failure:
        print(f"compare_traffic.py: {failure}", file=sys.stderr)
        return 2
    return 0 if all(met) else 1


if __name__ == "__main__":
    sys.exit(main())
