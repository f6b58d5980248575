#!/usr/bin/python3
"""Measures flow control on one node and on three, and judges it against its targets.

Loads, all at QoS 1 and with default options:
  fanin    1,000 publishers with 1 and with 20 messages in flight, one durable subscriber
  upload   30,000 messages at full speed to a subscriber that takes 5,000 a second
  hang     the latency of 100 pairs, alone and while a durable subscriber of # reads or hangs
  offline  100,000 and 1,000,000 messages for an offline session, then SIGKILL; the memory limit
           is that of the chart's default pod

The table shows medians, but the worst run for lost, refused and other findings (disorder, damage,
disconnects). Builds take turns. The baseline is shown and not judged.
Exit code: 0 if every target was met, 1 if not, 2 if a run failed.
"""

import argparse
import contextlib
import os
import statistics
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import flow_loads
from flow_loads import PROGRAMS, Figures, Nodes, Size

SHORT_LOADS = {"fanin": flow_loads.fanin, "upload": flow_loads.slow_reader,
               "hang": flow_loads.hung_reader}
LOADS = (*SHORT_LOADS, "offline")
OFFLINE_COUNTS = {"small": 100_000, "large": 1_000_000}
POD_MIB, POD_SETTINGS = 1024, {"limits.memory_high_water": "768MiB"}
# Ten times the messages count as linear up to this multiple of the time and of the memory.
LINEAR_RATIO_MAX = 12.5
FAULTS = ("lost", "refused", "other")
# Figure, heading, decimals.
COLUMNS = (("acknowledged", "acknowledged", 0), ("delivered", "delivered", 0), ("lost", "lost", 0),
           ("refused", "refused", 0), ("other", "other", 0),
           ("acknowledged_per_s", "acknowledged/s", 0), ("delivered_per_s", "delivered/s", 0),
           ("p99_ms", "p99 ms", 2), ("seconds", "time s", 1), ("restart_s", "restart s", 1),
           ("peak_mib", "peak RSS MiB", 0))

# The figures of each run, by load, number of nodes, build and variant.
Results = dict[tuple[str, int, str, str], list[Figures]]


@contextlib.contextmanager
def started(build: str, count: int, settings: dict[str, str]) -> Iterator[Nodes]:
    with tempfile.TemporaryDirectory(prefix="quorate-bench-") as home:
        nodes = Nodes(home, build, count, settings)
        try:
            nodes.start()
            yield nodes
        except (OSError, RuntimeError):
            for log in sorted(Path(home).glob("out*")):
                print(f"{log.name}: {log.read_text(errors='replace')[-2000:]}", file=sys.stderr)
            raise
        finally:
            nodes.stop()


def measure(build: str, count: int, loads: list[str],
            size: Size) -> Iterator[tuple[str, str, Figures]]:
    """One run: load, variant and figures. The short loads share a cluster, which saves starts."""
    if short := [load for load in loads if load in SHORT_LOADS]:
        with started(build, count, {}) as nodes:
            for load in short:
                for variant, figures in SHORT_LOADS[load](nodes, size).items():
                    yield load, variant, figures
    if "offline" in loads:
        for variant, messages in OFFLINE_COUNTS.items():
            with started(build, count, POD_SETTINGS) as nodes:
                yield "offline", variant, flow_loads.offline(nodes, size.of(messages))


def summary(runs: list[Figures]) -> Figures:
    return {name: max(run[name] for run in runs) if name in FAULTS else
            statistics.median(run[name] for run in runs) for name in runs[0]}


def print_table(results: Results) -> None:
    print("| load | nodes | build | " + " | ".join(heading for _, heading, _ in COLUMNS) + " |")
    print("|---" * (3 + len(COLUMNS)) + "|")
    for (load, count, build, variant), runs in sorted(
            results.items(), key=lambda item: (LOADS.index(item[0][0]), item[0][1])):
        figures = summary(runs)
        cells = [f"{figures[name]:,.{decimals}f}" if name in figures else ""
                 for name, _, decimals in COLUMNS]
        print(f"| {load}, {variant} | {count} | {build} | " + " | ".join(cells) + " |")


def targets(load: str, variants: dict[str, Figures]) -> Iterator[tuple[str, float, str, float]]:
    """What is judged, its value, the comparison and the limit."""
    def ratio(name: str, over: str, under: str) -> float:
        divisor = variants[under][name]
        return variants[over][name] / divisor if divisor > 0 else float("nan")

    yield ("lost, refused and other findings",
           sum(figures[name] for figures in variants.values() for name in FAULTS), "<=", 0)
    if load == "fanin":
        yield ("delivery rate, 20 over 1 in flight",
               ratio("delivered_per_s", "20 in flight", "1 in flight"), ">=", 0.8)
    elif load == "hang":
        yield "p99, hung over usual", ratio("p99_ms", "hung", "usual"), "<=", 2
        yield "p99, hung over reading", ratio("p99_ms", "hung", "reading"), "<=", 2
    elif load == "offline":
        yield "peak RSS of a node in MiB", variants["large"]["peak_mib"], "<=", POD_MIB
        for name, what in (("seconds", "time"), ("growth_mib", "memory growth")):
            yield f"{what}, large over small", ratio(name, "large", "small"), "<=", LINEAR_RATIO_MAX


def judge(results: Results) -> bool:
    judged: dict[tuple[str, int], dict[str, Figures]] = {}
    for (load, count, build, variant), runs in results.items():
        if build == "quorate":
            judged.setdefault((load, count), {})[variant] = summary(runs)
    print("\n| load | nodes | target | measured | limit | result |\n" + "|---" * 6 + "|")
    met = True
    for (load, count), variants in judged.items():
        for what, value, sign, limit in targets(load, variants):
            good = value >= limit if sign == ">=" else value <= limit
            met = met and good
            print(f"| {load} | {count} | {what} | {round(value, 2):,} | {sign} {limit} | "
                  f"{'pass' if good else 'FAIL'} |")
    return met


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", default=",".join(LOADS), metavar="LOAD,...")
    parser.add_argument("--nodes", default="1,3", choices=("1", "3", "1,3"), metavar="1|3|1,3")
    parser.add_argument("--binary", default=PROGRAMS["quorate"], help="the build to judge")
    parser.add_argument("--baseline", metavar="BINARY", help="another build, for comparison")
    parser.add_argument("--bench", default=PROGRAMS["bench"], help="quorate-bench")
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--baseline-runs", type=int, help="fewer runs for the baseline")
    parser.add_argument("--seconds", type=float, default=4, help="of fanin and hang (4)")
    parser.add_argument("--scale", type=float, default=1,
                        help="factor for the numbers of clients and messages (1)")
    chosen = parser.parse_args()
    if unknown := set(chosen.only.split(",")) - set(LOADS):
        parser.error(f"unknown load {min(unknown)}; the loads are {', '.join(LOADS)}")
    if min(chosen.runs, chosen.seconds, chosen.scale) <= 0:
        parser.error("--runs, --seconds and --scale must be above 0")
    for program in (chosen.binary, chosen.bench, chosen.baseline):
        if program and not os.access(program, os.X_OK):
            parser.error(f"{program} is not an executable file")
    return chosen


def main() -> int:
    chosen = parse_arguments()
    PROGRAMS.update(quorate=os.path.abspath(chosen.binary), bench=os.path.abspath(chosen.bench))
    runs = {"quorate": chosen.runs}
    if chosen.baseline:
        PROGRAMS["baseline"] = os.path.abspath(chosen.baseline)
        runs["baseline"] = chosen.baseline_runs or chosen.runs
    results: Results = {}
    try:
        for run in range(chosen.runs):
            builds = [build for build in runs if run < runs[build]]
            for count in map(int, chosen.nodes.split(",")):
                for build in reversed(builds) if run % 2 else builds:
                    for load, variant, figures in measure(build, count, chosen.only.split(","),
                                                          Size(chosen.scale, chosen.seconds)):
                        results.setdefault((load, count, build, variant), []).append(figures)
                        print(f"run {run + 1}: {load}, {variant}, {count} x {build}: "
                              f"{figures['delivered_per_s']:,.0f} delivered/s, "
                              f"{figures['lost']:,} lost", file=sys.stderr)
    except (OSError, RuntimeError) as failure:
        print_table(results)
        print(f"flow_control.py: {failure}", file=sys.stderr)
        return 2
    print_table(results)
    return 0 if judge(results) else 1


if __name__ == "__main__":
    sys.exit(main())
