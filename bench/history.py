#!/usr/bin/python3
"""Measures a history against its cost targets, with messages of 200 bytes on 10,000 topics.

record: CPU time and rate, beside those of queueing for an offline session.
size:   reads, memory and the time to start, with 1,000,000 and 10,000,000 messages.
disk:   disk space and CPU time while ten times `bytes` are written.
big:    a snapshot, a backup and a replaced node with 2 GiB, on three nodes under load.

See bench/README.md. Exit code: 0 if every target was met, 1 if not, 2 if a part could not run.
"""

import argparse
import contextlib
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
import lib.mqtt_wire as wire
from functools import partial
from pathlib import Path
from statistics import median

from big_shard import big
from cluster_tables import cell
from cluster_targets import Verdict
from clusters import running
from connector_nodes import (TOPICS, Nodes, Part, Publisher, bystander, note, park_session,
                             parser_of, random_payloads, run_parts)
from flow_clients import PAYLOAD_BYTES, Connection
from node_usage import MIB, file_bytes, proc_fields
from reconnect import positive

# At --scale 1.
RECORDED, SIZES, SUBSCRIBED, PRINTED = 300_000, (1_000_000, 10_000_000), 1_000_000, 100_000
ROOMY_QUEUES = {"mqtt.max_queued_messages": "1000000", "mqtt.max_queued_bytes": "1GiB"}
ROOMY_BYTES = 8 << 30


def writer_of(node: Nodes) -> contextlib.closing[Publisher]:
    return contextlib.closing(
        Publisher(node.mqtt[0], "writer", TOPICS, random_payloads(PAYLOAD_BYTES)))


def write(node: Nodes, writer: Publisher, count: int) -> tuple[float, float]:
    """Messages a second, and microseconds of CPU time for each."""
    began, cpu = time.monotonic(), node.cpu_seconds()
    writer.publish(count)
    used = max(node.cpu_seconds() - cpu, 0.01)  # the kernel counts in ticks
    return count / (time.monotonic() - began), used * 1e6 / count


def timed(step: Callable[[], object]) -> float:
    began = time.monotonic()
    step()
    return time.monotonic() - began


def record(options: argparse.Namespace) -> Iterator[Verdict]:
    count = int(RECORDED * options.scale)
    rates: dict[str, list[float]] = {"queue": [], "history": []}
    costs: dict[str, list[float]] = {"queue": [], "history": []}
    for kind in list(rates) * options.runs:
        with running(Nodes(options.quorate, 1, ROOMY_QUEUES)) as node, writer_of(node) as writer:
            if kind == "queue":
                park_session(node.mqtt[0], "offline", "plant/#")
            else:
                node.put_history(ROOMY_BYTES)
            rate, cost = write(node, writer, count)
            if kind == "history" and node.recorded() != count:
                raise RuntimeError(f"{node.recorded()} of {count} messages were recorded")
        rates[kind].append(rate)
        costs[kind].append(cost)
    for kind, values in rates.items():
        note(f"Into a {kind}: {cell(values, True)} a second, {cell(costs[kind], True)} us each")
    yield Verdict("Recording: messages/s", median(rates["history"]), ">=", 20_000)
    yield Verdict("Recording: CPU time over that of queueing",
                  median(costs["history"]) / median(costs["queue"]), "<=", 1.5)


def start_cost(node: Nodes, options: argparse.Namespace) -> tuple[float, float]:
    """Seconds until the history answers, and MiB of heap beside RocksDB's buffers and cache."""
    seconds = []
    for _ in range(options.runs):
        node.kill(0, signal.SIGTERM)
        seconds.append(timed(lambda: node.restart(0)) + timed(node.recorded))
    time.sleep(12 * options.scale)  # until the allocator has returned what the start freed
    heap = int(proc_fields(Path(f"/proc/{node.pids()[0]}/status"))["RssAnon"].split()[0]) * 1024
    caches = sum(value for series, value in node.scrape(0).items()
                 if series.startswith("quorate_memory_used_bytes")
                 and ("write_buffers" in series or "block_cache" in series))
    return median(seconds), (heap - caches) / MIB


def read_ms(node: Nodes, runs: int, expected: int, *selectors: str) -> float:
    """Another topic in each run. The time includes the start of quoratectl."""
    def read(topic: str) -> float:
        began = time.monotonic()
        found = node.ask("history", "read", "plant", "--topic", topic, *selectors)["messages"]
        if len(found) != expected:
            raise RuntimeError(f"{topic} has {len(found)} messages instead of {expected}")
        return time.monotonic() - began
    return 1000 * median(map(read, TOPICS[:runs]))


def print_history(node: Nodes, *selectors: str) -> None:
    done = subprocess.run(node.ctl_command("history", "read", "plant", *selectors), text=True,
                          stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"quoratectl history read: {done.stderr.strip()}")


def subscribe(node: Nodes, count: int) -> None:
    """Receives the oldest messages at QoS 0."""
    with Connection(node.mqtt[0], "reader", durable=False) as reader:
        reader.socket.sendall(wire.subscribe(1, [("$history/plant/earliest/plant/#", 0)]))
        if code := reader.expect(wire.SUBACK)[-1]:
            raise RuntimeError(f"the subscription got 0x{code:02X}")
        while count > 0:
            count -= len(reader.read())


def scan(node: Nodes, case: str, count: int, read: Callable[[], None]) -> Iterator[Verdict]:
    with bystander(node) as during:
        seconds = timed(read)
    with bystander(node) as quiet:
        time.sleep(min(seconds, 5))
    note(f"{case}: PUBACK p99 {during.quantile_ms(0.99):.1f} ms, and "
         f"{quiet.quantile_ms(0.99):.1f} ms without it")
    yield Verdict(f"{case}: messages/s", count / seconds, ">=", 50_000)
    yield Verdict(f"{case}: p99 of other PUBACKs over that without it",
                  during.quantile_ms(0.99) / quiet.quantile_ms(0.99), "<=", 2)


def size(options: argparse.Namespace) -> Iterator[Verdict]:
    with running(Nodes(options.quorate, 1)) as node:
        node.put_history(ROOMY_BYTES)
        empty_seconds, empty_mib = start_cost(node, options)
        for full in SIZES:
            each = max(1, round(full * options.scale / len(TOPICS)))
            count = each * len(TOPICS)
            if count == node.recorded():
                continue
            with writer_of(node) as writer:
                rate, cost = write(node, writer, count - node.recorded())
            note(f"Up to {count:,}: {cost:.1f} us a message; the history counts "
                 f"{int(node.history()['bytes']) / MIB:,.0f} MiB, and the state's files have "
                 f"{state_bytes(node) / MIB:,.0f} MiB")
            yield Verdict(f"{count:,}: recorded a second", rate, ">=", 20_000)
            seconds, mib = start_cost(node, options)
            yield Verdict(f"{count:,}: more seconds to start", seconds - empty_seconds, "<=", 1)
            yield Verdict(f"{count:,}: more MiB of memory", mib - empty_mib, "<", 16)
            yield Verdict(f"{count:,}: a topic's last 100, ms",
                          read_ms(node, options.runs, min(each, 100), "--last", "100"), "<=", 500)
            yield Verdict(f"{count:,}: a topic's last hour, ms",
                          read_ms(node, options.runs, each, "--since", "1h", "--limit", "0"),
                          "<=", 500)
            # The index cannot serve this filter.
            yield from scan(node, f"{count:,}: full scan", count,
                            partial(print_history, node, "--topic", "+/7/#", "--limit", "0"))
            some = min(count, int(SUBSCRIBED * options.scale))
            yield from scan(node, f"{count:,}: over MQTT", some, partial(subscribe, node, some))
        some = int(PRINTED * options.scale)
        seconds = timed(partial(print_history, node, "--limit", str(some), "-o", "json"))
        note(f"quoratectl prints {some / seconds:,.0f} messages a second as JSON")


def state_bytes(node: Nodes) -> int:
    return file_bytes(os.path.join(node.data_dir(0), "state"))


def disk(options: argparse.Namespace) -> Iterator[Verdict]:
    limit = max(int(options.disk_mib * options.scale), 1) * MIB
    with running(Nodes(options.quorate, 1)) as node, writer_of(node) as writer:
        node.put_history(limit)
        writer.publish(1000)
        count = limit * 1000 // int(node.history()["bytes"])
        costs, sizes = [], []
        for _ in range(10):
            costs.append(write(node, writer, count)[1])
            sizes.append(state_bytes(node) / limit)
        deadline = time.monotonic() + 10 * options.scale  # for a compaction that is under way
        node.until(lambda: state_bytes(node) <= 2 * limit or time.monotonic() > deadline, "space")
        note(f"After each {limit // MIB} MiB: " + ", ".join(
            f"{part:.2f} times on disk and {cost:.1f} us" for part, cost in zip(sizes, costs)))
        yield Verdict("Disk over `bytes`, after ten times", state_bytes(node) / limit, "<=", 2)
    yield Verdict("CPU time of the last four rounds over that of rounds 2 to 5",
                  sum(costs[6:]) / sum(costs[1:5]), "<=", 1.1)


PARTS: dict[str, Part] = {"record": record, "size": size, "disk": disk, "big": big}


def main() -> int:
    parser = parser_of(__doc__, list(PARTS))
    parser.add_argument("--disk-mib", type=positive, default=64, help="`bytes` in the part disk")
    parser.add_argument("--big-mib", type=positive, default=2048, help="payloads in the part big")
    return run_parts(PARTS, parser.parse_args())


if __name__ == "__main__":
    sys.exit(main())
