"""The clients of the matrix, and the two ends of a scenario.

A driver is a thin program around one client library: `DRIVER URL VERSION ID SESSION CA-FILE`. The
URL's scheme is tcp, tls, ws or wss, the version is 3, 4 or 5, and the session is clean or durable.
It obeys these lines on standard input, and ends with that input:

    connect
    subscribe QOS FILTER ...        in one packet
    publish QOS TOPIC COUNT SIZE    the numbers from 0, padded with zeros to SIZE bytes

It reports these lines on standard output, and reconnects by itself:

    connected PRESENT               0 or 1, or ? if the library does not show the flag
    lost
    granted QOS ...
    confirmed                       the library has completed one message
    message TOPIC QOS RETAIN PAYLOAD
    error TEXT
"""

import atexit
import collections
import dataclasses
import functools
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from collections.abc import Callable
from pathlib import Path

from lib import mqtt_wire as wire
from lib import npm
from lib.broker import BINARY
from lib.client import Closed
from lib.transport import Timeout
from lib.wait import wait_until

DRIVERS = Path(__file__).resolve().parent / "drivers"
GOPATH = "/usr/share/gocode"
JARS = [f"/usr/share/java/{name}.jar"
        for name in ("mqtt-client", "hawtbuf", "hawtdispatch", "hawtdispatch-transport")]
QOS2_WINDOW = 20  # mosquitto refuses more unreleased messages of one client


def need(package, *programs, files=()):
    if not all(map(shutil.which, programs)) or not all(map(os.path.exists, files)):
        raise unittest.SkipTest(f"{package} is missing; deploy/install-deps.sh --tests installs it")


@functools.cache
def scratch():
    folder = tempfile.mkdtemp(prefix="quorate-test-")
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    return folder


def paho_python(loop):
    return [sys.executable, DRIVERS / "paho_python.py", loop]


def paho_c():
    program = os.environ.get("QUORATE_MATRIX_PAHO_C") or Path(BINARY).with_name("matrix_paho_c")
    if not os.path.exists(program):
        raise unittest.SkipTest(f"{program} is not built")
    return [program]


def mqttjs():
    return ["node", npm.installed(DRIVERS.parents[1] / "js") / "matrix_driver.js"]


def mosquitto_tools():
    need("mosquitto-clients", "mosquitto_pub", "mosquitto_sub")
    return [sys.executable, DRIVERS / "mosquitto_tools.py"]


def paho_go():
    need("Paho for Go", "go", files=[f"{GOPATH}/src/github.com/eclipse/paho.mqtt.golang"])
    subprocess.run(["go", "build", "-o", f"{scratch()}/paho_go", DRIVERS / "paho.go"], check=True,
                   env={**os.environ, "GO111MODULE": "off", "GOPATH": GOPATH})
    return [f"{scratch()}/paho_go"]


def fusesource():
    need("libmqtt-client-java", "java", "javac", files=JARS)
    path = ":".join([scratch(), *JARS])
    subprocess.run(["javac", "-cp", path, "-d", scratch(), DRIVERS / "Fusesource.java"], check=True)
    return ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", path, "Fusesource"]


@dataclasses.dataclass(frozen=True)
class Library:
    prepare: Callable[[], list]  # returns the driver's command, or raises SkipTest
    transports: tuple[str, ...] = ("tcp", "tls", "ws", "wss")
    versions: tuple[int, ...] = (3, 4, 5)
    buffered: int = 0  # The part of a backlog that it gets before it connects.
    windowed: bool = False  # It has only a few messages in flight, also of a backlog.
    resubscribes: bool = False  # It reports new grants by itself after it has lost its session.
    # The sessions in which it repeats what a lost connection left unconfirmed.
    resends: tuple[str, ...] = ("clean", "durable")
    in_ci: bool = True


LIBRARIES = {
    "paho-thread": Library(functools.partial(paho_python, "thread"), buffered=5000),
    "paho-asyncio": Library(functools.partial(paho_python, "asyncio"), buffered=5000),
    "paho-c": Library(paho_c, resends=("durable",)),
    # MQTT.js sends what it has buffered one by one, so each message costs a sync.
    "mqttjs": Library(mqttjs, buffered=20, resubscribes=True),
    "tools": Library(mosquitto_tools, ("tcp", "tls"), windowed=True, resubscribes=True),
    "paho-go": Library(paho_go, versions=(3, 4), resends=(), in_ci=False),
    "java": Library(fusesource, ("tcp", "tls"), (3, 4), in_ci=False),
}


class Stalled(Exception):
    """Something did not arrive without further traffic."""


class End:
    """What one end of a scenario has seen."""

    def __init__(self, patience):
        self.patience = patience
        self.messages = collections.defaultdict(list)  # by topic: (number, QoS, retain, size)
        self.numbers = collections.defaultdict(set)

    def note(self, topic, qos, retain, payload):
        self.messages[topic].append((int(payload), int(qos), bool(int(retain)), len(payload)))
        self.numbers[topic].add(int(payload))

    def await_messages(self, topic, count):
        self.wait(f"distinct messages of {topic}", lambda: len(self.numbers[topic]), count)

    def wait(self, what, reading, wanted):
        if not self.wait_for(lambda: reading() >= wanted):
            raise Stalled(f"{reading()} of {wanted} {what} after {self.patience:g} s")


class Driver(End):
    """The client under test."""

    def __init__(self, command, patience):
        super().__init__(patience)
        self.connections, self.grants, self.errors, self.pids = [], [], [], []
        self.losses = self.confirmed = 0
        self.changed, self.ended = threading.Condition(), False
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        stderr=subprocess.STDOUT, text=True, errors="replace")
        self.noise = collections.deque(maxlen=2)  # the last lines outside the protocol
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self):
        for line in self.process.stdout:
            with self.changed:
                match line.split():
                    case ["message", topic, qos, retain, payload] if payload.isdigit():
                        self.note(topic, qos, retain, payload)
                    case ["confirmed"]:
                        self.confirmed += 1
                    case ["connected", present]:
                        self.connections.append(present)
                    case ["lost"]:
                        self.losses += 1
                    case ["granted", *codes]:
                        self.grants.append(codes)
                    case ["pid", number]:
                        self.pids.append(int(number))
                    case ["error" | "message", *_]:
                        self.errors.append(line.strip()[:200])
                    case _:
                        self.noise.append(line.rstrip())
                self.changed.notify()
        with self.changed:
            self.ended = True
            self.changed.notify()

    def wait_for(self, condition):
        with self.changed:
            self.changed.wait_for(lambda: self.ended or condition(), self.patience)
            if self.ended:
                raise Stalled("the driver ended")
            return condition()

    def tell(self, *words):
        print(*words, file=self.process.stdin, flush=True)

    def connect(self):
        self.tell("connect")
        self.await_connections(1)

    def subscribe(self, qos, *filters):
        count = len(self.grants) + 1
        self.tell("subscribe", qos, *filters)
        self.await_grants(count)

    def publish(self, qos, topic, count, size):
        self.tell("publish", qos, topic, count, size)

    def await_connections(self, count):
        self.wait("connections", lambda: len(self.connections), count)

    def await_grants(self, count):
        self.wait("SUBACKs", lambda: len(self.grants), count)

    def await_confirmed(self, count):
        self.wait("confirmations", lambda: self.confirmed, count)

    def await_idle_tool(self):
        """Until mosquitto_sub waits for its socket, so that it has answered all that it got."""
        count = len(self.pids) + 1
        self.tell("pid")
        self.wait("process IDs", lambda: len(self.pids), count)
        stat = Path(f"/proc/{self.pids[-1]}/stat")
        wait_until(lambda: stat.read_text(encoding="utf-8").rpartition(")")[2].split()[0] == "S",
                   "mosquitto_sub is idle", self.patience)

    def stop(self):
        try:
            self.process.stdin.close()
            self.process.wait(self.patience)
        except (BrokenPipeError, subprocess.TimeoutExpired):
            self.process.kill()
            self.process.wait()
        self.reader.join()
        self.process.stdout.close()


class Peer(End):
    """The other end: the tests' own client, with MQTT 3.1.1 over TCP."""

    def __init__(self, client, client_id, durable, patience):
        super().__init__(patience)
        self.client, self.confirmed = client, 0
        if client.connect(client_id, clean=not durable, keep_alive=0).code:
            raise AssertionError(f"the peer is refused: {client.connack}")

    def wait_for(self, condition):
        deadline = time.monotonic() + self.patience
        try:
            while not condition() and time.monotonic() < deadline:
                self.answer(self.client.receive(deadline - time.monotonic()))
        except Timeout:
            pass
        except Closed:
            raise Stalled("the peer was disconnected") from None
        return condition()

    def answer(self, packet):
        reply = {wire.PUBREC: wire.PUBREL, wire.PUBREL: wire.PUBCOMP}.get(packet.kind)
        if packet.kind == wire.PUBLISH:
            self.note(packet.topic, packet.qos, packet.retain, packet.payload)
            reply = (None, wire.PUBACK, wire.PUBREC)[packet.qos]
        self.confirmed += packet.kind in (wire.PUBACK, wire.PUBCOMP)
        if reply:
            self.client.send(wire.acknowledge(reply, packet.packet_id, version=4))

    def publish(self, qos, topic, count, size):
        self.send(qos, [(topic, f"{number:0{size}}") for number in range(count)])

    def send(self, qos, messages, retain=False):
        """Returns when the broker has confirmed these pairs of topic and payload."""
        window = QOS2_WINDOW if qos == 2 else len(messages)
        for start in range(0, len(messages), window):
            part, self.confirmed = messages[start:start + window], 0
            self.client.send(b"".join(
                wire.publish(topic, payload, qos=qos, retain=retain, version=4,
                             packet_id=self.client.take_id() if qos else None)
                for topic, payload in part))
            self.wait("confirmations of the peer", lambda: self.confirmed, len(part) if qos else 0)
