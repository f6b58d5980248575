#!/usr/bin/python3
"""Measures a scrape of /metrics, as OpenMetrics, of a node that has many clients.

Processor time is that of the thread that was busiest meanwhile, which is the one that answers, so
a busy machine does not set the figure.

usage: bench/scrape.py [--clients N] [--nodes N] [--scrapes N]    (QUORATE_BIN: the broker)
Exit code: 0 for 10 ms of a processor and 1 MiB at most; else 1.
"""

import argparse
import contextlib
import http.client
import os
import pathlib
import statistics
import sys
import time

from lib.crowd import crowd
from lib.nodes import Nodes

MILLISECONDS_MAX = 10
BYTES_MAX = 1 << 20


def thread_seconds(pid):
    out = {}
    for stat in pathlib.Path(f"/proc/{pid}/task").glob("*/stat"):
        with contextlib.suppress(OSError):  # it has ended
            fields = stat.read_text().rpartition(")")[2].split()
            out[stat] = (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
    return out


def measure(node, path, scrapes):
    """Prints a line; whether it is within the bounds."""
    waits, before = [], thread_seconds(node.process.pid)
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.metrics_port)) as server:
        for _ in range(scrapes):
            began = time.monotonic()
            server.request("GET", path, headers={"Accept": "application/openmetrics-text"})
            page = server.getresponse().read()
            waits.append(1000 * (time.monotonic() - began))
    used = max(now - before.get(thread, 0)
               for thread, now in thread_seconds(node.process.pid).items()) * 1000 / scrapes
    series = sum(not line.startswith(b"#") for line in page.splitlines())
    print(f"{path}: {used:.1f} ms of a processor, answered in {statistics.median(waits):.1f} ms "
          f"(median), {series} series, {len(page) // 1024} KiB")
    return used <= MILLISECONDS_MAX and len(page) <= BYTES_MAX


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    for name, default in (("--clients", 10000), ("--nodes", 3), ("--scrapes", 200)):
        parser.add_argument(name, type=int, default=default)
    asked = parser.parse_args()
    nodes = Nodes(asked.nodes, {"cluster.shards": 64})
    try:
        with crowd(nodes.start()[0], asked.clients):
            print(f"{nodes[0].metric('quorate_connections'):.0f} clients")
            good = [measure(nodes[0], path, asked.scrapes)
                    for path in ("/metrics", "/metrics/groups")]
    finally:
        nodes.stop()
    return 0 if all(good) else 1


if __name__ == "__main__":
    sys.exit(main())
