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
from pathlib import Path

from batches_loads import Trial
from cluster_loads import Figures, Load, Meter
from cluster_tables import cell, number, print_table
from cluster_targets import RATE_SHARE_MIN
from clusters import Cluster, Nats, RabbitMq, raise_file_limit, running
from connector_nodes import Nodes
from interleaved import (Build, Measurements, Results, builds_of, collect, findings, make_parser,
                         median, meter_of)
from reconnect import positive

NODES = 3
OPEN = "--window 1000 --e2e 65000"
FLEET = f"--pubs {{1500}} --qos 1 --persistent --clean-publishers {OPEN}"
# The name and the filter of the group that quorate-bench joins with `--run-id 1`.
QUEUE = ("qb00000001", "bench/00000001/t/+")
LOADS = {
    "pairs": Load("50 durable pairs at QoS 1",
                  f"pairs --clients {{50}} --qos 1 --persistent --v 4 {OPEN}"),
    "fleet": Load("1,500 devices at QoS 1 into one durable reader", f"fanin {FLEET} --v 4"),
    "queue": Load("the same into a declared queue with 6 durable workers",
                  f"shared {FLEET} --subs 6 --run-id 1", peers=False),
    "readers": Load("1,500 devices retain a state, read by a group, rule, history and sink",
                    peers=False),
    "qos0": Load("100 clean pairs at QoS 0", f"pairs --clients {{100}} --qos 0 --v 4 {OPEN}"),
}
# The clients and the sink of `readers` are written in Python, and would be what is measured.
READERS_RATE_MAX = 2_000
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


def at_rate(meter: Meter, cluster: Cluster, name: str, rate: int) -> Figures:
    if name == "readers":
        assert isinstance(cluster, Nodes)
        wanted = int(meter.scaled(rate))
        figures = Trial(cluster, meter).run(lambda trial: trial.fleet(wanted))
        return {"rate": figures["rate"], "rate_share": figures["rate"] / wanted,
                "cores": figures["cpu_us"] * figures["rate"] / 1e6,
                **{f"{kind}_{part}_ms": figures[f"{part}_{own}"] for part in ("p50", "p99")
                   for kind, own in (("ack", "ms"), ("e2e", "e2e_ms"))}}
    return meter.exchange(cluster, Load(name, f"{LOADS[name].arguments} --rate {rate}"))


def curve(meter: Meter, build: Build, name: str, rates: Sequence[int]) -> Measurements:
    """Runs on a new cluster, and ends at the first rate that overloads it."""
    peer = PEERS.get(build.name)
    with running(peer(NODES) if peer else Nodes(build.binary, NODES, build.settings)) as cluster:
        if name == "queue" and isinstance(cluster, Nodes):
            cluster.ctl("queue", "create", *QUEUE)
        for rate in rates:
            try:
                figures = at_rate(meter, cluster, name, rate)
            except RuntimeError as failure:
                if not peer:
                    raise
                print(f"{name} at {rate}/s, {build.name}: {failure}", file=sys.stderr)
                break
            yield f"{name}@{rate}", figures
            if not keeps_rate([figures]) or figures["e2e_p50_ms"] > OVERLOADED_MS:
                break


def curves(options: argparse.Namespace, build: Build, _nodes: int) -> Measurements:
    meter = meter_of(options)
    for name in options.only:
        if name == "readers" and build.name not in PEERS:
            # Its check counts what the history holds, so each rate needs a cluster of its own.
            for rate in options.rates:
                if rate <= READERS_RATE_MAX:
                    yield from curve(meter, build, name, [rate])
        elif LOADS[name].peers or build.name not in PEERS:
            yield from curve(meter, build, name, options.rates)


def draw_curves(results: Results, options: argparse.Namespace, names: Sequence[str]) -> None:
    from latency_picture import draw  # Only the picture needs matplotlib.

    def points(load: str, name: str) -> list[tuple[int, Figures]]:
        return [(rate, {each: median(runs, each) for each in runs[0]}) for rate in options.rates
                if (runs := results.get((f"{load}@{rate}", name, NODES))) and keeps_rate(runs)]
    draw({(load, name): points(load, name) for load in options.only for name in names},
         options.picture)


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
        [load, *(number(highest[load, name]) if LOADS[load].peers or name not in PEERS else ""
                 for name in names)] for load in options.only])


def parse_options() -> argparse.Namespace:
    parser = make_parser(__doc__, {name: load.what for name, load in LOADS.items()}, seconds=3,
                         warmup=2, threads=False)
    parser.add_argument("--rates", metavar="N,...", help="messages a second, in all",
                        type=lambda text: sorted(set(map(positive, text.split(",")))),
                        default=[100, 500, 1500, 5000, 15_000, 50_000, 150_000])
    others = [*LINGERS, *PEERS]
    parser.add_argument("--beside", metavar="NAME,...", default=",".join(PEERS),
                        help=f"of {', '.join(others)}; may be empty (default %(default)s)")
    parser.add_argument("--picture", type=Path, metavar="FILE", help="draw the curves into a PNG")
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
    if options.picture:
        draw_curves(results, options, [build.name for build in builds])
    own = [run for (_, name, _), runs in results.items() if name == "quorate" for run in runs]
    return int(not complete or bool(findings(own)))


if __name__ == "__main__":
    sys.exit(main())
