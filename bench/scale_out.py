#!/usr/bin/python3
"""Measures how much more a larger cluster carries, on one machine.

The loads are closed loops at QoS 1 with the same number of messages in flight for each node, and
saturate the machine. The gain is what nodes with processors of their own would carry:

    7/3 × µs(3)/µs(7) × busiest(3)/busiest(7)

µs is the CPU time of a message, and busiest is the busiest node's CPU time over the mean. With
--quota, all sizes get the publishers of three nodes, and the gain is the ratio of the rates.
Figures are medians of the runs, in which the builds and the cluster sizes take turns.

Exit code: 1 if a run fails, a delivery check does, or a target is missed.
"""

import argparse
import os
import sys
from collections.abc import Callable, Sequence

from cluster_loads import Figures
from cluster_tables import cell, print_table
from clusters import BIN, absolute_path, running
from interleaved import (Build, Measurements, Results, above_zero, collect, findings, make_parser,
                         median, meter_of, print_threads)
from reconnect import positive
from scale_out_loads import LOADS, LimitedCluster, LoadMeter

# From a cluster's runs and its number of nodes. A gain is the ratio of two of them.
Capacity = Callable[[Sequence[Figures], int], float]
SMALL, LARGE = 3, 7
QUOTA_CORES = 0.2
# The lowest ratio to the baseline's rate on the same nodes.
SPEEDUP_MIN = 0.95
COLUMNS = {"rate": "Messages/s", "cpu_us": "CPU, µs", "busiest": "Busiest/mean",
           "ack_p50_ms": "PUBACK p50, ms", "grpc": "gRPC", "entries": "Entries",
           "commands": "Commands", "syncs": "Syncs"}
# Shown only if they were measured.
BY_NODE = {"used": "Quota used, %", "throttled": "Periods throttled, %"}
PROBE = {"probe_us": "Probe, µs"}


def measured_rate(runs: Sequence[Figures], _nodes: int) -> float:
    return median(runs, "rate")


def rate_with_own_cores(runs: Sequence[Figures], nodes: int) -> float:
    """The rate at which the busiest node would use one core."""
    return nodes * 1e6 / median(runs, "cpu_us") / median(runs, "busiest")


def by_node(runs: Sequence[Figures], kind: str) -> str:
    """From the run with the median rate."""
    middle = sorted(runs, key=lambda run: run["rate"])[len(runs) // 2]
    return " ".join(f"{100 * share:.0f}" for name, share in middle.items()
                    if name.startswith(f"{kind}."))


def print_results(results: Results, capacity: Capacity) -> None:
    """The gain is over the smallest cluster with the same load and build."""
    def gain(load: str, build: str, nodes: int) -> str:
        least = min(key[2] for key in results if key[:2] == (load, build))
        ratio = capacity(results[load, build, nodes], nodes) / capacity(
            results[load, build, least], least)
        return f"{ratio:.2f}" if nodes > least else ""

    measured = {name.partition(".")[0] for runs in results.values() for name in runs[0]}
    columns = COLUMNS | {name: head for name, head in PROBE.items() if name in measured}
    shares = {kind: head for kind, head in BY_NODE.items() if kind in measured}
    print_table(["Load", "Build", "Nodes", *columns.values(), *shares.values(), "Gain"], [
        [load, build, str(nodes),
         *(cell([run[name] for run in runs if name in run], name in ("rate", "cpu_us"))
           for name in columns),
         *(by_node(runs, kind) for kind in shares), gain(load, build, nodes)]
        for (load, build, nodes), runs in sorted(results.items())])


def failed_checks(results: Results) -> list[str]:
    return [f"{load}, {nodes} nodes: found {', '.join(findings(runs))}"
            for (load, build, nodes), runs in sorted(results.items())
            if build == "quorate" and findings(runs)]


def judge(results: Results, quota: bool) -> list[tuple[str, bool]]:
    """A line for each target that the results cover, and whether it is met."""
    verdicts = [(line, False) for line in failed_checks(results)]
    capacity: Capacity = measured_rate if quota else rate_with_own_cores

    def compare(what: str, ratio: float, least: float) -> None:
        verdicts.append((f"{what}: {ratio:.2f}, at least {least:g}", ratio >= least))

    for (load, build, nodes), runs in sorted(results.items()):
        if build != "quorate":
            continue
        gain_min = LOADS[load].quota_gain_min if quota else LOADS[load].gain_min
        if gain_min and nodes == LARGE and (small := results.get((load, build, SMALL))):
            compare(f"{load}, {LARGE} nodes over {SMALL}",
                    capacity(runs, LARGE) / capacity(small, SMALL), gain_min)
        if baseline := results.get((load, "baseline", nodes)):
            compare(f"{load}, {nodes} nodes, over the baseline",
                    median(runs, "rate") / median(baseline, "rate"), SPEEDUP_MIN)
    return verdicts


def parse_options() -> argparse.Namespace:
    # The sink comes last, because it stays in the cluster.
    parser = make_parser(__doc__, {name: load.what for name, load in LOADS.items()}, seconds=3,
                         warmup=1.5)
    add = parser.add_argument
    add("--nodes", type=positive, nargs="+", default=[SMALL, LARGE], metavar="N")
    add("--quota", action="store_true", help="give each node a CPU quota; needs root")
    add("--cores", type=above_zero, help=f"that quota (default {QUOTA_CORES}); implies --quota")
    add("--ctl", type=absolute_path, default=os.path.join(BIN, "quoratectl"), metavar="BINARY")
    options = parser.parse_args()
    if options.quota and not options.cores:
        options.cores = QUOTA_CORES
    if options.cores and options.cores < 0.05:
        parser.error("--cores is at least 0.05, the kernel's smallest quota")
    return options


def main() -> int:
    options = parse_options()
    quota = bool(options.cores)
    if quota and options.cores * max(options.nodes) > len(os.sched_getaffinity(0)) - 0.5:
        print("scale_out.py: the quotas leave less than half a core for the load generator, so "
              "the machine may limit the rate", file=sys.stderr)
    meter = LoadMeter(meter_of(options), options.ctl, options.quorate)

    def measure(build: Build, nodes: int) -> Measurements:
        with running(LimitedCluster(build.binary, nodes, build.settings, options.cores)) as cluster:
            for load in options.only:
                yield load, meter.measure(cluster, load)

    results, complete = collect(options, options.nodes, measure)
    print_results(results, measured_rate if quota else rate_with_own_cores)
    if options.by_thread:
        print_threads(results)
    verdicts = judge(results, quota)
    for line, met in verdicts:
        print(f"{'met' if met else 'MISSED'}: {line}")
    return int(not (complete and all(met for _, met in verdicts)))


if __name__ == "__main__":
    sys.exit(main())
