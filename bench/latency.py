#!/usr/bin/python3
"""Measures latency against rate on three nodes, beside another build and other brokers.

    bench/latency.py --baseline BINARY
    bench/latency.py --only fleet --rates 500,1500,5000 --beside linger-0,linger-5ms,nats

Publishers keep their rate without waiting for answers. See bench/README.md.
Exit code: 0 if every load of Quorate ran without a finding, 1 if not.
"""

import argparse
import functools
import sys
from collections.abc import Callable, Sequence

from cluster_loads import Figures, Load
from cluster_tables import cell, number, print_table
from cluster_targets import RATE_SHARE_MIN
from clusters import Cluster, Nats, Quorate, RabbitMq, raise_file_limit, running
from interleaved import (Build, Measurements, Results, builds_of, collect, findings, make_parser,
                         median, meter_of)
from reconnect import positive

NODES = 3
OPEN = "--v 4 --window 1000 --e2e 65000"
LOADS = {
    "pairs": Load("50 durable pairs at QoS 1",
                  f"pairs --clients {{50}} --qos 1 --persistent {OPEN}"),
    "fleet": Load("1,500 devices at QoS 1 into one durable reader",
                  f"fanin --pubs {{1500}} --qos 1 --persistent --clean-publishers {OPEN}"),
    "qos0": Load("100 clean pairs at QoS 0", f"pairs --clients {{100}} --qos 0 {OPEN}"),
}
PEERS: dict[str, Callable[[int], Cluster]] = {
    "nats": Nats, "nats-synced": functools.partial(Nats, synced=True), "rabbitmq": RabbitMq}
LINGERS = {"linger-0": "0", "linger-5ms": "5ms"}
COLUMNS = {"ack_p50_ms": "PUBACK p50, ms", "ack_p99_ms": "p99", "e2e_p50_ms": "End to end p50, ms",
           "e2e_p99_ms": "p99", "cores": "Cores"}
P99_MS_MAX = 20
# The next rate would only leave a backlog behind.
OVERLOADED_MS = 200


def keeps_rate(runs: Sequence[Figures]) -> bool:
    return median(runs, "rate_share") >= RATE_SHARE_MIN


def curves(options: argparse.Namespace, build: Build, nodes: int) -> Measurements:
    """Each load gets a new cluster, and ends at the first rate that overloads it."""
    meter = meter_of(options)
    for name in options.only:
        peer = PEERS.get(build.name)
        with running(peer(nodes) if peer else Quorate(build.binary, nodes, build.settings)) as made:
            for rate in options.rates:
                load = Load(name, f"{LOADS[name].arguments} --rate {rate}")
                try:
                    figures = meter.exchange(made, load)
                except RuntimeError as failure:
                    if not peer:
                        raise
                    print(f"{name} at {rate}/s, {build.name}: {failure}", file=sys.stderr)
                    break
                yield f"{name}@{rate}", figures
                if not keeps_rate([figures]) or figures["e2e_p50_ms"] > OVERLOADED_MS:
                    break


def print_curves(results: Results, options: argparse.Namespace, names: Sequence[str]) -> None:
    """A rate counts as the highest only if every run has reached it."""
    rows = []
    highest = {(load, name): 0 for load in options.only for name in names}
    for load in options.only:
        for rate in options.rates:
            for name in names:
                if not (runs := results.get((f"{load}@{rate}", name, NODES))):
                    continue
                remarks = findings(runs) + ["below the rate"] * (not keeps_rate(runs))
                rows.append([load, f"{rate:,}", name, *(
                    cell([run[each] for run in runs if each in run], each.endswith("p50_ms"))
                    for each in COLUMNS), ", ".join(remarks)])
                if (not remarks and len(runs) == options.runs and
                        median(runs, "e2e_p99_ms") < P99_MS_MAX):
                    highest[load, name] = rate
    print_table(["Load", "Rate", "Broker", *COLUMNS.values(), "Remarks"], rows)
    print_table([f"Highest rate with a p99 below {P99_MS_MAX} ms", *names], [
        [load, *(number(highest[load, name]) for name in names)] for load in options.only])


def parse_options() -> argparse.Namespace:
    parser = make_parser(__doc__, {name: load.what for name, load in LOADS.items()}, seconds=3,
                         warmup=2, threads=False)
    parser.add_argument("--rates", metavar="N,...", help="messages a second, in all",
                        type=lambda text: sorted(set(map(positive, text.split(",")))),
                        default=[100, 500, 1500, 5000, 15_000, 50_000, 150_000])
    others = [*LINGERS, *PEERS]
    parser.add_argument("--beside", metavar="NAME,...", default=",".join(PEERS),
                        help=f"of {', '.join(others)}; may be empty (default %(default)s)")
    options = parser.parse_args()
    options.beside = [name for name in options.beside.split(",") if name]
    if unknown := set(options.beside) - set(others):
        parser.error(f"unknown broker {min(unknown)}; choose from {', '.join(others)}")
    return options


def main() -> int:
    options = parse_options()
    raise_file_limit()
    builds = builds_of(options) + [
        Build(name, options.quorate, {**dict(options.set), "cluster.linger": LINGERS[name]})
        if name in LINGERS else Build(name, "", {}) for name in options.beside]
    results, complete = collect(options, [NODES], functools.partial(curves, options), builds)
    print_curves(results, options, [build.name for build in builds])
    own = [run for (_, name, _), runs in results.items() if name == "quorate" for run in runs]
    return int(not complete or bool(findings(own)))


if __name__ == "__main__":
    sys.exit(main())
