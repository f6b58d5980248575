"""MQTT-SN clients for edge.py, over UDP or DTLS. Errors are OSError."""

import importlib
import select
import socket
import struct
from collections.abc import Callable, Sequence
from typing import Any

CONNECT, CONNACK, WILLTOPICREQ, WILLTOPIC, WILLMSGREQ, WILLMSG = 4, 5, 6, 7, 8, 9
PUBLISH, SUBSCRIBE, SUBACK, PINGREQ, DISCONNECT = 0x0C, 0x12, 0x13, 0x16, 0x18
QOS_1, QOS_MINUS_ONE, WILL, PREDEFINED = 0x20, 0x60, 0x08, 0x01
SLEEP_SECONDS = 3600
RETRY_SECONDS, TRIES = 2.0, 10


def message(kind: int, body: bytes) -> bytes:
    return bytes([len(body) + 2, kind]) + body


def publish_without_session(topic_id: int, payload: bytes) -> bytes:
    return message(PUBLISH, struct.pack(">BHH", QOS_MINUS_ONE | PREDEFINED, topic_id, 0) + payload)


def pyopenssl() -> Any:
    """Comes with aioquic, so it may be missing until the interpreter has been chosen."""
    return importlib.import_module("OpenSSL.SSL")


def dtls_context(authority: str) -> Any:
    ssl = pyopenssl()
    context = ssl.Context(ssl.DTLS_CLIENT_METHOD)
    context.load_verify_locations(authority)
    context.set_verify(ssl.VERIFY_PEER)
    context.set_options(ssl.OP_NO_QUERY_MTU)
    return context


class Sensor:
    """Each number has a loopback address of its own. `dtls` is a dtls_context() or None."""

    def __init__(self, number: int, port: int, dtls: Any) -> None:
        self.name = f"sensor-{number:07}".encode()
        self.request = b""
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        self.socket.bind((socket.inet_ntoa(struct.pack(">I", 0x7F010000 + number)), 0))
        self.socket.connect(("127.0.0.1", port))
        self.socket.setblocking(False)
        self.channel: Any = self.socket
        self.not_yet: type[Exception] = BlockingIOError
        if dtls:
            ssl = pyopenssl()
            self.channel, self.not_yet = ssl.Connection(dtls, self.socket), ssl.WantReadError
            self.channel.set_ciphertext_mtu(1200)
            self.channel.set_connect_state()
            self.complete(self.channel.do_handshake, lambda: None)

    def close(self) -> None:
        """Without a close_notify: a sleeper keeps its DTLS session."""
        self.socket.close()

    def complete(self, step: Callable[[], Any], repeat: Callable[[], Any]) -> Any:
        silences = 0
        while silences < TRIES:
            try:
                return step()
            except self.not_yet:
                if not select.select([self.socket], [], [], RETRY_SECONDS)[0]:
                    silences += 1
                    repeat()
        raise TimeoutError(f"{self.name.decode()} got no answer")

    def send(self, kind: int, body: bytes) -> None:
        self.request = message(kind, body)
        self.channel.send(self.request)

    def expect(self, kind: int) -> bytes:
        while True:
            answer: bytes = self.complete(lambda: self.channel.recv(2048),
                                          lambda: self.channel.send(self.request))
            if answer[1] in (CONNACK, SUBACK) and answer[-1] != 0:
                raise ConnectionError(f"{self.name.decode()} was refused: {answer.hex()}")
            if answer[1] == kind:  # any other answers a repeated request
                return answer[2:]

    def steps_to_sleep(self) -> list[tuple[int, bytes, int]]:
        """Each request, and the type of its answer."""
        topic = b"sensors/" + self.name
        return [(CONNECT, struct.pack(">BBH", WILL, 1, 60) + self.name, WILLTOPICREQ),
                (WILLTOPIC, bytes([QOS_1]) + topic + b"/state", WILLMSGREQ),
                (WILLMSG, b"offline", CONNACK),
                (SUBSCRIBE, struct.pack(">BH", QOS_1, 1) + topic + b"/set", SUBACK),
                (DISCONNECT, struct.pack(">H", SLEEP_SECONDS), DISCONNECT)]

    def wake(self) -> bytes:
        """The payload of the first message that waits."""
        self.send(PINGREQ, self.name)
        return self.expect(PUBLISH)[5:]


def fall_asleep(sensors: Sequence[Sensor]) -> None:
    """With a will, and a subscription to sensors/NAME/set. In step, so that they share syncs."""
    for step in zip(*(sensor.steps_to_sleep() for sensor in sensors)):
        for sensor, (kind, body, _) in zip(sensors, step):
            sensor.send(kind, body)
        for sensor, (_, _, answer) in zip(sensors, step):
            sensor.expect(answer)
