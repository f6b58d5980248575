"""The remote broker of a bridge, played packet by packet by the test."""

import socket
import struct

from lib import mqtt_wire as wire
from lib.client import Closed
from lib.properties import (decode_binary, decode_properties, decode_string, decode_varint,
                            encode_properties)
from lib.wait import DEADLINE


class ScriptedBroker:
    """Listens on loopback, with TLS if there is a `context`."""

    def __init__(self, context=None):
        self.context, self.peers = context, []
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.listener.settimeout(DEADLINE)
        self.port = self.listener.getsockname()[1]
        self.url = f"tls://localhost:{self.port}" if context else f"tcp://127.0.0.1:{self.port}"

    def accept(self):
        """The next connection, with its CONNECT read."""
        connection = self.listener.accept()[0]
        connection.settimeout(DEADLINE)
        if self.context:
            connection = self.context.wrap_socket(connection, server_side=True)
        self.peers.append(Peer(connection))
        return self.peers[-1].read_connect()

    def stop(self):
        self.listener.close()
        for peer in self.peers:
            peer.close()


class Peer:
    def __init__(self, connection):
        self.connection, self.buffer = connection, b""
        self.level = self.version = self.clean = self.keep_alive = self.client_id = None
        self.user = self.password = None

    def send(self, data):
        self.connection.sendall(data)

    def close(self):
        self.connection.close()

    def read(self):
        while True:
            whole, self.buffer = wire.split(self.buffer)
            if whole:
                return whole
            try:
                piece = self.connection.recv(65536)
            except ConnectionError:
                piece = b""
            if not piece:
                raise Closed
            self.buffer += piece

    def wait_closed(self):
        """The kinds of the packets before the end."""
        kinds = []
        try:
            while True:
                kinds.append(self.read()[0] >> 4)
        except Closed:
            return kinds

    def body(self, kind):
        whole = self.read()
        if whole[0] >> 4 != kind:
            raise AssertionError(f"expected {wire.NAMES[kind]}, got {whole[:80]!r}")
        return whole[decode_varint(whole, 1)[1]:]

    def expect(self, kind):
        packet = wire.parse(self.read(), self.version)
        if packet.kind != kind:
            raise AssertionError(f"expected {wire.NAMES[kind]}, got {packet}")
        return packet

    def read_connect(self):
        body = self.body(wire.CONNECT)
        self.level, flags, self.keep_alive = struct.unpack_from(">BBH", body, 6)
        self.version, self.clean = self.level & 0x7F, bool(flags & 2)
        at = decode_properties(body, 10, "connect")[1] if self.version == 5 else 10
        self.client_id, at = decode_string(body, at)
        if flags & 0x80:
            self.user, at = decode_string(body, at)
        if flags & 0x40:
            self.password = bytes(decode_binary(body, at)[0]).decode()
        return self

    def properties(self, props=None):
        return encode_properties(props) if self.version == 5 else b""

    def connack(self, code=0, present=False, props=None):
        self.send(wire.frame(wire.CONNACK, bytes([present, code]) + self.properties(props)))
        return self

    def filters(self, kind=wire.SUBSCRIBE, code=1):
        """Answers a SUBSCRIBE or UNSUBSCRIBE; returns its options by filter."""
        body, found = self.body(kind), {}
        at = 3 if self.version == 5 else 2
        while at < len(body):
            name, at = decode_string(body, at)
            found[name] = body[at] if kind == wire.SUBSCRIBE else None
            at += kind == wire.SUBSCRIBE
        self.send(wire.frame(kind + 1, body[:2] + self.properties() + bytes([code] * len(found))))
        return found

    def take(self, code=0):
        """The next PUBLISH, acknowledged if it has QoS 1."""
        packet = self.expect(wire.PUBLISH)
        if packet.qos == 1:
            self.send(wire.acknowledge(wire.PUBACK, packet.packet_id, code, version=self.version))
        return packet

    def give(self, topic, payload, packet_id=1):
        self.send(wire.publish(topic, payload, qos=1, packet_id=packet_id, version=self.version))
        return self.expect(wire.PUBACK)
