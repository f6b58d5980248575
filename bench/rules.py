#!/usr/bin/python3
"""Measures rules against their cost targets, with messages of 200 bytes on 10,000 topics.

unused:  CPU time for topics that match no rule and no history, beside that of --baseline.
rate:    inputs a second through one partition, and their CPU time beside a durable delivery.
latency: from a publish to its output, on three nodes at 500 a second.
limit:   a rule whose every message reaches the limit of steps.

See bench/README.md. Exit code: 0 if every target was met, 1 if not, 2 if a part could not run.
"""

import argparse
import contextlib
import json
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
import lib.mqtt_wire as wire
from statistics import median
from typing import Any

from cluster_tables import cell
from cluster_targets import REGRESSION_RATIO_MAX, Verdict
from clusters import absolute_path, running
from connector_nodes import (STEP_SECONDS, TOPICS, Nodes, Part, Publisher, bystander, note,
                             parser_of, run_parts)
from flow_clients import PAYLOAD_BYTES, Connection
from process_counters import Sample
from reconnect import positive

HOT: dict[str, Any] = {
    "from": ["plant/+/state"], "queue": {"bytes": "8GiB", "messages": 12_000_000},
    "sql": "SELECT level(2) AS device, round((data->>'f' - 32) / 1.8, 1) AS celsius "
           "FROM message WHERE number(data->>'f') > 176",
    "republish": {"topic": "alarms/${topic[2]}"}}
GREEDY = {**HOT, "sql": "SELECT sum(a.value + b.value + c.value) AS total FROM message, "
                        "json_each(data) AS a, json_each(data) AS b, json_each(data) AS c"}
READING = b'{"f":212,"note":"'.ljust(PAYLOAD_BYTES - 2, b"x") + b'"}'
PACED_PER_SECOND = 500
DURABLE = ("--qos", "1", "--persistent", "--clean-publishers")
UNUSED_LOADS = {"QoS 0": ("--qos", "0", "--window", "100"),
                "durable QoS 1": (*DURABLE, "--window", "20", "--e2e", "80")}


def delivery_us(options: argparse.Namespace, node: Nodes, *load: str) -> float:
    """CPU time of a message between pairs of quorate-bench. A run that was too short to count a
    delivery or a tick of CPU time is repeated for longer."""
    for factor in (1, 4, 16, 64):
        done = subprocess.run(
            [str(Path(options.quorate).with_name("quorate-bench")), "pairs", "--host", node.hosts(),
             "--pid", str(node.pids()[0]), "--payload", str(PAYLOAD_BYTES), "--json", "--verify",
             "--allow-loss", "--seconds", str(factor * max(2 * options.scale, 0.1)),
             "--warmup", str(options.scale / 2), *load],
            capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise RuntimeError(f"quorate-bench: {done.stderr.strip()}")
        if cost := float(json.loads(done.stdout)["broker"]["cpu_us_per_delivered"]):
            return cost
    raise RuntimeError("quorate-bench counted no delivery")


def unused(options: argparse.Namespace) -> Iterator[Verdict]:
    builds = {"baseline": options.baseline, "none defined": options.quorate,
              "none matching": options.quorate}
    with contextlib.ExitStack() as stack:
        nodes = {name: stack.enter_context(running(Nodes(binary, 1)))
                 for name, binary in builds.items() if binary}
        nodes["none matching"].put("hot", HOT)
        nodes["none matching"].put_history(1 << 30)
        for load, words in UNUSED_LOADS.items():
            costs: dict[str, list[float]] = {name: [] for name in nodes}
            for name in list(nodes) * options.runs:
                costs[name].append(delivery_us(options, nodes[name], *words))
            note(f"{load}, us: " + "; ".join(f"{name} {cell(values, True)}"
                                             for name, values in costs.items()))
            reference, *others = costs
            for name in others:
                yield Verdict(f"{load}: CPU time with {name} over {reference}",
                              median(costs[name]) / median(costs[reference]), "<=",
                              REGRESSION_RATIO_MAX)


def convert(node: Nodes, count: int) -> tuple[float, float]:
    """Inputs a second and microseconds for each, until the last output has left the outbox."""
    node.put("hot", HOT)
    writer = Publisher(node.mqtt[0], "writer", TOPICS, lambda _: READING)
    with contextlib.closing(writer), Connection(node.mqtt[0], "reader", durable=False) as reader:
        reader.subscribe("alarms/last")
        reader.socket.settimeout(STEP_SECONDS)
        began, cpu = time.monotonic(), node.cpu_seconds()
        writer.publish(count - 1)
        writer.connection.socket.sendall(
            wire.publish("plant/last/state", READING, qos=1, packet_id=1))
        reader.expect(wire.PUBLISH)
        figures = count / (time.monotonic() - began), (node.cpu_seconds() - cpu) * 1e6 / count
    node.until(lambda: node.total("quorate_connector_outputs_total") == count, "all outputs", 10)
    return figures


def rate(options: argparse.Namespace) -> Iterator[Verdict]:
    count = int(options.messages * options.scale)
    rates, costs, plain = [], [], []
    for _ in range(options.runs):
        with running(Nodes(options.quorate, 1)) as node:
            plain.append(delivery_us(options, node, *UNUSED_LOADS["durable QoS 1"]))
            figures = convert(node, count)
        rates.append(figures[0])
        costs.append(figures[1])
    note(f"{count:,} inputs: {cell(rates, True)} a second, {cell(costs, True)} us each; a durable "
         f"delivery takes {cell(plain, True)} us")
    yield Verdict("Rule: inputs/s", median(rates), ">=", 20_000)
    yield Verdict("Rule: CPU time over that of a durable delivery", median(costs) / median(plain),
                  "<=", 3)


def arrivals(reader: Connection, count: int) -> dict[int, float]:
    """By the number of the device."""
    found: dict[int, float] = {}
    while len(found) < count:
        for _, body in reader.read():
            end = 2 + (body[0] << 8 | body[1])
            found[int(body[2:end].rpartition(b"/")[2])] = time.monotonic()
            reader.socket.sendall(wire.frame(wire.PUBACK, body[end:end + 2]))
    return found


def paced_ms(nodes: Nodes, count: int) -> list[float]:
    """Sorted. Each message has a topic of its own."""
    with Connection(nodes.mqtt[0], "writer", durable=False) as writer, \
            Connection(nodes.mqtt[1], "reader", durable=False) as reader, \
            ThreadPoolExecutor(1) as pool:
        reader.subscribe("alarms/+")
        arrived = pool.submit(arrivals, reader, count)
        began, sent = time.monotonic(), []
        for number in range(count):
            time.sleep(max(0.0, began + number / PACED_PER_SECOND - time.monotonic()))
            sent.append(time.monotonic())
            writer.socket.sendall(
                wire.publish(TOPICS[number], READING, qos=1, packet_id=number + 1))
        return sorted(1000 * (at - sent[number]) for number, at in arrived.result().items())


def latency(options: argparse.Namespace) -> Iterator[Verdict]:
    count = min(max(int(2500 * options.scale), 10), len(TOPICS))
    with running(Nodes(options.quorate, 3)) as nodes:
        nodes.put("hot", HOT)
        runs = [paced_ms(nodes, count) for _ in range(options.runs)]
    tails = [run[count * 99 // 100] for run in runs]
    note(f"From publish to output: p50 {cell([run[count // 2] for run in runs], True)} ms, "
         f"p99 {cell(tails, True)} ms")
    yield Verdict("From publish to output: p99, ms", median(tails), "<", 50)


def limit(options: argparse.Namespace) -> Iterator[Verdict]:
    seconds = max(5 * options.scale, 0.3)
    numbers = json.dumps([1] * 99, separators=(",", ":")).encode()
    with running(Nodes(options.quorate, 1)) as node:
        node.put("greedy", GREEDY)
        with bystander(node) as quiet:
            time.sleep(seconds)
        with contextlib.closing(Publisher(node.mqtt[0], "writer", TOPICS,
                                          lambda _: numbers)) as writer:
            writer.publish(2000)
        before = Sample(node.pids())
        with bystander(node) as during:
            time.sleep(seconds)
        after = Sample(node.pids())
        if node.total("quorate_connector_outputs_total"):
            raise RuntimeError("a message stayed within the limit")
    note(f"Beside a rule at its limit: PUBACK p99 {during.quantile_ms(0.99):.1f} ms, and "
         f"{quiet.quantile_ms(0.99):.1f} ms without it")
    cores = after.since(before)["connector"].cpu_us / 1e6 / (after.at - before.at)
    yield Verdict("A rule at its limit: cores", cores, "<=", 1.01)
    # A thread that waited for one statement would add more.
    yield Verdict("A rule at its limit: more ms of other PUBACKs at p99",
                  during.quantile_ms(0.99) - quiet.quantile_ms(0.99), "<=", 5)


PARTS: dict[str, Part] = {"unused": unused, "rate": rate, "latency": latency, "limit": limit}


def main() -> int:
    parser = parser_of(__doc__, list(PARTS))
    parser.add_argument("--baseline", type=absolute_path, help="a build to compare with")
    parser.add_argument("--messages", type=positive, default=1_000_000, help="of the part rate")
    return run_parts(PARTS, parser.parse_args())


if __name__ == "__main__":
    sys.exit(main())
