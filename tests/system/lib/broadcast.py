"""A broadcast to slow readers, on nodes with the memory and options of the chart's default pod."""

import collections
import contextlib
import multiprocessing
import os
import random
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from multiprocessing.connection import Connection
from typing import Any

from lib import mqtt_wire as wire
from lib.broker import Broker
from lib.cgroup import MemoryCgroup
from lib.client import Closed
from lib.nodes import Nodes
from lib.slow_readers import TOPIC, SlowReaders, Subscription
from lib.transport import Timeout
from lib.wait import wait_until

MIB = 1 << 20
POD_BYTES = 1024 * MIB
# The broker derives limits.memory_high_water from its cgroup.
POD_OPTIONS = {"node.loops": 2, "node.workers": 1, "auth.password_workers": 2, "cluster.shards": 64,
               "storage.write_buffer": "25MiB", "storage.block_cache": "32MiB"}
BYSTANDERS = 6
BYSTANDER_PERIOD = 0.05
SILENCE_SECONDS = 45.0


@dataclass(frozen=True)
class Load:
    """`story`: "live"; "offline", the sessions return after the publish; "retained", they subscribe
    after it; "failover", a node without readers is killed when they begin to receive."""
    nodes: int
    durable: bool
    size: int = 3_000_000
    parts: int = 1
    qos: int = 1
    transport: str = "tcp"
    story: str = "live"
    readers: int = 5_000
    rate: int = 400_000  # bytes a second of each reader

    def __str__(self) -> str:
        return (f"{self.nodes} node{'s' * (self.nodes > 1)}, "
                f"{'durable' if self.durable else 'clean'}, "
                f"{self.parts} x {self.size // self.parts // 1000} kB, QoS {self.qos}, "
                f"{self.transport}, {self.story}")


@dataclass
class Outcome:
    served: int = 0
    findings: list[str] = field(default_factory=list)  # empty when all went well
    seconds: float = 0.0
    publish_seconds: float = 0.0
    bystander_p99_seconds: float = 0.0
    resident_bytes: int = 0  # peaks, of the node with the highest
    socket_bytes: int = 0
    unreclaimable_bytes: int = 0


def stand_by(broker: Broker, number: int, stop: Any) -> list[float]:
    """Publishes to itself on a schedule, whatever is unanswered. Returns how long each delivery and
    each PUBACK took."""
    topic = f"bystander/{number}"
    with broker.client(5, "tcp") as client:
        client.connect(f"bystander-{number}", props={"session_expiry": 600 * (number % 2)})
        client.subscribe(topic, qos=1)
        # It comes when the retained replays of all earlier subscriptions, the readers', are done.
        client.send(wire.publish(topic, b"ready"))
        client.read_packet(SILENCE_SECONDS)
        stop.started.release()
        due, sent, delays = time.monotonic(), {}, list[float]()
        while not stop.event.is_set() or len(delays) < 2 * len(sent):
            if not stop.event.is_set() and time.monotonic() >= due:
                packet_id = len(sent) + 1
                sent[packet_id], due = due, due + BYSTANDER_PERIOD
                client.send(wire.publish(topic, b"%d" % packet_id, qos=1, packet_id=packet_id))
            if time.monotonic() > due + SILENCE_SECONDS:
                raise Timeout
            with contextlib.suppress(Timeout):
                packet = client.read_packet(max(0.002, due - time.monotonic()))
                if packet.kind == wire.PUBLISH:
                    client.acknowledge(packet)
                    delays.append(time.monotonic() - sent[int(packet.payload)])
                elif packet.kind == wire.PUBACK and packet.code == 0:
                    delays.append(time.monotonic() - sent[packet.packet_id])
                else:
                    raise AssertionError(f"got {packet}")
        return delays


class Bystanders:
    """In a process of their own, so that the readers' work does not count as their latency."""

    def __init__(self, brokers: Sequence[Broker]) -> None:
        forking = multiprocessing.get_context("fork")
        self.event, self.started = forking.Event(), forking.Semaphore(0)
        self.results, theirs = forking.Pipe(duplex=False)
        self.process = forking.Process(target=self.run, args=(brokers, theirs), daemon=True)
        self.process.start()
        for _ in range(BYSTANDERS):
            if not self.started.acquire(timeout=SILENCE_SECONDS):
                self.close()
                raise AssertionError("the bystanders could not connect")

    def run(self, brokers: Sequence[Broker], results: Connection) -> None:
        try:
            with ThreadPoolExecutor(BYSTANDERS) as pool:
                each = pool.map(lambda n: stand_by(brokers[n // 2 % len(brokers)], n, self),
                                range(BYSTANDERS))
                results.send(sorted(delay for delays in each for delay in delays))
        except (AssertionError, Closed, OSError, Timeout) as error:
            results.send(f"a bystander failed: {error!r}")

    def finish(self, outcome: Outcome) -> None:
        self.event.set()
        delays = self.results.recv() if self.results.poll(2 * SILENCE_SECONDS) else "no bystander"
        if isinstance(delays, str):
            outcome.findings.append(delays)
        else:
            outcome.bystander_p99_seconds = delays[len(delays) * 99 // 100]

    def close(self) -> None:
        self.process.kill()
        self.process.join()


def publish(broker: Broker, load: Load, parts: Sequence[bytes], outcome: Outcome) -> None:
    """All parts at once, and then their acknowledgements."""
    began = time.monotonic()
    try:
        with broker.client(5, "tcp") as client:
            client.deadline = SILENCE_SECONDS
            client.connect("publisher", keep_alive=0)
            for number, part in enumerate(parts, 1):
                client.send(wire.publish(TOPIC, part, qos=load.qos, retain=load.story == "retained",
                                         packet_id=number if load.qos else None))
            for number in range(1, len(parts) + 1 if load.qos else 0):
                answer = client.expect_for(wire.PUBACK if load.qos == 1 else wire.PUBREC, number)
                if answer.code >= 0x80:
                    raise AssertionError(f"refused with {answer.code:#x}")
            for number in range(1, len(parts) + 1 if load.qos == 2 else 0):
                client.release(number)
            client.ping()
            client.disconnect()
    except (AssertionError, Closed, OSError, Timeout) as error:
        outcome.findings.append(f"the publisher failed: {error!r}")
    outcome.publish_seconds = time.monotonic() - began


@contextlib.contextmanager
def pods(load: Load) -> Iterator[list[tuple[Broker, MemoryCgroup]]]:
    transports = tuple({"tcp": 0, load.transport: 0})
    with contextlib.ExitStack() as stack:
        groups = [stack.enter_context(MemoryCgroup(POD_BYTES)) for _ in range(load.nodes)]
        cluster = Nodes(load.nodes, POD_OPTIONS, transports) if load.nodes > 1 else None
        brokers: list[Broker] = list(cluster) if cluster else [Broker(POD_OPTIONS, transports)]
        for broker, group in zip(brokers, groups):
            stack.callback(broker.stop)
            group.confine(broker)
        if cluster:
            cluster.start()
        else:
            brokers[0].start()
        yield list(zip(brokers, groups))


class Run:
    def __init__(self, load: Load, nodes: list[tuple[Broker, MemoryCgroup]]) -> None:
        self.load, self.nodes, self.outcome = load, nodes, Outcome()
        self.brokers = [broker for broker, _ in nodes]
        self.victim = self.brokers.pop() if load.story == "failover" else None
        blob, size = random.Random(1).randbytes(load.size), load.size // load.parts
        self.parts = [blob[at * size:(at + 1) * size] for at in range(load.parts)]
        wanted = Subscription(self.parts, load.durable, load.qos, load.transport)
        self.readers = SlowReaders(self.brokers, wanted, load.rate)
        self.readers.each_round = self.look
        self.publisher = threading.Thread(
            target=publish, args=(self.brokers[0], load, self.parts, self.outcome))

    def look(self) -> None:
        outcome = self.outcome
        for _, group in self.nodes:
            outcome.socket_bytes = max(outcome.socket_bytes, group.socket_bytes())
            outcome.unreclaimable_bytes = max(outcome.unreclaimable_bytes,
                                              group.unreclaimable_bytes())
        if self.victim and outcome.publish_seconds and self.victim.is_running():
            self.victim.kill()

    def prepare(self) -> None:
        if self.load.story != "retained":
            self.readers.connect(self.load.readers)
        if self.load.story == "offline":
            self.readers.leave()
            wait_until(lambda: not any(each.metric("quorate_connections") for each in self.brokers),
                       "the readers have left", SILENCE_SECONDS)

    def broadcast(self) -> None:
        began = time.monotonic()
        self.publisher.start()
        if self.load.story in ("offline", "retained"):
            self.publisher.join()
            self.readers.connect(self.load.readers, subscribe=self.load.story == "retained")
        self.readers.read_all(SILENCE_SECONDS)
        self.publisher.join()
        self.outcome.seconds = time.monotonic() - began

    def judge(self) -> None:
        outcome = self.outcome
        outcome.served = self.readers.served()
        if outcome.served < self.load.readers:
            outcome.findings.append(f"{outcome.served} of {self.load.readers} readers were served")
        for failure, count in collections.Counter(self.readers.failures()).items():
            outcome.findings.append(f"{count} {failure}")
        if any(group.oom_kills() for _, group in self.nodes):
            outcome.findings.append("a node was killed for its memory")
        if outcome.unreclaimable_bytes > POD_BYTES:
            outcome.findings.append("memory and socket buffers exceeded the limit")
        outcome.resident_bytes = max(
            (broker.peak_bytes() for broker in self.brokers if broker.is_running()), default=0)
        if os.environ.get("QUORATE_BROADCAST_LOG"):
            for broker in self.brokers:
                print("\n".join(line for line in broker.lines if " info " not in line[:60]))


def run(load: Load) -> Outcome:
    """Raises CgroupUnavailable without root."""
    with pods(load) as nodes, contextlib.ExitStack() as stack:
        one = Run(load, nodes)
        stack.callback(one.readers.close)
        one.prepare()
        bystanders = Bystanders(one.brokers)
        stack.callback(bystanders.close)
        one.broadcast()
        bystanders.finish(one.outcome)
        one.judge()
        return one.outcome
