#!/usr/bin/python3
"""Measures a cluster of Quorate beside another build, NATS and RabbitMQ in the same run.

    bench/compare_cluster.py --only all --baseline BIN             every load and target
    bench/compare_cluster.py --only all --baseline BIN --nodes 1   the same loads on one node
    bench/compare_cluster.py --only public --baseline BIN          loads of public benchmarks
    bench/compare_cluster.py --only A,B --baseline BIN --brokers quorate --by-thread

Figures are medians, per delivered message and summed over the nodes. See bench/README.md.
Exit code: 0 if every target was met, 1 if not, 2 if a broker did not start or a build of Quorate
failed a load.
"""

import argparse
import dataclasses
import json
import os
import signal
import sys
import time

import cluster_tables
from cluster_loads import BASIC, LOADS, PUBLIC, TABLE, Figures, Load, Meter
from cluster_targets import Results, Verdict, judge
from clusters import BIN, Cluster, Nats, Quorate, RabbitMq, absolute_path, key_value, running

PEERS = {"nats": Nats, "rabbitmq": RabbitMq}
BROKERS = ("quorate", "baseline", *PEERS, "quorate-alone")
# The baseline's visits are not judged, and a cost that grows shows early.
VISITS_SECONDS = {"quorate": 900.0, "baseline": 15.0}
EARLY_FAILURE_SECONDS = 3


class Comparison:
    """Runs the chosen loads. Those of one run share a cluster, unless a load needs its own."""

    def __init__(self, chosen: argparse.Namespace) -> None:
        self.chosen = chosen
        self.meter = Meter(chosen.bench, chosen.seconds, chosen.warmup, chosen.idle_seconds,
                           chosen.scale, chosen.sessions, chosen.visits)
        self.results = Results()
        self.broken = False
        self.began = time.monotonic()

    def run(self) -> None:
        apart = [name for name in self.chosen.only if LOADS[name].nodes or LOADS[name].once]
        groups = [[name for name in self.chosen.only if name not in apart]]
        for group in groups + [[name] for name in apart]:
            for run in range(self.chosen.runs):
                for broker in self.chosen.brokers[::-1 if run % 2 else 1]:
                    loads = [name for name in group if self.is_due(name, broker, run)]
                    while loads:
                        self.run_cluster(broker, loads, run)

    def is_due(self, name: str, broker: str, run: int) -> bool:
        load = LOADS[name]
        if (name, broker) in self.results.notes or (run > 0 and load.once):
            return False
        if broker == "quorate-alone":
            return name == "qos0"
        if broker not in PEERS:
            return True
        if name == "qos0" or load.nodes or load.once:
            return False
        if not load.peers:
            self.results.notes[name, broker] = "not supported"
        return load.peers and run < self.chosen.peer_runs

    def make_cluster(self, broker: str, load: Load) -> Cluster:
        nodes, settings = load.nodes or self.chosen.nodes, list(load.settings)
        if broker in PEERS:
            return PEERS[broker](nodes)
        if broker == "baseline":
            return Quorate(self.chosen.baseline, nodes, dict(settings + self.chosen.set_baseline))
        return Quorate(self.chosen.quorate, 1 if broker == "quorate-alone" else nodes,
                       dict(settings + self.chosen.set))

    def run_cluster(self, broker: str, loads: list[str], run: int) -> None:
        """Takes loads off the list until one fails, since that can spoil the cluster."""
        started = False
        try:
            with running(self.make_cluster(broker, LOADS[loads[0]])) as cluster:
                started = True
                while loads:
                    figures = self.measure(cluster, broker, loads[0])
                    self.results.runs.setdefault((loads[0], broker), []).append(figures)
                    self.say(f"run {run + 1}: {loads.pop(0)} {broker}: " + ", ".join(
                        f"{name} {cluster_tables.number(figures[name])}" for name in
                        ("rate", "cpu_us", "ack_p50_ms", "grpc", "syncs", "switches")
                        if name in figures))
        except (RuntimeError, OSError) as failure:
            self.broken |= not started or broker not in PEERS
            for name in loads[:1] if started else loads[:]:
                loads.remove(name)
                self.results.notes[name, broker] = f"failed: {failure}"
                self.say(f"run {run + 1}: {name} {broker} failed: {failure}")

    def measure(self, cluster: Cluster, broker: str, name: str) -> Figures:
        began = time.monotonic()
        try:
            return self.meter.measure(cluster, name, VISITS_SECONDS.get(broker, 0))
        except RuntimeError as failure:
            # A peer may refuse clients while its cluster is new.
            if broker not in PEERS or time.monotonic() - began > EARLY_FAILURE_SECONDS:
                raise
            self.say(f"{name} {broker}: {failure}; trying again")
        return self.meter.measure(cluster, name, 0)

    def say(self, text: str) -> None:
        print(f"[{time.monotonic() - self.began:4.0f} s] {text}", file=sys.stderr)


def make_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
        epilog="loads:\n" + "\n".join(f"  {name:20} {LOADS[name].what}" for name in sorted(LOADS)))
    add = parser.add_argument
    add("--only", default=",".join(BASIC), metavar="LOAD,...",
        help="loads; speed: A to J, F7 and idle; all: also offline and visits; public: "
             "I and those of public benchmarks (default %(default)s)")
    add("--brokers", metavar="NAME,...", help=f"of {', '.join(BROKERS)} (default all that apply)")
    add("--quorate", default=os.path.join(BIN, "quorate"), type=absolute_path, metavar="BIN",
        help="the build to judge")
    add("--baseline", type=absolute_path, metavar="BIN", help="a build to compare with")
    add("--bench", default=os.path.join(BIN, "quorate-bench"), type=absolute_path,
        metavar="BIN", help="the load generator")
    add("--nodes", type=int, default=3, help="nodes of each cluster (default 3)")
    for flag, build in (("--set", "the judged build"), ("--set-baseline", "the baseline")):
        add(flag, type=key_value, action="append", default=[], metavar="KEY=VALUE",
            help=f"a further option for {build}; repeatable")
    add("--runs", type=int, default=3, help="runs of each load (default 3)")
    add("--peer-runs", type=int, metavar="RUNS", help="fewer runs for NATS and RabbitMQ")
    add("--seconds", type=float, default=3, help="measured time of a load (default 3)")
    add("--warmup", type=float, default=1, metavar="SECONDS", help="time before it (default 1)")
    add("--idle-seconds", type=float, default=10, metavar="SECONDS", help="for idle (default 10)")
    add("--sessions", type=int, default=100_000, help="for offline (default 100000)")
    add("--visits", type=int, default=100_000, help="for visits (default 100000)")
    add("--scale", type=float, default=1, help="factor for clients and rates (default 1)")
    add("--by-thread", action="store_true", help="also print CPU and switches by thread name")
    add("--json", metavar="FILE", help="write every run and the verdicts to this file")
    return parser


def parse_arguments() -> argparse.Namespace:
    parser = make_parser()
    chosen = parser.parse_args()
    for name in ("nodes", "runs", "peer_runs", "seconds", "idle_seconds", "sessions", "visits",
                 "scale"):
        if getattr(chosen, name) is not None and getattr(chosen, name) <= 0:
            parser.error(f"--{name.replace('_', '-')} must be greater than 0")
    chosen.peer_runs = chosen.peer_runs or chosen.runs
    loads = set(chosen.only.split(","))
    for group in loads & {"all", "speed"}:
        loads.remove(group)
        loads.update(name for name, load in TABLE.items()
                     if (group == "all" or not load.once) and (chosen.nodes == 3 or not load.nodes))
    if "public" in loads:
        loads = loads - {"public"} | {"I", *PUBLIC}
    if "F7" in loads:
        loads.add("F")
    brokers = set(chosen.brokers.split(",") if chosen.brokers else BROKERS)
    for kind, names, known in (("load", loads, LOADS), ("broker", brokers, BROKERS)):
        for name in sorted(names.difference(known)):
            parser.error(f"unknown {kind} {name!r}; expected one of {', '.join(known)}")
    if chosen.baseline:
        only_builds = loads <= set(BASIC) or (chosen.nodes == 1 and not chosen.brokers)
        brokers = {"quorate", "baseline"} | (set() if only_builds else brokers)
    elif chosen.brokers and "baseline" in brokers:
        parser.error("the broker baseline needs --baseline")
    else:
        brokers.discard("baseline")
    chosen.only = [name for name in LOADS if name in loads]
    chosen.brokers = [name for name in BROKERS if name in brokers]
    for program in filter(None, ("quorate" in brokers and chosen.quorate, chosen.baseline,
                                 chosen.bench)):
        if not os.access(program, os.X_OK):
            parser.error(f"{program} is not an executable file")
    return chosen


def write_json(chosen: argparse.Namespace, results: Results, verdicts: list[Verdict]) -> None:
    rows = [{"load": load, "broker": broker, "runs": results.runs.get((load, broker), []),
             "note": results.notes.get((load, broker))}
            for load, broker in cluster_tables.rows_of(results, chosen.brokers)]
    targets = [{**dataclasses.asdict(verdict), "met": verdict.met} for verdict in verdicts]
    with open(chosen.json, "w", encoding="utf-8") as out:
        json.dump({"nodes": chosen.nodes, "results": rows, "targets": targets}, out, indent=1)


def main() -> int:
    chosen = parse_arguments()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    comparison = Comparison(chosen)
    try:
        comparison.run()
    except KeyboardInterrupt:
        comparison.say("interrupted; the results are incomplete")
        comparison.broken = True
    results = comparison.results
    verdicts = judge(results, chosen.nodes, bool(chosen.baseline))
    cluster_tables.print_figures(results, chosen.brokers)
    if chosen.by_thread:
        cluster_tables.print_threads(results, chosen.brokers)
    cluster_tables.print_verdicts(verdicts)
    if chosen.json:
        write_json(chosen, results, verdicts)
    if comparison.broken:
        return 2
    return 0 if all(verdict.met for verdict in verdicts) else 1


if __name__ == "__main__":
    sys.exit(main())
