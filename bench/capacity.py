#!/usr/bin/python3
"""Measures the work of each node under the same load on clusters of several sizes.

The load is durable pairs at QoS 1 and a fixed rate, spread over all nodes. Figures are per second
and medians of the runs: the mean of the nodes, and the busiest node in parentheses. All nodes share
this machine, so choose a rate that leaves processor time free; otherwise batches grow.

Exit code: 1 if a run fails or a delivery check does.
"""

import argparse
import os
import signal
import statistics
import subprocess
import sys
import time

from clusters import BIN, Quorate, running, total
from node_usage import cpu_seconds, written_bytes

WARMUP_SECONDS = 1.0
IDLE_SECONDS = 3.0
PUBLISHES = "publishes"
COUNTERS = {
    PUBLISHES: "quorate_publish_received_total",
    "commands applied": "quorate_raft_commands_total",
    "log entries": "quorate_wal_batch_entries_sum",
    "syncs": "quorate_raft_fsync_seconds_count",
    "gRPC messages sent": "quorate_link_batches_sent_total",
}
Figures = dict[str, list[float]]  # a value for each node


def read_counters(cluster: Quorate) -> Figures:
    pids, pages = cluster.pids(), [cluster.scrape(node) for node in range(cluster.nodes)]
    return {"CPU, ms": [1000 * cpu_seconds(pid) for pid in pids],
            **{name: [total(page, metric) for page in pages] for name, metric in COUNTERS.items()},
            "written, KiB": [written_bytes(pid) / 1024 for pid in pids]}


def rates(cluster: Quorate, seconds: float) -> Figures:
    before, began = read_counters(cluster), time.monotonic()
    time.sleep(seconds)
    after = read_counters(cluster)
    elapsed = time.monotonic() - began
    return {name: [(new - old) / elapsed for new, old in zip(after[name], before[name])]
            for name in before}


def under_load(cluster: Quorate, options: argparse.Namespace) -> Figures:
    def published() -> float:
        return total(cluster.scrape(0), COUNTERS[PUBLISHES])

    earlier = published()
    command = [options.bench, "pairs", "--qos", "1", "--persistent", "--verify", "--host",
               cluster.hosts(), "--clients", str(options.pairs), "--rate", str(options.rate),
               "--warmup", str(WARMUP_SECONDS), "--seconds", str(options.seconds + 1)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True) as bench:
        cluster.until(lambda: published() > earlier or bench.poll() is not None, "the load")
        time.sleep(WARMUP_SECONDS)
        figures = rates(cluster, options.seconds)
        output = bench.communicate()[0]
    if bench.returncode != 0:
        raise RuntimeError(f"quorate-bench failed on {cluster.nodes} nodes: {output}")
    return figures


def cell(runs: list[list[float]]) -> str:
    mean = statistics.median(statistics.fmean(run) for run in runs)
    most = statistics.median(max(run) for run in runs)
    return f"{mean:,.0f} ({most:,.0f})"


def measure(nodes: int, options: argparse.Namespace) -> dict[str, str]:
    with running(Quorate(os.path.abspath(options.quorate), nodes)) as cluster:
        idle = rates(cluster, IDLE_SECONDS)
        runs = [under_load(cluster, options) for _ in range(options.runs)]
    return {"Nodes": str(nodes), "idle CPU, ms": cell([idle["CPU, ms"]]),
            **{name: cell([run[name] for run in runs]) for name in idle}}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nodes", type=int, nargs="+", default=[3, 5, 7, 9], metavar="N")
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=6)
    parser.add_argument("--pairs", type=int, default=450)
    parser.add_argument("--rate", type=int, default=450, help="messages a second in total")
    parser.add_argument("--quorate", default=os.path.join(BIN, "quorate"))
    parser.add_argument("--bench", default=os.path.join(BIN, "quorate-bench"))
    options = parser.parse_args()
    if min(*options.nodes, options.runs, options.seconds, options.pairs, options.rate) <= 0:
        parser.error("every number is above 0")
    try:
        for number, nodes in enumerate(options.nodes):
            row = measure(nodes, options)
            if number == 0:
                print(f"| {' | '.join(row)} |\n{'|---' * len(row)}|")
            print(f"| {' | '.join(row.values())} |", flush=True)
    except (RuntimeError, OSError) as error:
        print(f"capacity.py: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the nodes are stopped
    sys.exit(main())
