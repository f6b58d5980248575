"""Nodes, publishers and the command line that rules.py and history.py share.

Errors are RuntimeError and OSError.
"""

import argparse
import json
import os
import signal
import struct
import sys
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import lib.mqtt_wire as wire
from cluster_tables import print_verdicts
from cluster_targets import Verdict
from clusters import BIN, Quorate, absolute_path, total
from flow_clients import WINDOW, Connection
from node_usage import cpu_seconds
from reconnect import positive

STEP_SECONDS = 3600
TOPICS = [f"plant/{number}/state" for number in range(10_000)]
Payloads = Callable[[int], bytes]
Part = Callable[[argparse.Namespace], Iterator[Verdict]]


class Nodes(Quorate):
    def ask(self, *words: str) -> Any:
        return json.loads(self.ctl("-o", "json", *words))

    def put(self, name: str, definition: dict[str, Any]) -> None:
        self.ctl("connector", "put", given=json.dumps({"connectors": {name: definition}}))

    def put_history(self, size: int) -> None:
        self.put("plant", {"from": ["plant/#"],
                           "history": {"age": "1d", "bytes": size, "readers": "anyone"}})

    def history(self) -> Any:
        return self.ask("history", "list")["histories"][0]

    def recorded(self) -> int:
        return int(self.history()["messages"])

    def total(self, name: str) -> float:
        return total(self.scrape_all(), name)

    def cpu_seconds(self) -> float:
        return sum(map(cpu_seconds, self.pids()))


def random_payloads(size: int) -> Payloads:
    """Incompressible: no bytes repeat within 8 MiB."""
    pool = os.urandom((8 << 20) + size)

    def payload(number: int) -> bytes:
        at = number * size % (8 << 20)
        return pool[at:at + size]
    return payload


class Publisher:
    """Sends messages of one size at QoS 1, to the topics in turn."""

    def __init__(self, port: int, client_id: str, topics: Sequence[str],
                 payloads: Payloads) -> None:
        self.connection = Connection(port, client_id, durable=False)
        self.payloads, self.sent = payloads, 0
        rest = 3 + len(payloads(0))  # packet ID, no properties, payload
        self.heads = [wire.publish(topic, bytes(rest - 3), qos=1, packet_id=1)[:-rest]
                      for topic in topics]
        # PUBACKs of different topics may overtake each other.
        self.free_ids = [struct.pack(">H", number + 1) for number in range(WINDOW)]

    def close(self) -> None:
        self.connection.close()

    def publish(self, count: int) -> None:
        """Returns when all are acknowledged."""
        end, heads, free = self.sent + count, self.heads, self.free_ids
        while self.sent < end or len(free) < WINDOW:
            numbers = range(self.sent, min(end, self.sent + len(free)))
            self.connection.socket.sendall(b"".join(
                [heads[n % len(heads)] + free.pop() + b"\0" + self.payloads(n) for n in numbers]))
            self.sent = numbers.stop
            for kind, body in self.connection.read():
                if kind != wire.PUBACK or (len(body) > 2 and body[2] >= 0x80):
                    raise RuntimeError(f"a publish got a packet of type {kind}: {body.hex()}")
                free.append(body[:2])


class Probe:
    """While it is entered, publishes `burst` messages every `period` seconds and times them."""

    def __init__(self, publisher: Publisher, burst: int = 1, period: float = 0.01) -> None:
        self.publisher, self.burst, self.period = publisher, burst, period
        self.seconds: list[float] = []
        self.failure: Exception | None = None
        self.ending = threading.Event()
        self.thread = threading.Thread(target=self.run)

    def __enter__(self) -> "Probe":
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.ending.set()
        self.thread.join()
        self.publisher.close()
        if self.failure:
            raise RuntimeError(f"a steady publisher failed: {self.failure}")

    def run(self) -> None:
        try:
            while not self.seconds or not self.ending.wait(self.period - self.seconds[-1]):
                began = time.monotonic()
                self.publisher.publish(self.burst)
                self.seconds.append(time.monotonic() - began)
        except (RuntimeError, OSError) as error:
            self.failure = error

    def quantile_ms(self, part: float) -> float:
        return 1000 * sorted(self.seconds)[min(int(part * len(self.seconds)),
                                               len(self.seconds) - 1)]


def bystander(nodes: Nodes) -> Probe:
    """Sends 100 messages a second to offline sessions of its own, in 16 shards at most."""
    topics = [f"other/{number}" for number in range(16)]
    for topic in topics:
        park_session(nodes.mqtt[0], topic, topic)
    return Probe(Publisher(nodes.mqtt[0], "bystander", topics, random_payloads(200)))


def park_session(port: int, client_id: str, topic_filter: str) -> None:
    """Leaves a new offline durable session, which queues what matches."""
    with Connection(port, client_id, durable=False) as client:
        client.disconnect()
    with Connection(port, client_id, durable=True) as client:
        client.subscribe(topic_filter)
        client.disconnect()


def note(figure: str) -> None:
    """A figure without a target, printed at once."""
    print(figure, flush=True)


def parser_of(description: str | None, parts: Sequence[str]) -> argparse.ArgumentParser:
    def chosen(given: str) -> list[str]:
        if not set(given.split(",")) <= set(parts):
            raise argparse.ArgumentTypeError(f"the parts are {', '.join(parts)}")
        return given.split(",")

    parser = argparse.ArgumentParser(description=description,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", type=chosen, default=list(parts), help=",".join(parts))
    parser.add_argument("--runs", type=positive, default=3)
    parser.add_argument("--scale", type=float, default=1.0,
                        help="multiplies all numbers of messages, sizes and durations")
    parser.add_argument("--quorate", default=os.path.join(BIN, "quorate"), type=absolute_path,
                        help="quoratectl and quorate-bench must be beside it")
    return parser


def run_parts(parts: Mapping[str, Part], options: argparse.Namespace) -> int:
    """Prints the verdicts, also those before a failure, and returns the exit code."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the nodes are stopped
    verdicts: list[Verdict] = []
    failed = False
    for name in options.only:
        try:
            for verdict in parts[name](options):
                verdicts.append(verdict)
        except (RuntimeError, OSError) as error:
            print(f"{name}: {error}", file=sys.stderr)
            failed = True
    print()
    print_verdicts(verdicts)
    return 2 if failed else int(not all(verdict.met for verdict in verdicts))
