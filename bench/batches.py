#!/usr/bin/python3
"""Counts the gRPC messages, syncs and commits that light loads cause on three nodes.

Figures are for one message, visit or round trip, summed over the nodes. They are medians of the
runs, in which the builds take turns. quoratectl must be beside each build.

Exit code: 1 if a run fails, a delivery check does, or a target is missed.
"""

import sys
from collections.abc import Awaitable, Callable

import cluster_targets
from batches_loads import Trial
from cluster_loads import Figures, Load, Meter
from cluster_tables import cell, print_table, print_verdicts
from cluster_targets import Target, Verdict
from clusters import Quorate, raise_file_limit, running
from connector_nodes import Nodes
from interleaved import (Build, Measurements, Results, collect, findings, make_parser, meter_of,
                         print_threads)

NODES = 3
LOADS = {
    "fleet": "1,500 devices, 250 retained messages/s, read by a group, rule, history and sink",
    "return": "one durable device connects, subscribes to its exact filter and leaves",
    "new": "the same with a new client ID and filter each time",
    "workers": "1,000 durable pairs, 1,000 messages/s, on 1 worker a node and on 4",
    "rule_loop": "one client waits for a rule's output before it publishes again",
    "rule_loop_busy": "the same beside the fleet",
}
TRIALS: dict[str, Callable[[Trial], Awaitable[Figures]]] = {
    "fleet": Trial.fleet, "return": lambda trial: trial.visits(returning=True),
    "new": lambda trial: trial.visits(returning=False), "rule_loop": Trial.rule_loop,
    "rule_loop_busy": Trial.rule_loop_busy}
PAIRS = Load(LOADS["workers"], "pairs --clients {1000} --qos 1 --persistent --rate {1000}")
TARGETS = [
    Target("fleet", "p50_ms", 0.25, "baseline"),
    Target("return", "p50_commits", 2), Target("workers=4", "grpc", 1.3, over_load="workers=1"),
    *(Target(load, "rate", 0.95, "baseline", ">=") for load in ("rule_loop", "rule_loop_busy"))]
COLUMNS = {"rate": "Per second", "p50_ms": "p50, ms", "p99_ms": "p99, ms", "cpu_us": "CPU, µs",
           "p50_commits": "Urgent commits", "syncs": "Syncs", "entries": "Entries",
           "commands": "Commands", "grpc": "gRPC"}
WITH_RANGE = ("rate", "p50_ms", "cpu_us", "grpc")


def pairs(meter: Meter, build: Build, loops: int, workers: int) -> Figures:
    settings = {"cluster.linger": "20ms", "cluster.link_interval": "20ms",
                "node.loops": str(loops), "node.workers": str(workers)}
    with running(Quorate(build.binary, NODES, {**build.settings, **settings})) as cluster:
        figures = meter.exchange(cluster, PAIRS)
    return {name.removeprefix("ack_"): value for name, value in figures.items()}


def print_results(results: Results) -> None:
    columns = COLUMNS | {name: name.removeprefix("grpc.") for runs in results.values()
                         for run in runs for name in sorted(run) if name.startswith("grpc.")}
    print_table(["Load", "Build", *columns.values()], [
        [load, build, *(cell([run[name] for run in runs if name in run], name in WITH_RANGE)
                        for name in columns)]
        for (load, build, _), runs in sorted(results.items())])


def judge(results: Results) -> list[Verdict]:
    """The targets that the results cover."""
    table = cluster_targets.Results({key[:2]: runs for key, runs in results.items()})
    return [*(Verdict(each.describe(), each.value(table), each.sign, each.limit) for each in TARGETS
              if table.has(each.load, "quorate") and table.has(*each.divisor())),
            *(Verdict(f"{load}: found {', '.join(findings(runs))}", None, "<=", 0)
              for (load, build), runs in table.runs.items()
              if build == "quorate" and findings(runs))]


def main() -> int:
    options = make_parser(__doc__, LOADS, seconds=5, warmup=3).parse_args()
    meter = meter_of(options)
    raise_file_limit()

    def measure(build: Build, nodes: int) -> Measurements:
        for load in options.only:
            if load == "workers":
                for loops, workers in (1, 1), (2, 4):
                    yield f"workers={workers}", pairs(meter, build, loops, workers)
                continue
            with running(Nodes(build.binary, nodes, build.settings)) as cluster:
                figures = Trial(cluster, meter).run(TRIALS[load])
            yield load, figures

    results, complete = collect(options, [NODES], measure)
    print_results(results)
    if options.by_thread:
        print_threads(results)
    verdicts = judge(results)
    print_verdicts(verdicts)
    return int(not (complete and all(verdict.met for verdict in verdicts)))


if __name__ == "__main__":
    sys.exit(main())
