#!/usr/bin/python3
"""Runs a mixed load with churn on three nodes, and judges whether its costs level off.

The first third of the run is warm-up. The last third is compared with the middle one: memory and
disk by their peaks, the other figures by their medians. Figures are sums over the nodes.
Each window's row is printed as CSV when the window ends.

Exit code: 1 if a delivery check fails, or if a figure keeps growing.
"""

import argparse
import asyncio
import collections
import os
import signal
import statistics
import sys
import time
from collections.abc import Callable

from clusters import BIN, Quorate, running, total
from node_usage import MIB, context_switches, cpu_seconds, file_bytes, resident_bytes
from soak_load import MixedLoad

# At this rate, buffers of the default size would still be filling when the run ends.
SMALL_BUFFERS = {"storage.write_buffer": "4MiB", "storage.block_cache": "4MiB"}
GAUGES = ("sessions", "subscriptions", "routes", "queued_messages")
JUDGED_MINUTES_MIN = 6
# By column: how the windows of a third are summarized, and the growth that counts as level.
LIMITS: dict[str, tuple[Callable[[list[float]], float], float]] = {
    "cpu_us_per_message": (statistics.median, 1.15),
    "switches_per_message": (statistics.median, 1.15),
    "memory_mib": (max, 1.05),
    "disk_mib": (max, 1.15),
    **{gauge: (statistics.median, 1.25) for gauge in GAUGES},
}
Row = dict[str, float]


class Sampler:
    """Runs on a thread of its own, so that it does not delay the clients."""

    def __init__(self, cluster: Quorate, load: MixedLoad) -> None:
        self.cluster, self.load = cluster, load
        self.began = time.monotonic()
        self.last = self.counters()

    def counters(self) -> list[float]:
        pids = self.cluster.pids()
        return [time.monotonic(), self.load.counts["delivered"], sum(map(cpu_seconds, pids)),
                sum(map(context_switches, pids))]

    def gauges(self) -> Row:
        try:
            metrics = self.cluster.scrape_all()
        except RuntimeError:  # the medians bear a missed scrape
            metrics = {}
        return {gauge: total(metrics, f"quorate_{gauge}") for gauge in GAUGES}

    def window(self, ends: float) -> Row:
        memory = disk = 0
        while True:
            self.cluster.check_alive()
            memory = max(memory, sum(map(resident_bytes, self.cluster.pids())))
            disk = max(disk, sum(file_bytes(self.cluster.data_dir(node)) for node in range(3)))
            if (left := self.began + ends - time.monotonic()) <= 0:
                break
            time.sleep(min(1.0, left))
        before, self.last = self.last, self.counters()
        seconds, messages, cpu, switches = (new - old for new, old in zip(self.last, before))
        return {"second": ends, "messages_per_s": messages / seconds, "cores": cpu / seconds,
                "cpu_us_per_message": 1e6 * cpu / max(messages, 1),
                "switches_per_message": switches / max(messages, 1),
                "memory_mib": memory / MIB, "disk_mib": disk / MIB, **self.gauges(),
                "machine_load": os.getloadavg()[0]}


async def sample(cluster: Quorate, load: MixedLoad, seconds: float, windows: int) -> list[Row]:
    sampler, rows = Sampler(cluster, load), []
    clients = asyncio.create_task(load.run())
    for number in range(1, windows + 1):
        row = await asyncio.to_thread(sampler.window, seconds * number / windows)
        if clients.done():
            clients.result()
        if number == 1:
            print(",".join(row))
        print(",".join(f"{value:.2f}" for value in row.values()), flush=True)
        rows.append(row)
    clients.cancel()
    await asyncio.wait([clients])
    return rows


def levels_off(rows: list[Row]) -> bool:
    third, passed = len(rows) // 3, True
    print("| Figure | First third | Middle third | Last third | Last to middle | Limit |")
    print("|---" * 6 + "|")
    for name, (summary, limit) in LIMITS.items():
        first, middle, last = (summary([row[name] for row in part])
                               for part in (rows[:third], rows[third:-third], rows[-third:]))
        growth = last / max(middle, 1)
        passed = passed and growth <= limit
        print(f"| {name} | {first:,.1f} | {middle:,.1f} | {last:,.1f} | {growth:.2f} "
              f"| {limit}{'' if growth <= limit else ', exceeded'} |")
    return passed


def delivers(counts: collections.Counter[str]) -> bool:
    names = ("delivered", "visits", "connects", "violations", "interruptions", "QoS 0 dropped",
             "repeated or late")
    print(", ".join(f"{name}: {counts[name]:,}" for name in names))
    mishaps = counts["interruptions"] + counts["QoS 0 dropped"]
    return counts["violations"] == 0 and 100 * mishaps < counts["visits"]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, default=30,
                        help=f"a run below {JUDGED_MINUTES_MIN} only checks the deliveries")
    parser.add_argument("--windows", type=int, default=60)
    parser.add_argument("--rate", type=float, default=90, help="messages a second in the streams")
    parser.add_argument("--visits", type=float, default=6, help="visits a second")
    parser.add_argument("--default-buffers", action="store_true",
                        help="do not shrink RocksDB's buffers to 4 MiB; needs a run of hours")
    parser.add_argument("--quorate", default=os.path.join(BIN, "quorate"))
    options = parser.parse_args()
    if options.windows < 3 or min(options.minutes, options.rate, options.visits) <= 0:
        parser.error("--windows is at least 3, and the other numbers are above 0")
    binary = os.path.abspath(options.quorate)
    settings = {} if options.default_buffers else SMALL_BUFFERS
    try:
        with running(Quorate(binary, settings=settings)) as cluster:
            load = MixedLoad(cluster.mqtt, options.rate, options.visits)
            rows = asyncio.run(sample(cluster, load, 60 * options.minutes, options.windows))
    except (RuntimeError, OSError) as error:
        print(f"soak.py: {error!r}", file=sys.stderr)
        return 1
    print()
    level = levels_off(rows) or options.minutes < JUDGED_MINUTES_MIN
    return 0 if delivers(load.counts) and level else 1


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the nodes are stopped
    sys.exit(main())
