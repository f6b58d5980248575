"""A client that outlives faults as the standard says: it comes back, to another node, with a
jittered pause, resumes its session and sends again what was not acknowledged.

Subclasses do the work: `on_up`, `on_packet`, `on_down`. Each connection has a number of its own.
"""

import errno
import functools
import selectors
import socket
import struct

from lib import mqtt_wire as wire
from lib.properties import decode_varint

KEEP_ALIVE = 4
PING_SECONDS = 1.0
SILENT_SECONDS = 3.0  # of a connection that owes an answer: it is given up
CONNECT_SECONDS = 3.0
BACK_OFF_MAX = 1.0
EXPIRY = 3600


@functools.lru_cache(maxsize=1 << 18)
def acknowledgement(kind, packet_id):
    """Success, the same in all versions. Like what follows it is made once for all clients."""
    return wire.acknowledge(kind, packet_id)


@functools.lru_cache(maxsize=1 << 18)
def parse_short(data, version):
    return wire.parse(data, version)


def packets(buffer, version):
    """(parsed packets, rest) of what was read."""
    found, at, end = [], 0, len(buffer)
    while end - at >= 2:
        if buffer[at + 1] == 2 and end - at >= 4:
            found.append(parse_short(buffer[at:at + 4], version))
            at += 4
            continue
        head = at + 1
        while head < end and buffer[head] & 0x80:
            head += 1
        if head >= end:
            break
        size, body = decode_varint(buffer, at + 1)
        if end < body + size:
            break
        found.append(wire.parse(bytes(buffer[at:body + size]), version))
        at = body + size
    return found, buffer[at:]


class Client:
    """`world` has loop, history, addresses by node number, and the state of the run."""

    BACK_OFF = (0.05, 0.25)

    def __init__(self, world, name, version=5, durable=True, nodes=None, client_id=None):
        self.world, self.name, self.version, self.durable = world, name, version, durable
        self.client_id, self.will = client_id or name, None  # `name`: who it is in the history
        self.loop, self.history = world.loop, world.history
        self.nodes = nodes
        self.sock, self.up, self.node, self.serial = None, False, None, 0
        self.buffer, self.out, self.heard, self.asked = b"", bytearray(), 0.0, None
        self.failures, self.connecting, self.had_session, self.ended = 0, 0, False, False
        self.expiry = EXPIRY if durable else 0
        self.gathered = None  # what is sent during `together`

    # what subclasses do

    def on_up(self):
        """CONNACK was success."""

    def on_packet(self, packet):
        """Anything else but PINGRESP."""

    def on_down(self):
        """The connection, which was up, is gone."""

    # connecting

    def start(self):
        self.open()

    def choose(self):
        nodes = list(self.nodes or self.world.addresses)
        if len(nodes) > 1 and self.node in nodes:
            nodes.remove(self.node)
        return self.loop.rng.choice(nodes)

    def open(self, node=None):
        if self.sock or self.ended:
            return
        self.node = node or self.choose()
        self.serial += 1
        serial = self.serial
        self.sock = socket.socket(socket.AF_INET, socket.SOCK_STREAM)
        self.sock.setblocking(False)
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.buffer, self.out, self.up, self.asked = b"", bytearray(), False, None
        failed = self.sock.connect_ex(self.world.addresses[self.node])
        if failed not in (0, errno.EINPROGRESS):
            self.drop()
            return
        self.loop.poll.register(self.sock, selectors.EVENT_WRITE, self.on_connected)
        self.loop.after(CONNECT_SECONDS, lambda: self.give_up(serial))

    def give_up(self, serial):
        if self.sock and self.serial == serial and not self.up:
            self.drop()

    def on_connected(self, _events):
        if self.sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
            self.drop()
            return
        self.loop.poll.modify(self.sock, selectors.EVENT_READ, self.on_event)
        self.connecting = self.history.invoke(
            self.name, "connect", node=self.node, connection=self.serial, durable=self.durable,
            session=self.client_id, expiry=self.expiry,
            **({"will": self.will} if self.will else {}))
        props = {"session_expiry": self.expiry} if self.version == 5 and self.expiry else None
        self.send(wire.connect(self.client_id, version=self.version, clean=not self.durable,
                               keep_alive=KEEP_ALIVE, props=props, will=self.will))

    def close(self, reset=False):
        """Without a word: to the broker the connection is lost."""
        if self.sock:
            self.drop(reset=reset)

    def drop(self, reset=False):
        """Lets go of the socket, and comes back later."""
        sock, self.sock, was_up, self.up = self.sock, None, self.up, False
        if self.connecting:
            self.history.answer(self.connecting, "info", self.name, "connect")
            self.connecting = 0
        if self.loop.registered(sock):
            self.loop.poll.unregister(sock)
        if reset:
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        sock.close()
        if was_up:
            self.failures = 0
            self.history.note(self.name, "lost", connection=self.serial)
            self.on_down()
        if not self.ended:
            self.failures += 1
            pause = min(BACK_OFF_MAX, self.loop.rng.uniform(*self.BACK_OFF) * self.failures)
            self.loop.after(pause, self.open)

    def end(self):
        """For good, without DISCONNECT."""
        self.ended = True
        self.close()

    def disconnect(self):
        """For good, as one should; what ends it is told by the server's close."""
        self.ended = True
        if self.up:
            self.history.note(self.name, "disconnect", connection=self.serial)
            self.send(wire.disconnect(version=self.version))
        else:
            self.close()

    # bytes

    def together(self, act, items):
        """Does `act` with each item while the connection lasts; what it sends is one write."""
        sock, self.gathered = self.sock, []
        for item in items:
            if self.sock is sock:
                act(item)
        gathered, self.gathered = self.gathered, None
        if gathered and self.sock is sock:
            self.send(b"".join(gathered))

    def send(self, data):
        if not self.sock:
            return
        if self.gathered is not None:
            self.gathered.append(data)
            return
        if not self.out:
            try:
                sent = self.sock.send(data)
            except BlockingIOError:
                sent = 0
            except OSError:
                self.loop.after(0, lambda sock=self.sock: self.sock is sock and self.drop())
                return
            if sent == len(data):
                return
            data = data[sent:]
            self.loop.poll.modify(self.sock, selectors.EVENT_READ | selectors.EVENT_WRITE,
                                  self.on_event)
        self.out += data

    def on_event(self, events):
        if events & selectors.EVENT_WRITE:
            self.flush()
        if events & selectors.EVENT_READ and self.sock:
            self.read()

    def flush(self):
        try:
            sent = self.sock.send(self.out)
        except BlockingIOError:
            return
        except OSError:
            self.drop()
            return
        del self.out[:sent]
        if not self.out:
            self.loop.poll.modify(self.sock, selectors.EVENT_READ, self.on_event)

    def read(self):
        try:
            data = self.sock.recv(65536)
        except BlockingIOError:
            return
        except OSError:
            data = b""
        if not data:
            self.drop()
            return
        self.heard, self.asked = self.loop.now(), None
        found, self.buffer = packets(self.buffer + data, self.version)
        self.together(self.take, found)

    def take(self, packet):
        if packet.kind == wire.CONNACK:
            self.on_connack(packet)
        elif packet.kind == wire.DISCONNECT:
            self.history.note(self.name, "told", connection=self.serial, code=packet.code)
            self.drop()
        elif packet.kind != wire.PINGRESP:
            self.on_packet(packet)

    def on_connack(self, packet):
        number, self.connecting = self.connecting, 0
        if packet.code:
            self.history.answer(number, "fail", self.name, "connect", code=packet.code)
            self.drop()
            return
        self.history.answer(number, "ok", self.name, "connect", present=packet.session_present)
        if self.durable and self.had_session and not packet.session_present:
            self.history.note(self.name, "session lost", connection=self.serial)
        self.had_session = self.durable
        self.up, self.failures = True, 0
        serial = self.serial
        self.loop.after(PING_SECONDS, lambda: self.watch(serial))
        self.on_up()

    def watch(self, serial):
        """A connection that says nothing is asked, and given up when it does not answer."""
        if self.serial != serial or not self.up:
            return
        now = self.loop.now()
        if self.asked and now - self.asked > SILENT_SECONDS:
            self.history.note(self.name, "silent", connection=self.serial)
            self.drop()
            return
        if not self.asked and now - self.heard >= PING_SECONDS * 0.9:
            self.asked = now
            self.send(wire.pingreq())
        self.loop.after(PING_SECONDS, lambda: self.watch(serial))
