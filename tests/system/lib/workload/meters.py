"""Thousands of devices on one thread, each with its own TLS connection, will and retained state."""

import collections
import heapq
import random
import selectors
import socket
import ssl
import struct
import time

from lib import mqtt_wire as wire
from lib.workload.actor import SESSION_SECONDS, TICK, Actor, MqttActor, acknowledgement
from lib.workload.history import NEVER, Message, Stay

ANSWER_SECONDS = 30  # after which a device gives up its connection
BACK_OFF_SECONDS = 5, 30  # the longest first delay before a reconnect, and the longest of all
CENSUS_SECONDS = 60
# One thread computes every handshake. More at a time would take it longer than a broker waits.
CONNECTING_MAX = 1000
PAYLOAD_BYTES = 50  # beside the message's name


class Meter:
    """It follows docs/client.md: a durable session, and QoS 1 that it sends until it is answered.
    A node needs `address`, and the site a `tls` context."""

    def __init__(self, fleet, name):
        self.fleet, self.history, self.name = fleet, fleet.history, name
        self.topic = f"{fleet.spec.flow}/{name}/state"
        self.node = self.sock = self.stay = self.proceed = None
        self.buffer, self.open = b"", {}  # messages by packet identifier, in the order sent
        self.made = self.attempts = self.failures = self.phase = 0
        self.subscribed, self.waits_since = False, NEVER

    def connected(self):
        return self.stay is not None and self.stay.accepted != NEVER

    def dial(self):
        self.node = self.fleet.choose_node()
        self.fleet.connections[self.node] += 1
        plain = socket.socket()
        plain.setblocking(False)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        plain.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        plain.connect_ex(self.node.address)
        self.sock, self.proceed, self.waits_since = plain, self.begin_tls, time.monotonic()
        self.fleet.selector.register(plain, selectors.EVENT_WRITE, self)

    def begin_tls(self):
        self.sock.getpeername()  # fails if the node refused
        self.fleet.selector.unregister(self.sock)
        plain, self.sock = self.sock, None
        with plain:
            self.sock = self.fleet.site.tls.wrap_socket(
                plain, server_hostname=self.node.address[0], do_handshake_on_connect=False)
        self.fleet.selector.register(self.sock, selectors.EVENT_READ, self)
        self.proceed = self.log_in
        self.log_in()

    def log_in(self):
        self.sock.do_handshake()
        self.attempts += 1
        now = time.monotonic()
        will = Message(f"{self.name}-will", self.attempts,
                       f"{self.fleet.spec.flow}/{self.name}/will", 1, now)
        self.stay = self.history.open(self.name, Stay(self.node.number, now, will=will,
                                                      expiry=SESSION_SECONDS))
        self.proceed = self.read
        self.sock.send(wire.connect(
            self.name, clean=False, keep_alive=2 * self.fleet.period,
            props={"session_expiry": SESSION_SECONDS},
            will={"topic": will.topic, "payload": will.payload(), "qos": 1},
            **self.fleet.site.credentials_of(self.name)))

    def read(self):
        if not (data := self.sock.recv(65536)):
            raise ConnectionError("closed")
        whole, self.buffer = wire.split(self.buffer + data)
        while whole:
            self.take(wire.parse(whole))
            whole, self.buffer = wire.split(self.buffer)
        if self.connected():
            self.waits_since = time.monotonic() if self.open or not self.subscribed else NEVER

    def take(self, packet):
        if packet.kind == wire.CONNACK:
            self.stay.refused = bool(packet.code)
        if packet.kind == wire.PUBACK:
            self.answered(self.open.pop(packet.packet_id), packet.code)
        elif packet.kind == wire.SUBACK and packet.codes == [1]:
            self.subscribed = True
        elif packet.kind == wire.CONNACK and not packet.code:
            self.resume(packet.session_present)
        elif packet.kind != wire.PINGRESP:
            code = packet.codes[0] if packet.kind == wire.SUBACK else packet.code
            raise ConnectionError(f"{wire.NAMES[packet.kind]} 0x{code:02X}")

    def resume(self, present):
        self.stay.accepted, self.stay.resumed, self.failures = time.monotonic(), present, 0
        self.fleet.online += 1
        self.fleet.connecting.discard(self)
        if self.subscribed and not present:
            raise AssertionError(f"n{self.stay.node} does not know the session of {self.name}")
        if not self.subscribed:
            self.sock.send(wire.subscribe(0xFFFF, [(f"commands/{self.name}", 1)]))
        for packet_id in self.open:
            self.send(packet_id, dup=True)

    def report(self):
        """A device without a connection skips its turn."""
        if self.connected():
            packet_id = self.made % 0xFFFE + 1
            self.open[packet_id] = self.history.add(Message(
                self.name, self.made, self.topic, 1, time.monotonic(), retain=True,
                padding=PAYLOAD_BYTES, stay=self.stay))
            self.made += 1
            self.waits_since = min(self.waits_since, time.monotonic())
            self.send(packet_id)

    def ping(self):
        if self.connected():
            self.sock.send(wire.pingreq())

    def send(self, packet_id, dup=False):
        self.sock.send(wire.publish(self.topic, self.open[packet_id].payload(), qos=1, retain=True,
                                    dup=dup, packet_id=packet_id))

    def answered(self, message, code):
        message.acknowledged, message.code = code < 0x80, code
        message.node, message.answered = self.stay.node, time.monotonic()
        if message.acknowledged:
            self.fleet.acknowledged.append(message)
        else:
            self.fleet.note_failure(self, f"PUBACK 0x{code:02X}")

    def hang_up(self):
        """With a reset, and without DISCONNECT."""
        self.fleet.online -= self.connected()
        self.fleet.connecting.discard(self)
        if self.stay and not self.history.closed:
            self.stay.ended = time.monotonic()
        if self.sock:
            self.fleet.selector.unregister(self.sock)
            self.sock.close()
        if self.node:
            self.fleet.connections[self.node] -= 1
        self.node = None
        self.sock, self.stay, self.buffer, self.waits_since = None, None, b"", NEVER


class Meters(Actor):
    """Each of `names` publishes on FLOW/NAME/state once in `period` seconds, and has its will on
    FLOW/NAME/will. They first connect within one period. Other threads may set `powered`, and
    `least_connections` for a load balancer that does not choose at random."""

    def __init__(self, spec, site, names, period):
        super().__init__(spec, site)
        self.period, self.random = period, random.Random(1)
        self.selector = selectors.DefaultSelector()
        self.meters = [Meter(self, name) for name in names]
        self.acknowledged, self.failures = [], collections.Counter()  # by cause
        self.online, self.powered, self.was_powered = 0, True, True
        self.connecting, self.waiting = set(), collections.deque()
        self.least_connections, self.connections = False, collections.Counter()  # by node
        self.timers, self.serial = [], 0
        for number, meter in enumerate(self.meters):
            self.after(period * number / len(names), self.dial, meter)
            meter.phase = period * self.random.random()
            self.plan_report(meter)
        self.after(1, self.give_up_waiting, None)

    def after(self, seconds, action, meter):
        self.serial += 1
        heapq.heappush(self.timers, (time.monotonic() + seconds, self.serial, action, meter))

    def choose_node(self):
        nodes = self.site.serving()
        return (min(nodes, key=self.connections.__getitem__) if self.least_connections
                else self.random.choice(nodes))

    def settled(self):
        return all(each.connected() and each.waits_since == NEVER for each in self.meters)

    def step(self):
        if self.powered != self.was_powered:
            self.was_powered = self.powered
            for meter in self.meters:
                meter.hang_up()
                self.dial(meter)
        while self.waiting and len(self.connecting) < CONNECTING_MAX:
            meter = self.waiting.popleft()
            if self.was_powered and not meter.sock:
                self.connecting.add(meter)
                meter.dial()
        for key, _ in self.selector.select(min(TICK, self.timers[0][0] - time.monotonic())):
            self.attempt(key.data, key.data.proceed)
        while self.timers[0][0] <= time.monotonic():
            _, _, action, meter = heapq.heappop(self.timers)
            action(meter)

    def attempt(self, meter, action):
        try:
            action()
        except ssl.SSLWantReadError:
            pass
        except OSError as error:
            self.fail(meter, error.strerror or str(error))

    def note_failure(self, meter, cause):
        self.failures[cause] += 1
        self.history.refusals.append((time.monotonic(), f"{meter.name}: {cause}"))

    def fail(self, meter, cause):
        self.note_failure(meter, cause)
        meter.hang_up()
        first, most = BACK_OFF_SECONDS
        self.after(self.random.uniform(0, min(first * 2 ** meter.failures, most)), self.dial, meter)
        meter.failures = min(meter.failures + 1, 8)

    def dial(self, meter):
        self.waiting.append(meter)

    def plan_report(self, meter):
        """By the clock, or the reports that one delay held up would come together ever after."""
        self.after(self.period - (time.monotonic() - meter.phase) % self.period, self.report, meter)

    def report(self, meter):
        self.plan_report(meter)
        self.attempt(meter, meter.ping if self.stage.ending else meter.report)

    def give_up_waiting(self, _):
        self.after(1, self.give_up_waiting, None)
        overdue = time.monotonic() - ANSWER_SECONDS
        for meter in [each for each in self.meters if each.waits_since < overdue]:
            self.fail(meter, "no answer")

    def close(self):
        for meter in self.meters:
            meter.hang_up()
        self.selector.close()


class Census(MqttActor):
    """Reads the retained state of every meter once, for the rule `retained`."""

    def __init__(self, spec, site, fleet):
        super().__init__(spec, site)
        self.fleet, self.unread = fleet, {}  # requests by topic

    def turn(self):
        self.connect()
        self.unread = {each.topic: self.history.ask("read", [each.topic], self.stay)
                       for each in self.fleet.meters}
        self.send([wire.subscribe(1, [(f"{self.fleet.spec.flow}/+/state", 1)])])
        self.serve_for(CENSUS_SECONDS, lambda: not self.unread)
        for request in self.unread.values():
            request.abandoned = time.monotonic()
        self.disconnect()
        self.stopping = True

    def take(self, packet):
        if packet.kind != wire.PUBLISH:
            return None
        request = self.unread.pop(packet.topic)
        request.value = self.history.identify(packet.topic, packet.payload)
        request.answered = time.monotonic()
        return acknowledgement(wire.PUBACK, packet.packet_id)
