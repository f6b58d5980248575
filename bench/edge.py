#!/usr/bin/python3
"""Measures MQTT-SN and MQTT over QUIC on one node.

cpu: the broker's CPU time per message of 200 bytes at a paced rate, for MQTT-SN at QoS -1 and for
TCP, TLS and QUIC at QoS 0. The subscriber always uses TCP.
memory: resident memory per sleeping MQTT-SN client with a will and a subscription.
latency: the time to CONNACK and to PUBACK over TLS and QUIC on a slow, lossy link. Needs root.

Exit code: 1 if a message is missing or a target is missed.
"""

import argparse
import contextlib
import json
import math
import os
import signal
import socket
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from typing import Any

import edge_network
import lib.mqtt_wire as wire
import lib.transport as transport
from clusters import BIN, Quorate, free_ports, running, total
from edge_sensors import Sensor, dtls_context, fall_asleep, publish_without_session
from flow_clients import PAYLOAD_BYTES, Connection
from lib.certs import Certificates
from lib.client import Client, Closed
from lib.quic_python import switch_to_aioquic
from node_usage import resident_bytes
from process_counters import Sample

TOPIC, TOPIC_ID, PAYLOAD = "load/one", 1, bytes(PAYLOAD_BYTES)
SCHEMES = {"TCP": "tcp", "MQTT-SN": "mqttsn", "TLS": "tls", "QUIC": "quic", "DTLS": "mqttsns"}
# The judged protocol, its reference, and the highest ratio.
CPU_TARGETS = (("MQTT-SN", "TCP", 1.5), ("QUIC", "TLS", 2.0))
SLEEPER_KIB_MAX = 2.0
WARM_UP_SECONDS, IDLE_SECONDS, SILENCE_SECONDS = 0.5, 1.5, 5.0
PURGE_SECONDS = 10  # until the broker's allocator has given freed memory back
SENSORS_AT_ONCE, DEVICES_AT_ONCE, PUBLISHES_PER_VISIT = 100, 20, 10
INITIAL_RTT = 0.333  # as RFC 9002 says; aioquic's 0.1 would repeat a lost handshake sooner than TCP
Figures = dict[str, float]


class Node(Quorate):
    """With a listener on `host` for each of the protocols."""

    def __init__(self, binary: str, protocols: Sequence[str], host: str = "127.0.0.1") -> None:
        super().__init__(binary, 1, {"auth.allow_anonymous": "true"})
        self.host, self.ports = host, dict(zip(protocols, free_ports(len(protocols))))
        self.certificates = Certificates(os.path.join(self.home, "tls"))
        self.tls_context = self.certificates.client_context()
        cert, key = self.certificates.server
        listeners: list[dict[str, Any]] = []
        for name, port in self.ports.items():
            listeners.append({"url": f"{SCHEMES[name]}://{host}:{port}"})
            if name == "MQTT-SN":
                listeners[-1]["mqttsn"] = {"predefined": {TOPIC_ID: TOPIC},
                                           "qos_minus_one": {"user": "sensors"}}
            elif name != "TCP":
                listeners[-1]["tls"] = {"cert": cert, "key": key}
        self.settings["listeners"] = json.dumps(listeners)

    def connect(self, protocol: str, source: str = "127.0.0.1") -> Any:
        """A Client of the system tests."""
        port = self.ports[protocol]
        if protocol == "QUIC":
            from lib.quic import open_quic
            stream = open_quic(self.host, port, self.certificates.authority[0], source=source,
                               initial_rtt=INITIAL_RTT)
        elif protocol == "TLS":
            stream = transport.open_tls(self.host, port, self.tls_context)
        else:
            stream = transport.open_tcp(self.host, port)
        client = Client(stream)
        if client.connect("").code != 0:
            raise RuntimeError(f"{protocol}: refused with {client.connack}")
        return client

    def cpu_us_since(self, earlier: Sample) -> tuple[float, float]:
        """And the seconds that have passed."""
        now = Sample(self.pids())
        return sum(each.cpu_us for each in now.since(earlier).values()), now.at - earlier.at


def take_turns(runs: int, names: Sequence[str], measure: Callable[[str, int], Figures],
               columns: dict[str, str]) -> dict[str, Figures]:
    """Prints a table of medians with their ranges, and returns the medians."""
    results: dict[str, list[Figures]] = {name: [] for name in names}
    for run in range(runs):
        for name in names if run % 2 == 0 else reversed(names):
            results[name].append(measure(name, run))
            shown = {key: round(value, 2) for key, value in results[name][-1].items()}
            print(f"run {run + 1}: {name}: {shown}", file=sys.stderr, flush=True)
    print(f"| Protocol | {' | '.join(columns.values())} |\n{'|---' * (len(columns) + 1)}|")
    medians: dict[str, Figures] = {name: {} for name in names}
    for name in names:
        cells = []
        for key in columns:
            values = [each[key] for each in results[name]]
            medians[name][key] = statistics.median(values)
            digits = 0 if min(values) >= 100 else 1 if min(values) >= 10 else 2
            cells.append("{1:,.{0}f} ({2:,.{0}f}–{3:,.{0}f})".format(
                digits, medians[name][key], min(values), max(values)))
        print(f"| {name} | {' | '.join(cells)} |")
    return medians


def count_deliveries(port: int, count: int) -> int:
    received = 0
    with Connection(port, "reader", durable=False) as reader, contextlib.suppress(TimeoutError):
        reader.subscribe(TOPIC)
        reader.socket.settimeout(IDLE_SECONDS + SILENCE_SECONDS)
        while received < count:
            received += sum(kind == wire.PUBLISH for kind, _ in reader.read())
    return received


@contextlib.contextmanager
def publisher(node: Node, protocol: str) -> Iterator[Callable[[], Any]]:
    """Yields a function that sends one message."""
    if protocol == "MQTT-SN":
        with socket.socket(type=socket.SOCK_DGRAM) as sock:
            sock.connect((node.host, node.ports[protocol]))
            datagram = publish_without_session(TOPIC_ID, PAYLOAD)
            yield lambda: sock.send(datagram)
    else:
        with node.connect(protocol) as client:
            packet = wire.publish(TOPIC, PAYLOAD)
            yield lambda: client.send(packet)


def send_paced(senders: Sequence[Callable[[], Any]], count: int, rate: int) -> float:
    """Returns the share of the messages that were sent after the next one was due."""
    began, late = time.monotonic(), 0
    for number in range(count):
        ahead = began + number / rate - time.monotonic()
        late += ahead < -1 / rate
        time.sleep(max(0.0, ahead))
        senders[number % len(senders)]()
    return late / count


def measure_cpu(options: argparse.Namespace, protocol: str) -> Figures:
    warm_up, count = (math.ceil(options.rate * each) for each in (WARM_UP_SECONDS, options.seconds))
    with contextlib.ExitStack() as stack:
        pool = stack.enter_context(ProcessPoolExecutor(1))
        node = stack.enter_context(running(Node(options.quorate, sorted({"TCP", protocol}))))
        delivered = pool.submit(count_deliveries, node.ports["TCP"], warm_up + count)
        node.until(lambda: total(node.scrape(0), "quorate_subscriptions") > 0, "the subscriber")
        senders = [stack.enter_context(publisher(node, protocol))
                   for _ in range(options.publishers)]
        send_paced(senders, warm_up, options.rate)
        time.sleep(0.2)  # for the last acknowledgements, which are not idle time
        before = Sample(node.pids())
        time.sleep(IDLE_SECONDS)
        idle_us, idle_seconds = node.cpu_us_since(before)
        before = Sample(node.pids())
        late = send_paced(senders, count, options.rate)
        if (received := delivered.result()) != warm_up + count:
            raise RuntimeError(f"{protocol}: {received} of {warm_up + count} messages arrived")
        used_us, seconds = node.cpu_us_since(before)
    return {"net": (used_us - idle_us * seconds / idle_seconds) / count, "gross": used_us / count,
            "rate": count / seconds, "late": 100 * late}


def compare_cpu(options: argparse.Namespace) -> bool:
    medians = take_turns(options.runs, ("TCP", "MQTT-SN", "TLS", "QUIC"),
                         lambda name, _: measure_cpu(options, name),
                         {"net": "CPU µs per message, less idle", "gross": "With idle",
                          "rate": "Delivered/s", "late": "Sent late, %"})
    met = True
    for name, reference, most in CPU_TARGETS:
        ratio = medians[name]["net"] / medians[reference]["net"]
        print(f"{name} over {reference}: {ratio:.2f}; the target is at most {most}")
        met &= ratio <= most
    if min(each["rate"] for each in medians.values()) < 0.95 * options.rate:
        print("a publisher did not keep the pace, so the figures do not compare; lower --rate")
        return False
    return met


def measure_sleepers(options: argparse.Namespace, protocol: str) -> Figures:
    count = options.dtls_sleepers if protocol == "DTLS" else options.sleepers
    node = Node(options.quorate, ("TCP", protocol))
    node.settings["storage.write_buffer"] = "4MiB"
    dtls = dtls_context(node.certificates.authority[0]) if protocol == "DTLS" else None

    def add(numbers: range) -> int:
        """Returns the resident memory afterwards."""
        for at in range(0, len(numbers), SENSORS_AT_ONCE):
            sensors = [Sensor(number, node.ports[protocol], dtls)
                       for number in numbers[at:at + SENSORS_AT_ONCE]]
            fall_asleep(sensors)
            for sensor in sensors:
                sensor.close()
        if not dtls:  # beside DTLS sessions the difference is small
            time.sleep(PURGE_SECONDS)
        return resident_bytes(node.pids()[0])

    with running(node), contextlib.closing(Sensor(0, node.ports[protocol], dtls)) as first:
        fall_asleep([first])
        # The first fifth also fills the bounded caches, such as that of the Raft log.
        before = add(range(1, count // 5))
        grown = add(range(count // 5, count)) - before
        node.until(lambda: total(node.scrape(0), "quorate_subscriptions") == count,
                   f"{count} subscriptions", SILENCE_SECONDS)
        with node.connect("TCP") as writer:
            writer.publish(f"sensors/{first.name.decode()}/set", b"wanted", qos=1)
        if first.wake() != b"wanted":
            raise RuntimeError("a sleeper did not get its message")
    return {"kib": grown / (count - count // 5) / 1024, "count": count}


def compare_memory(options: argparse.Namespace) -> bool:
    medians = take_turns(options.runs, ("MQTT-SN", "DTLS"),
                         lambda name, _: measure_sleepers(options, name),
                         {"kib": "KiB per sleeping client", "count": "Clients"})
    print(f"without DTLS the target is at most {SLEEPER_KIB_MAX} KiB")
    return medians["MQTT-SN"]["kib"] <= SLEEPER_KIB_MAX


def percentile(values: list[float], share: float) -> float:
    return sorted(values)[math.ceil(share * len(values)) - 1]


def measure_latency(options: argparse.Namespace, protocol: str, run: int) -> Figures:
    connects: list[float] = []
    publishes: list[float] = []

    def visit(number: int) -> None:
        if number < DEVICES_AT_ONCE:
            time.sleep(number / DEVICES_AT_ONCE)  # so that no handshake waits for the interpreter
        began = time.monotonic()
        with node.connect(protocol, edge_network.CLIENT) as client:
            connects.append(1000 * (time.monotonic() - began))
            for _ in range(PUBLISHES_PER_VISIT):
                began = time.monotonic()
                if client.publish(TOPIC, PAYLOAD, qos=1).code >= 0x80:
                    raise RuntimeError("a message was refused")
                publishes.append(1000 * (time.monotonic() - began))

    with (edge_network.new_namespace(edge_network.SERVER, edge_network.CLIENT) as far,
          running(Node(options.quorate, (protocol,), edge_network.SERVER)) as node,
          edge_network.new_namespace(edge_network.CLIENT, edge_network.SERVER) as near,
          edge_network.link(near, far, options.delay / 2000, options.loss / 100, run),
          ThreadPoolExecutor(DEVICES_AT_ONCE) as pool):
        list(pool.map(visit, range(options.visits)))
    return {f"{name}{percent}": percentile(values, percent / 100) for percent in (50, 99)
            for name, values in (("connack", connects), ("puback", publishes))}


def compare_latency(options: argparse.Namespace) -> bool:
    take_turns(options.runs, ("TLS", "QUIC"), lambda name, run: measure_latency(options, name, run),
               {"connack50": "To CONNACK, p50 ms", "connack99": "p99 ms",
                "puback50": "To PUBACK, p50 ms", "puback99": "p99 ms"})
    print(f"{options.delay:g} ms a round trip, {options.loss:g} % loss in each direction")
    return True


PARTS = {"cpu": compare_cpu, "memory": compare_memory, "latency": compare_latency}


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", choices=PARTS, action="append", help="may be repeated")
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--rate", type=int, default=1000, help="cpu: messages a second in total")
    parser.add_argument("--publishers", type=int, default=10, help="cpu: they take turns")
    parser.add_argument("--seconds", type=float, default=4, help="cpu: of one measurement")
    parser.add_argument("--sleepers", type=int, default=250_000, help="memory: over UDP")
    parser.add_argument("--dtls-sleepers", type=int, default=1000, help="memory: over DTLS")
    parser.add_argument("--visits", type=int, default=100,
                        help=f"latency: connections, each with {PUBLISHES_PER_VISIT} publishes")
    parser.add_argument("--delay", type=float, default=100, help="latency: ms a round trip")
    parser.add_argument("--loss", type=float, default=2, help="latency: %% in each direction")
    parser.add_argument("--quorate", default=os.path.join(BIN, "quorate"),
                        type=lambda path: os.path.abspath(str(path)))
    options = parser.parse_args()
    if min(options.runs, options.rate, options.publishers, options.seconds, options.visits) <= 0:
        parser.error("--runs, --rate, --publishers, --seconds and --visits must be positive")
    if min(options.sleepers, options.dtls_sleepers) < 5:
        parser.error("--sleepers and --dtls-sleepers are at least 5")
    if options.delay < 0 or not 0 <= options.loss < 100:
        parser.error("--delay is at least 0, and --loss is from 0 to below 100")
    return options


def main() -> int:
    options = parse_options()
    try:
        if missing := switch_to_aioquic():
            raise RuntimeError(missing)
        results = [PARTS[name](options) for name in options.only or PARTS]
    except (RuntimeError, OSError, subprocess.SubprocessError, Closed, transport.Timeout) as error:
        print(f"edge.py: {error!r}", file=sys.stderr)
        return 1
    return 0 if all(results) else 1


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the servers are stopped
    sys.exit(main())
