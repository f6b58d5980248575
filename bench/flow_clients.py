"""Small MQTT 5 clients for the loads of flow_control.py that quorate-bench cannot make.

They handle packets in batches, so that Python keeps up with the broker. A payload begins with its
sequence number. Errors are OSError; a connection that the broker closes is a ConnectionError.
"""

import socket
import struct
import time
from dataclasses import dataclass

import lib.mqtt_wire as wire

PAYLOAD_BYTES = 200
PADDING = b"x" * (PAYLOAD_BYTES - 8)
WINDOW = 1000  # within the broker's default Receive Maximum
ANSWER_SECONDS = 60.0
PACED_BATCH = 50


class Connection:
    """A connected client. A durable one resumes its session; a clean one ends any earlier one."""

    def __init__(self, port: int, client_id: str, durable: bool) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), ANSWER_SECONDS)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.buffer = b""
        self.early: list[tuple[int, bytes]] = []
        self.socket.sendall(wire.connect(client_id, clean=not durable, keep_alive=3600,
                                         props={"session_expiry": 3600} if durable else None))
        if code := self.expect(wire.CONNACK)[1]:
            self.close()
            raise ConnectionError(f"{client_id} was refused with 0x{code:02X}")

    def __enter__(self) -> "Connection":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.socket.close()

    def read(self) -> list[tuple[int, bytes]]:
        """Type and body of the packets that have arrived; waits for at least one."""
        packets, self.early = self.early, []
        while not packets:
            arrived = self.socket.recv(1 << 18)
            if not arrived:
                raise ConnectionError("the broker closed the connection")
            data, at = self.buffer + arrived, 0
            while at + 1 < len(data):
                body, size, shift = at + 1, 0, 0
                while body < len(data) - 1 and data[body] & 0x80:
                    size, shift, body = size | (data[body] & 0x7F) << shift, shift + 7, body + 1
                end = body + 1 + (size | data[body] << shift)
                if end > len(data):
                    break
                packets.append((data[at] >> 4, data[body + 1:end]))
                at = end
            self.buffer = data[at:]
        return packets

    def expect(self, kind: int) -> bytes:
        (found, body), *self.early = self.read()
        if found != kind:
            raise ConnectionError(f"expected a packet of type {kind}, got type {found}")
        return body

    def subscribe(self, topic_filter: str, qos: int = 1) -> None:
        """Requires: no message matches until the SUBACK has arrived."""
        self.socket.sendall(wire.subscribe(1, [(topic_filter, qos)]))
        if (code := self.expect(wire.SUBACK)[-1]) != qos:
            raise ConnectionError(f"the subscription to {topic_filter} got 0x{code:02X}")

    def disconnect(self) -> None:
        self.socket.sendall(wire.disconnect())
        while self.socket.recv(1 << 18):
            continue


@dataclass
class Upload:
    acknowledged: set[int]
    refused: int
    seconds: float


def upload(connection: Connection, topic: str, count: int) -> Upload:
    """Publishes `count` messages at QoS 1 as fast as the broker acknowledges them."""
    head = wire.publish(topic, bytes(PAYLOAD_BYTES), qos=1, packet_id=1)[:-3 - PAYLOAD_BYTES]
    result, began, sent = Upload(set(), 0, 0.0), time.monotonic(), 0
    in_flight: dict[int, int] = {}
    while sent < count or in_flight:
        batch = []
        while sent < count and len(in_flight) < WINDOW and sent % 0xFFFF + 1 not in in_flight:
            in_flight[sent % 0xFFFF + 1] = sent
            batch.append(head + struct.pack(">HxQ", sent % 0xFFFF + 1, sent) + PADDING)
            sent += 1
        connection.socket.sendall(b"".join(batch))
        for kind, body in connection.read():
            if kind != wire.PUBACK:
                raise ConnectionError(f"the publisher got a packet of type {kind}: {body.hex()}")
            sequence = in_flight.pop(body[0] << 8 | body[1])
            if len(body) > 2 and body[2] >= 0x80:
                result.refused += 1
            else:
                result.acknowledged.add(sequence)
    result.seconds = time.monotonic() - began
    return result


@dataclass
class Download:
    received: set[int]
    reordered: int
    seconds: float  # until the last message


def download(connection: Connection, count: int, silence: float, rate: float = 0) -> Download:
    """Acknowledges messages, at most `rate` a second if that is given. Ends after `count`
    different ones, after `silence` seconds without any, or with the connection."""
    result, began, highest = Download(set(), 0, 0.0), time.monotonic(), -1
    connection.socket.settimeout(silence)
    try:
        while len(result.received) < count:
            bodies = [body for kind, body in connection.read() if kind == wire.PUBLISH]
            step = PACED_BATCH if rate else max(len(bodies), 1)
            for first in range(0, len(bodies), step):
                answers = []
                for body in bodies[first:first + step]:
                    at = 2 + (body[0] << 8 | body[1])
                    answers.append(b"\x40\x02" + body[at:at + 2])
                    sequence = int.from_bytes(body[-PAYLOAD_BYTES:-len(PADDING)], "big")
                    if sequence > highest:
                        highest = sequence
                    elif sequence not in result.received:
                        result.reordered += 1
                    result.received.add(sequence)
                if rate:
                    time.sleep(max(0.0, began + len(result.received) / rate - time.monotonic()))
                connection.socket.sendall(b"".join(answers))
                result.seconds = time.monotonic() - began
    except (TimeoutError, ConnectionError):
        pass  # the caller counts what is missing as lost
    return result
