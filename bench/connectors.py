#!/usr/bin/python3
"""Measures the connectors on one node, with messages of 200 bytes at QoS 1.

rates: one publisher sends as fast as it can, and the time ends when the far side has the last
message. The sinks are compared with a durable MQTT subscriber, and the bridge with mosquitto's.
backlog: a paused connector collects the messages and is then resumed.

Exit code: 1 if a message is missing or a target is missed.
"""

import argparse
import contextlib
import json
import os
import signal
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor
from typing import Any

from clusters import BIN, Mosquitto, Quorate, running, total
from flow_clients import Connection, download, upload
from lib.kafka import MockKafka
from lib.postgres import Postgres
from node_usage import MIB, resident_bytes

TOPIC = "load/one"
STEP_SECONDS = 600
SILENCE_SECONDS = 10.0
QUEUE = {"bytes": "1GiB", "messages": 4_000_000}
# The judged figure, its reference, and the lowest ratio.
TARGETS = (("postgres", "subscriber", 0.5), ("kafka", "subscriber", 0.5),
           ("bridge", "mosquitto bridge", 1.0))
DRAIN_GROWTH_MAX_MIB = 128
Definition = dict[str, Any]


class Node(Quorate):
    def __init__(self, binary: str) -> None:
        super().__init__(binary, 1)

    def put(self, definition: Definition) -> None:
        self.ctl("connector", "put", given=json.dumps({"connectors": {"out": definition}}))

    def wait_sent(self, count: int) -> None:
        self.until(lambda: total(self.scrape(0), "quorate_connector_sent_total") >= count,
                   f"{count} messages to be confirmed", STEP_SECONDS)


def publish(port: int, count: int) -> None:
    with Connection(port, "writer", durable=False) as writer:
        if upload(writer, TOPIC, count).refused:
            raise RuntimeError("a message was refused")


def rate_to_subscriber(source: int, target: int, count: int) -> float:
    with Connection(target, "reader", durable=True) as reader, ProcessPoolExecutor(1) as pool:
        reader.subscribe(TOPIC)
        published = pool.submit(publish, source, count)
        got = download(reader, count, SILENCE_SECONDS)
        published.result()
    if len(got.received) != count or got.reordered:
        raise RuntimeError(f"{len(got.received)} of {count} arrived, {got.reordered} out of order")
    return count / got.seconds


@contextlib.contextmanager
def postgres_sink(count: int) -> Iterator[Definition]:
    with contextlib.closing(Postgres({"fsync": "on"})) as server:
        server.sql("CREATE TABLE readings (time timestamptz, topic text, payload bytea);"
                   "GRANT INSERT ON readings TO quorate")
        columns = {"time": "${received_at}", "topic": "${topic}", "payload": "${payload}"}
        yield {"from": [TOPIC], "queue": QUEUE, "postgres": {
            "dsn_file": server.add_file("dsn", server.dsn()), "table": "readings",
            "columns": columns}}
        if (rows := int(server.sql("SELECT count(*) FROM readings"))) != count:
            raise RuntimeError(f"PostgreSQL has {rows} rows instead of {count}")


@contextlib.contextmanager
def kafka_sink(_count: int) -> Iterator[Definition]:
    with contextlib.closing(MockKafka()) as mock:
        mock.create_topic("load")
        yield {"from": [TOPIC], "queue": QUEUE, "kafka": {"brokers": mock.brokers, "topic": "load"}}


SINKS = {"postgres": postgres_sink, "kafka": kafka_sink}


def subscriber_rate(binary: str, count: int) -> float:
    with running(Node(binary)) as node:
        return rate_to_subscriber(node.mqtt[0], node.mqtt[0], count)


def sink_rate(kind: str, binary: str, count: int) -> float:
    with SINKS[kind](count) as definition, running(Node(binary)) as node:
        node.put(definition)
        began = time.monotonic()
        publish(node.mqtt[0], count)
        node.wait_sent(count)
        return count / (time.monotonic() - began)


def bridge_rate(binary: str, count: int, version: str) -> float:
    with running(Mosquitto(Mosquitto.FAST)) as far, running(Node(binary)) as node:
        node.put({"mqtt": {"url": f"tcp://{far.hosts()}", "version": version},
                  "out": [{"topic": TOPIC, "qos": 1}], "queue": QUEUE})
        return rate_to_subscriber(node.mqtt[0], far.mqtt[0], count)


def mosquitto_rate(count: int) -> float:
    with running(Mosquitto(Mosquitto.FAST)) as far, running(Mosquitto(
            Mosquitto.FAST +
            f"connection out\naddress {far.hosts()}\ntopic {TOPIC} out 1\n")) as near:
        return rate_to_subscriber(near.mqtt[0], far.mqtt[0], count)


def compare_rates(binary: str, count: int, runs: int) -> bool:
    loads: dict[str, Callable[[], float]] = {
        "subscriber": lambda: subscriber_rate(binary, count),
        "postgres": lambda: sink_rate("postgres", binary, count),
        "kafka": lambda: sink_rate("kafka", binary, count),
        "mosquitto bridge": lambda: mosquitto_rate(count),
        "bridge": lambda: bridge_rate(binary, count, "5"),
        # The version that mosquitto's bridge speaks by default.
        "bridge, MQTT 3.1.1": lambda: bridge_rate(binary, count, "3.1.1")}
    rates: dict[str, list[float]] = {name: [] for name in loads}
    for run in range(runs):
        for name, load in loads.items():
            rates[name].append(load())
            print(f"run {run + 1}: {name}: {rates[name][-1]:,.0f}", file=sys.stderr, flush=True)
    medians = {name: statistics.median(values) for name, values in rates.items()}
    print("| Receiver | Messages/s |\n|---|---|")
    for name, values in rates.items():
        print(f"| {name} | {medians[name]:,.0f} ({min(values):,.0f}–{max(values):,.0f}) |")
    ratios = [medians[name] / medians[reference] for name, reference, _ in TARGETS]
    for (name, reference, least), ratio in zip(TARGETS, ratios):
        print(f"{name} over {reference}: {ratio:.2f}; the target is at least {least}")
    return all(ratio >= least for (_, _, least), ratio in zip(TARGETS, ratios))


def drain_backlog(kind: str, binary: str, count: int) -> bool:
    with SINKS[kind](count) as definition, running(Node(binary)) as node:
        node.put(definition)
        node.ctl("connector", "pause", "out")
        publish(node.mqtt[0], count)
        pid = node.pids()[0]
        before = resident_bytes(pid, peak=True) / MIB
        began = time.monotonic()
        node.ctl("connector", "resume", "out")
        node.wait_sent(count)
        seconds, peak = time.monotonic() - began, resident_bytes(pid, peak=True) / MIB
    print(f"{kind}: {count:,} messages drained in {seconds:.1f} s; peak memory {before:.0f} MiB "
          f"before and {peak:.0f} MiB after")
    return peak - before <= DRAIN_GROWTH_MAX_MIB


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", choices=("rates", "backlog"))
    parser.add_argument("--messages", type=int, default=300_000, help="of a run of rates")
    parser.add_argument("--backlog", type=int, default=1_000_000)
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--quorate", default=os.path.join(BIN, "quorate"),
                        type=lambda path: os.path.abspath(str(path)))
    options = parser.parse_args()
    if min(options.messages, options.backlog, options.runs) < 1:
        parser.error("--messages, --backlog and --runs are at least 1")
    results = []
    try:
        if options.only != "backlog":
            results.append(compare_rates(options.quorate, options.messages, options.runs))
        if options.only != "rates":
            results += [drain_backlog(kind, options.quorate, options.backlog) for kind in SINKS]
    except (RuntimeError, OSError) as error:
        print(f"connectors.py: {error!r}", file=sys.stderr)
        return 1
    return 0 if all(results) else 1


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the servers are stopped
    sys.exit(main())
