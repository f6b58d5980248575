#!/usr/bin/python3
"""Measures how the rate grows with the number of nodes, when each node has the same CPU quota.

The loads are closed loops at QoS 1, and the rate is that of checked deliveries. Figures are
medians of the runs, in which the builds and the cluster sizes take turns. Needs root.

Exit code: 1 if a run fails, a delivery check does, or a target is missed.
"""

import argparse
import json
import os
import signal
import statistics
import sys
from collections import defaultdict
from collections.abc import Iterable, Sequence
from pathlib import Path

from cluster_loads import Figures, Meter
from clusters import BIN, absolute_path, running
from compare_cluster import setting
from scale_out_loads import LOADS, LimitedCluster, QuotaMeter

Results = dict[tuple[str, str, int], list[Figures]]  # by load, build and nodes
SMALL, LARGE = 3, 7
# The lowest ratios to the baseline's rate on the same nodes.
SPEEDUP_MIN = 0.95
GROUP_SPEEDUP_MIN = 3.0


def median(runs: Sequence[Figures], name: str) -> float:
    return statistics.median(run.get(name, 0.0) for run in runs)


def by_node(run: Figures, kind: str) -> list[float]:
    return [value for name, value in run.items() if name.startswith(f"{kind}.")]


def findings(runs: Iterable[Figures]) -> list[str]:
    return sorted({name.removeprefix("found.") for run in runs for name in run
                   if name.startswith("found.")})


def print_table(heads: Sequence[str], rows: Iterable[Sequence[str]]) -> None:
    print(f"| {' | '.join(heads)} |\n{'|---' * len(heads)}|")
    for row in rows:
        print(f"| {' | '.join(row)} |")
    print()


def cells(runs: Sequence[Figures]) -> list[str]:
    rates = sorted(run["rate"] for run in runs)
    middle = sorted(runs, key=lambda run: run["rate"])[len(runs) // 2]
    shares = (" ".join(f"{100 * share:.0f}" for share in by_node(middle, kind))
              for kind in ("used", "throttled"))
    return [f"{median(runs, 'rate'):,.0f} ({rates[0]:,.0f}–{rates[-1]:,.0f})",
            f"{median(runs, 'cpu_us'):.1f}", f"{median(runs, 'ack_p50_ms'):.0f}",
            *(f"{median(runs, name):.2f}" for name in ("grpc", "entries", "commands", "syncs")),
            *shares, f"{median(runs, 'probe_us'):.0f}"]


def print_results(results: Results, by_thread: bool) -> None:
    print_table(["Load", "Build", "Nodes", "Messages/s", "CPU, µs", "PUBACK p50, ms", "gRPC",
                 "Entries", "Commands", "Syncs", "Quota used, %", "Periods throttled, %",
                 "Probe, µs"],
                ([load, build, str(nodes), *cells(runs)]
                 for (load, build, nodes), runs in sorted(results.items())))
    if by_thread:
        print_table(["Load", "Build", "Nodes", "Thread", "CPU, µs", "Switches"], (
            [load, build, str(nodes), thread, f"{median(runs, f'thread_cpu_us.{thread}'):.1f}",
             f"{median(runs, f'thread_switches.{thread}'):.3f}"]
            for (load, build, nodes), runs in sorted(results.items())
            for kind, _, thread in (name.partition(".") for name in sorted(runs[0]))
            if kind == "thread_cpu_us" and median(runs, f"{kind}.{thread}") >= 0.05))


def judge(results: Results) -> list[tuple[str, bool]]:
    """A line for each target that the results cover, and whether it is met."""
    verdicts = []

    def compare(what: str, runs: list[Figures], others: list[Figures] | None, least: float) -> None:
        if others and least:
            ratio = median(runs, "rate") / median(others, "rate")
            verdicts.append((f"{what}: {ratio:.2f}, at least {least:g}", ratio >= least))

    for (load, build, nodes), runs in sorted(results.items()):
        if build != "quorate":
            continue
        if found := findings(runs):
            verdicts.append((f"{load}, {nodes} nodes: found {', '.join(found)}", False))
        if nodes == LARGE:
            compare(f"{load}, {LARGE} nodes over {SMALL}", runs, results.get((load, build, SMALL)),
                    LOADS[load].gain_min)
        compare(f"{load}, {nodes} nodes, over the baseline", runs,
                results.get((load, "baseline", nodes)),
                GROUP_SPEEDUP_MIN if (load, nodes) == ("group12", SMALL) else SPEEDUP_MIN)
    return verdicts


def measure(options: argparse.Namespace, results: Results) -> None:
    meter = QuotaMeter(Meter(options.bench, options.seconds, options.warmup, idle_seconds=0,
                             scale=options.scale, sessions=0, visits=0), options.ctl, options.cores,
                       options.quorate)
    builds = [("quorate", options.quorate, dict(options.set))]
    if options.baseline:
        builds.append(("baseline", options.baseline, dict(options.set_baseline)))
    for run in range(options.runs):
        for nodes in options.nodes:
            for build, binary, settings in builds[::-1] if run % 2 else builds:
                with running(LimitedCluster(binary, nodes, settings, options.cores)) as cluster:
                    for load in options.only:
                        figures = meter.measure(cluster, LOADS[load])
                        results[load, build, nodes].append(figures)
                        print(f"run {run + 1}: {load}, {build}, {nodes} nodes: "
                              f"{figures['rate']:,.0f}/s", *findings([figures]), file=sys.stderr)


def load_names(text: str) -> list[str]:
    """In the order of LOADS, because the sink stays in the cluster."""
    if unknown := set(text.split(",")) - set(LOADS):
        raise argparse.ArgumentTypeError(
            f"unknown load {', '.join(sorted(unknown))}; choose from {', '.join(LOADS)}")
    return [name for name in LOADS if name in text.split(",")]


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
        epilog="loads:\n" + "\n".join(f"  {name:9}{load.what}" for name, load in LOADS.items()))
    add = parser.add_argument
    add("--only", type=load_names, default=list(LOADS), metavar="LOAD,...")
    add("--nodes", type=int, nargs="+", default=[SMALL, LARGE], metavar="N")
    add("--runs", type=int, default=3)
    add("--seconds", type=float, default=3, help="measured in each run (default 3)")
    add("--warmup", type=float, default=1.5,
        help="seconds before that (default 1.5); groups get more, in which they spread")
    add("--cores", type=float, default=0.2, help="the quota of each node (default 0.2)")
    add("--scale", type=float, default=1, help="multiplies the number of publishers")
    add("--by-thread", action="store_true", help="also print the CPU time of each kind of thread")
    add("--json", type=Path, metavar="FILE", help="store the figures of every run")
    add("--baseline", type=absolute_path, metavar="BINARY", help="a build to compare with")
    for flag in ("--set", "--set-baseline"):
        add(flag, type=setting, action="append", default=[], metavar="KEY=VALUE")
    for flag, program in (("--quorate", "quorate"), ("--bench", "quorate-bench"),
                          ("--ctl", "quoratectl")):
        add(flag, type=absolute_path, default=os.path.join(BIN, program), metavar="BINARY")
    options = parser.parse_args()
    if min(*options.nodes, options.runs, options.seconds, options.scale) <= 0:
        parser.error("--nodes, --runs, --seconds and --scale are above 0")
    if options.cores < 0.05:
        parser.error("--cores is at least 0.05, the kernel's smallest quota")
    return options


def main() -> int:
    options = parse_options()
    if options.cores * max(options.nodes) > len(os.sched_getaffinity(0)) - 0.5:
        print("scale_out.py: the quotas leave less than half a core for the load generator, so "
              "the machine may limit the rate", file=sys.stderr)
    results: Results = defaultdict(list)
    failed = False
    try:
        measure(options, results)
    except (RuntimeError, OSError) as error:
        print(f"scale_out.py: {error}", file=sys.stderr)
        failed = True
    if options.json:
        options.json.write_text(json.dumps({"cores": options.cores, "results": [
            {"load": load, "build": build, "nodes": nodes, "runs": runs}
            for (load, build, nodes), runs in results.items()]}, indent=1), encoding="utf-8")
    if results:
        print_results(results, options.by_thread)
    verdicts = judge(results)
    for line, met in verdicts:
        print(f"{'met' if met else 'MISSED'}: {line}")
    return int(failed or not all(met for _, met in verdicts))


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the nodes are stopped
    sys.exit(main())
