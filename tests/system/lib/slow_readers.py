"""Thousands of subscribers in one thread, which read at a limited rate and compare every byte."""

import resource
import select
import socket
import ssl
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from lib import mqtt_wire as wire
from lib import transport
from lib.broker import Broker
from lib.wait import NotInTime, let_pass

TOPIC = "firmware"
READ_BYTES = 65_536
CONNECTING_MAX = 200
PING_SECONDS = 20.0
HEAD_BYTES = 32  # more than any packet here has before its payload


@dataclass(frozen=True)
class Subscription:
    parts: Sequence[bytes]  # the payloads that have to come, in order
    durable: bool
    qos: int
    transport: str


def varint(data: bytes, at: int) -> tuple[int, int]:
    """The number and the place behind it. IndexError: it is not complete."""
    value = shift = 0
    while True:
        value |= (data[at] & 0x7F) << shift
        at, shift = at + 1, shift + 7
        if data[at - 1] < 0x80:
            return value, at


class Reader:
    """One connection. It keeps no payload, only its place in the expected one."""

    def __init__(self, broker: Broker, number: int, wanted: Subscription,
                 context: ssl.SSLContext | None) -> None:
        self.wanted, self.version = wanted, 4 + number // 3 % 2
        self.name = f"device-{number}"
        stream = transport.open_tcp("127.0.0.1", broker.ports[wanted.transport],
                                    receive_buffer=READ_BYTES)
        if context is not None:
            stream = transport.Stream(context.wrap_socket(stream.sock, server_hostname="localhost"))
        self.framed = wanted.transport in ("ws", "wss")
        if self.framed:
            transport.WebSocket(stream)
        self.sock: socket.socket = stream.sock
        self.sock.setblocking(False)
        self.ready = False  # has its SUBACK, or without a SUBSCRIBE its CONNACK
        self.subscribes = True
        self.failure = ""
        self.received = self.completed = 0  # parts; at QoS 2 the latter counts PUBREL
        self.head = self.frame_head = b""
        self.frame_left = self.payload_left = self.packet_id = 0

    def send(self, packet: bytes) -> None:
        if self.framed:
            packet = bytes([0x82, 0x80 | len(packet), 0, 0, 0, 0]) + packet  # a mask of zeros
        try:
            self.sock.sendall(packet)
        except OSError as error:
            self.failure = self.failure or f"disconnected: {error.strerror}"

    def connect(self, subscribe: bool) -> None:
        durable = self.wanted.durable
        self.subscribes = subscribe
        self.send(wire.connect(self.name, version=self.version, clean=not durable,
                               props={"session_expiry": 3600} if durable else None))
        if subscribe:
            self.send(wire.subscribe(1, [(TOPIC, self.wanted.qos)], version=self.version))

    def read(self, buffer: memoryview) -> None:
        """Up to the buffer's size. TLS gives one record at a time, and has to be read by them."""
        for _ in range(len(buffer) // 16_384 if isinstance(self.sock, ssl.SSLSocket) else 1):
            try:
                size = self.sock.recv_into(buffer)
            except (BlockingIOError, ssl.SSLWantReadError):
                return
            except OSError:
                size = 0
            if size == 0:
                self.failure = self.failure or "disconnected"
                return
            (self.take_frames if self.framed else self.take)(buffer[:size])

    def take_frames(self, data: memoryview) -> None:
        while data:
            if self.frame_left:
                size = min(self.frame_left, len(data))
                self.take(data[:size])
                self.frame_left, data = self.frame_left - size, data[size:]
                continue
            head = self.frame_head = self.frame_head + data[:1]
            data = data[1:]
            if len(head) > 1 and len(head) == {126: 4, 127: 10}.get(head[1], 2):
                self.frame_left = int.from_bytes(head[2:] or head[1:], "big")
                self.frame_head = b""

    def take(self, data: memoryview) -> None:
        while data and not self.failure:
            if self.payload_left:
                size = min(self.payload_left, len(data))
                part = self.wanted.parts[self.received]
                if not part.startswith(data[:size], len(part) - self.payload_left):
                    self.failure = f"got other bytes in place of part {self.received + 1}"
                self.payload_left, data = self.payload_left - size, data[size:]
                if self.payload_left == 0:
                    self.acknowledge()
                continue
            head = self.head + data[:max(HEAD_BYTES, len(self.head))]
            try:
                used = self.take_head(head) - len(self.head)
                self.head = b""
            except IndexError:
                used, self.head = len(head) - len(self.head), head
            data = data[used:]

    def take_head(self, head: bytes) -> int:
        """A PUBLISH up to its payload, or another packet. Returns its size; IndexError: more."""
        kind = head[0] >> 4
        length, at = varint(head, 1)
        end = at + length
        if kind != wire.PUBLISH:
            self.take_control(kind, head[at:end - 1] + bytes([head[end - 1]]))
            return end
        at += 2 + len(TOPIC) + (2 if self.wanted.qos else 0)
        self.packet_id = head[at - 2] << 8 | head[at - 1]
        if self.version == 5:
            at += 1 + head[at]
        parts = self.wanted.parts
        if self.received == len(parts) or end - at != len(parts[self.received]):
            self.failure = "got an unexpected message"
        self.payload_left = end - at
        return at

    def take_control(self, kind: int, body: bytes) -> None:
        if kind == wire.PUBREL:
            self.send(wire.frame(wire.PUBCOMP, body[:2]))
            self.completed += 1
        elif kind == wire.DISCONNECT:
            self.failure = f"disconnected with {body[0]:#x}"
        elif kind == wire.CONNACK and body[1] != 0 or kind == wire.SUBACK and body[-1] >= 0x80:
            self.failure = "refused"
        elif kind == (wire.SUBACK if self.subscribes else wire.CONNACK):
            self.ready = True

    def acknowledge(self) -> None:
        self.received += 1
        if self.wanted.qos:
            kind = wire.PUBACK if self.wanted.qos == 1 else wire.PUBREC
            self.send(wire.frame(kind, wire.u16(self.packet_id)))
        if self.wanted.qos < 2:
            self.completed += 1

    def finished(self) -> bool:
        return bool(self.failure) or self.completed == len(self.wanted.parts)


class SlowReaders:
    """Spread over the brokers; MQTT 3.1.1 and 5 are mixed on each."""

    def __init__(self, brokers: Sequence[Broker], wanted: Subscription, rate: int) -> None:
        most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        self.brokers, self.wanted = brokers, wanted
        self.round_seconds = READ_BYTES / rate
        self.buffer = memoryview(bytearray(READ_BYTES))
        self.poll = select.epoll()
        self.readers: dict[int, Reader] = {}
        self.next_ping = time.monotonic() + PING_SECONDS
        self.each_round: Callable[[], None] = lambda: None

    def connect(self, count: int, subscribe: bool = True, seconds: float = 120.0) -> None:
        """Those that are sent something meanwhile read it without a limit."""
        contexts = [broker.certificates.client_context()
                    if self.wanted.transport in ("tls", "wss") else None for broker in self.brokers]
        waiting: list[Reader] = []
        deadline = time.monotonic() + seconds
        for number in range(count):
            at = number % len(self.brokers)
            reader = Reader(self.brokers[at], number, self.wanted, contexts[at])
            self.readers[reader.sock.fileno()] = reader
            self.poll.register(reader.sock, select.EPOLLIN)
            reader.connect(subscribe)
            waiting.append(reader)
            while len(waiting) >= (CONNECTING_MAX if number + 1 < count else 1):
                if time.monotonic() > deadline:
                    raise NotInTime(f"not in time: {len(waiting)} readers are not connected")
                self.read_round(waiting)
                waiting = [each for each in waiting if not each.ready and not each.failure]
                let_pass(0.005)

    def read_round(self, readers: Sequence[Reader]) -> None:
        for reader in readers:
            reader.read(self.buffer)
            if reader.failure:
                self.poll.unregister(reader.sock)
        self.each_round()

    def read_all(self, silence: float) -> None:
        """Until each has everything or has failed, or nothing has come for so many seconds."""
        pending = [each for each in self.readers.values() if not each.finished()]
        heard = time.monotonic()
        while pending and time.monotonic() - heard < silence:
            began = time.monotonic()
            ready = [self.readers[fd] for fd, _ in self.poll.poll(0, len(self.readers))]
            self.read_round(ready)
            if any(each.payload_left or each.finished() for each in set(ready) & set(pending)):
                heard = began
            pending = [each for each in pending if not each.finished()]
            if began >= self.next_ping:
                self.next_ping = began + PING_SECONDS
                for reader in self.readers.values():
                    reader.send(wire.pingreq())
            let_pass(max(0.0, began + self.round_seconds - time.monotonic()))

    def served(self) -> int:
        return sum(each.finished() and not each.failure for each in self.readers.values())

    def failures(self) -> list[str]:
        return [each.failure for each in self.readers.values() if each.failure]

    def leave(self) -> None:
        for reader in self.readers.values():
            reader.send(wire.disconnect(version=reader.version))
            reader.sock.close()
        self.readers.clear()

    def close(self) -> None:
        self.leave()
        self.poll.close()
