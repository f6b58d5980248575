#!/usr/bin/python3
"""Measures what a declared queue's job costs: instructions if it succeeds, memory if it waits.

    bench/jobs.py --baseline OLD/bin/quorate

See bench/README.md. Exit code: 0 if every target was met, 1 if not, 2 if a load could not run.
"""

import argparse
import asyncio
import os
import signal
import statistics
import sys

import lib.mqtt_wire as wire
from async_client import Client, Message
from cluster_tables import cell, print_table, print_verdicts
from cluster_targets import Verdict
from clusters import BIN, Quorate, absolute_path, running
from delayed import anonymous_bytes
from reconnect import SESSION_SECONDS, positive, together
from tenants import Counted

BURST, BURSTS = 500, 10
JOB = Message("jobs/line-7/print", bytes(64))
WORKERS = {"clean": 0, "durable": SESSION_SECONDS}
# With small buffers, the warm-up fills them, and later growth is that of the jobs.
SMALL_BUFFERS = {"storage.write_buffer": "16MiB", "storage.block_cache": "8MiB"}


class Refuser(Client):
    """A worker that fails every job."""

    def on_publish(self, qos: int, body: bytes) -> None:
        at = 2 + int.from_bytes(body[:2], "big")
        self.replies.append(wire.frame(wire.PUBACK, body[at:at + 2] + b"\x80"))
        self.inbox.put_nowait(JOB)


async def connected(node: Quorate, worker: Client, expiry: int) -> Client:
    """Returns the publisher."""
    sender = Client()
    await sender.connect(node.mqtt[0], "sender")
    await worker.connect(node.mqtt[0], f"worker{expiry}", expiry)
    await worker.subscribe("$share/work/jobs/#", 1)
    return sender


async def bursts(sender: Client, worker: Client, count: int) -> None:
    for _ in range(count):
        await together(sender.publish(JOB, 1) for _ in range(BURST))
        for _ in range(BURST):
            if await worker.receive() is None:
                raise RuntimeError("a job did not arrive")


async def job_cost(node: Counted, expiry: int) -> float:
    worker = Client()
    sender = await connected(node, worker, expiry)
    await bursts(sender, worker, 4)
    node.instructions()
    await bursts(sender, worker, BURSTS)
    used = node.instructions()
    await together((sender.disconnect(), worker.disconnect()))
    return used / (BURSTS * BURST)


def cost(chosen: argparse.Namespace) -> list[Verdict]:
    builds = {"quorate": chosen.quorate, "baseline": chosen.baseline}
    counts: dict[tuple[str, str], list[float]] = {}
    for build in [*builds] * chosen.runs:
        with running(Counted(builds[build], 1, {"node.loops": "1", "cluster.shards": "6"})) as node:
            node.ctl("queue", "create", "work", "jobs/#")
            node.control("--instr=on")
            for kind, expiry in WORKERS.items():
                counts.setdefault((build, kind), []).append(asyncio.run(job_cost(node, expiry)))
    print_table(["build", *(f"instructions, {kind} worker" for kind in WORKERS)],
                [[each, *(cell(counts[each, kind], True) for kind in WORKERS)] for each in builds])
    return [Verdict(f"{kind} worker: instructions, ratio to the baseline",
                    statistics.median(counts["quorate", kind]) /
                    statistics.median(counts["baseline", kind]), "<=", 1.05) for kind in WORKERS]


def retry_bytes(chosen: argparse.Namespace) -> float:
    count = max(1, int(chosen.jobs) // BURST)

    async def refuse(node: Quorate, times: int) -> None:
        worker = Refuser()
        sender = await connected(node, worker, 0)
        await bursts(sender, worker, times)
        await together((sender.disconnect(), worker.disconnect()))

    with running(Quorate(chosen.quorate, 1, SMALL_BUFFERS)) as node:
        node.ctl("queue", "create", "work", "jobs/#", "--retry-delay", "1d", "--retry-delay-max",
                 "1d", "--max-bytes", "8GiB")
        asyncio.run(refuse(node, count // 4))
        before = anonymous_bytes(node)[0]
        asyncio.run(refuse(node, count))
        return (anonymous_bytes(node)[0] - before) / (count * BURST)


def memory(chosen: argparse.Namespace) -> list[Verdict]:
    runs = [retry_bytes(chosen) for _ in range(chosen.runs)]
    print_table(["bytes a retry"], [[cell(runs, True)]])
    return [Verdict("bytes a retry", statistics.median(runs), "<=", 150)]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--quorate", type=absolute_path, default=os.path.join(BIN, "quorate"), metavar="BINARY")
    add("--baseline", type=absolute_path, metavar="BINARY",
        help="the build to compare instructions with; without it, only memory is measured")
    add("--jobs", type=int, default=1_000_000, help="retries that wait; 0 leaves memory out")
    add("--runs", type=positive, default=3)
    chosen = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(2))  # so that the brokers are stopped
    try:
        verdicts = cost(chosen) if chosen.baseline else []
        verdicts += memory(chosen) if chosen.jobs > 0 else []
    except (RuntimeError, OSError) as error:
        print(f"jobs.py: {str(error) or 'timed out waiting for a broker'}", file=sys.stderr)
        return 2
    print_verdicts(verdicts)
    return 0 if all(verdict.met for verdict in verdicts) else 1


if __name__ == "__main__":
    sys.exit(main())
