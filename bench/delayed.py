#!/usr/bin/python3
"""Measures the memory of a million delayed messages, and a bystander while all of them are due.

    bench/delayed.py --nodes 3

See bench/README.md. Exit code: 0 if every target was met, 1 if not, 2 if a load could not run.
"""

import argparse
import asyncio
import os
import signal
import statistics
import sys
import time
from pathlib import Path

from async_client import Client, Message
from cluster_tables import cell, print_table, print_verdicts
from cluster_targets import Verdict
from clusters import BIN, Quorate, absolute_path, key_value, running
from node_usage import proc_fields
from reconnect import SESSION_SECONDS, positive, together

# With small buffers, the warm-up fills them, and later growth is that of the messages.
OPTIONS = {"mqtt.delayed_publish": "true", "storage.write_buffer": "16MiB",
           "storage.block_cache": "8MiB"}
PUBLISHERS, WINDOW = 50, 20
STORED_A_SECOND = 12_000  # All have to be stored before they are due.
PROBE_SECONDS = 0.01


async def delay(cluster: Quorate, count: int, seconds: int) -> None:
    async def publish(number: int) -> None:
        client = Client()
        await client.connect(cluster.mqtt[number % cluster.nodes], f"timer-{number}")
        for first in range(0, count // PUBLISHERS, WINDOW):
            await together(client.publish(
                Message(f"$delayed/{seconds}/lights/{number}/{at}", bytes(64)), 1)
                for at in range(first, first + WINDOW))
        await client.disconnect()
    await together(publish(number) for number in range(PUBLISHERS))


def anonymous_bytes(cluster: Quorate) -> list[int]:
    """Of each node, once its allocator has had the time to return what is free."""
    time.sleep(12)
    return [1024 * int(proc_fields(Path(f"/proc/{pid}/status"))["RssAnon"].split()[0])
            for pid in cluster.pids()]


async def watch(cluster: Quorate, count: int, due: int) -> list[float]:
    """Seconds to the first and the last message, and the bystander's p99 in milliseconds."""
    reader, away, bystander = Client(), Client(), Client()
    await reader.connect(cluster.mqtt[-1], "reader", SESSION_SECONDS)
    await reader.subscribe("lights/#", 1)
    await away.connect(cluster.mqtt[0], "away", SESSION_SECONDS)
    await away.subscribe("other/#", 1)
    await away.disconnect()
    await bystander.connect(cluster.mqtt[0], "bystander")
    if time.time() > due:
        raise RuntimeError("the messages were due before all were stored")
    await asyncio.sleep(due - time.time())
    waits: list[float] = []

    async def probe() -> None:
        while True:
            began = time.monotonic()
            await bystander.publish(Message(f"other/{len(waits)}", b""), 1)
            waits.append(1000 * (time.monotonic() - began))
            await asyncio.sleep(PROBE_SECONDS)
    probing, first = asyncio.create_task(probe()), 0.0
    topics: set[str] = set()
    while len(topics) < count:
        message = await reader.receive()
        if message is None or message.topic in topics:
            raise RuntimeError(f"a message is missing or repeated after {len(topics)}")
        first = first or time.time()
        topics.add(message.topic)
    probing.cancel()
    return [first - due, time.time() - due, statistics.quantiles(waits, n=100)[98]]


def measure(chosen: argparse.Namespace) -> list[float]:
    count = chosen.messages // (PUBLISHERS * WINDOW) * PUBLISHERS * WINDOW
    with running(Quorate(chosen.quorate, chosen.nodes, OPTIONS | dict(chosen.set))) as cluster:
        asyncio.run(delay(cluster, count // 4, 86_400))
        before = anonymous_bytes(cluster)
        due = int(time.time()) + 15 + count // STORED_A_SECOND
        asyncio.run(delay(cluster, count, due))
        grown = max(after - first for after, first in zip(anonymous_bytes(cluster), before))
        return [grown / count, *asyncio.run(watch(cluster, count, due))]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--quorate", type=absolute_path, default=os.path.join(BIN, "quorate"), metavar="BINARY")
    add("--nodes", type=positive, default=1)
    add("--messages", type=positive, default=1_000_000)
    add("--runs", type=positive, default=3)
    add("--set", type=key_value, action="append", default=[], metavar="KEY=VALUE")
    chosen = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(2))  # so that the brokers are stopped
    try:
        columns = [list(each) for each in zip(*(measure(chosen) for _ in range(chosen.runs)))]
    except (RuntimeError, OSError) as error:
        print(f"delayed.py: {str(error) or 'timed out waiting for a broker'}", file=sys.stderr)
        return 2
    print_table(["bytes a message", "first, s", "last, s", "bystander's p99, ms"],
                [[cell(each, True) for each in columns]])
    verdicts = [Verdict("bytes a message", statistics.median(columns[0]), "<=", 100),
                Verdict("bystander's p99, ms", statistics.median(columns[3]), "<=", 100)]
    print_verdicts(verdicts)
    return 0 if all(verdict.met for verdict in verdicts) else 1


if __name__ == "__main__":
    sys.exit(main())
