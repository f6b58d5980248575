"""Attacks by who guesses, keeps silent, or knocks where only others may, beside an honest pair."""

import base64
import hashlib
import os
import ssl
import struct
import tempfile
import time
import unittest
from unittest import mock

from lib import mqtt_wire as wire
from lib import transport
from lib.attack import AttackCase, counted
from lib.case import quorate_only
from lib.certs import make_authority, make_leaf
from lib.client import Closed
from lib.file_broker import FileBroker
from lib.ports import free_port
from lib.wait import DEADLINE


class Guessing(AttackCase):
    @classmethod
    def setUpClass(cls):
        folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(folder.cleanup)
        users = os.path.join(folder.name, "users")
        # Guesses have to outrun the refill of their bucket, so the hash is a cheap one.
        salt = b"twelve bytes"
        key = hashlib.pbkdf2_hmac("sha512", b"a", salt, 101)
        with open(users, "wb") as out:
            out.write(b"alice:$7$101$%s$%s\n" % (base64.b64encode(salt), base64.b64encode(key)))
        cls.options = {"auth.password_file": users, "auth.allow_anonymous": True}
        super().setUpClass()

    @counted("throttled", limit="auth_failure_rate")
    def test_ten_guesses_a_minute_are_the_most(self):
        codes, began = [], time.monotonic()

        def step(n):
            client = self.throw(wire.connect(f"guess{n}", username="alice",
                                             password=b"guess%d" % n))
            codes.append(client.read_packet().code)
            client.close()
        self.attack(step)
        self.wait_for(lambda: 0x8A in codes or step(len(codes)), "a guess is refused unseen")
        self.assertEqual(set(codes), {0x86, 0x8A})
        self.assertLessEqual(codes.count(0x86), 11 + (time.monotonic() - began) / 6)
        self.assert_memory_bounded()


class Silence(AttackCase):
    options = {"mqtt.max_keep_alive": "2s"}

    @counted("keepalive_timeouts")
    def test_who_asks_for_the_longest_keep_alive_or_none_is_closed_when_silent(self):
        self.attack(self.fall_silent)

    def fall_silent(self, _):
        crowd = []
        for n in range(60):
            version = 4 + n % 2
            client = self.throw(wire.connect(f"silent{n}", version=version,
                                             keep_alive=0xFFFF * (n % 3 > 0)), version)
            self.assertEqual(client.read_packet().code, 0)
            crowd.append(client)
        for client in crowd:
            self.assert_closed(client, 0x8D)
            client.close()


class Members(AttackCase):
    options = {"mqtt.max_inflight": 4}

    def test_a_member_that_never_acknowledges_holds_its_window_and_no_more(self):
        topic = self.topic()
        lazy, good, writer = self.client(), self.client(), self.client()
        for member in (lazy, good):
            member.subscribe(f"$share/g/{topic}", qos=1)
        sent = {b"%d" % n for n in range(60)}
        for payload in sorted(sent):
            self.assertEqual(writer.publish(topic, payload, qos=1).code, 0)
        got = {each.payload for each in good.messages(56)}

        def step(n):
            self.assertEqual(writer.publish(topic, f"more {n}", qos=1).code, 0)
            self.assertEqual(good.message().payload, b"more %d" % n)
        self.attack(step)
        lazy.abort()
        got |= {each.payload for each in good.messages(60 - len(got))}
        self.assertEqual(got, sent)


@quorate_only
class Frames(AttackCase):
    transports = ("tcp", "ws")

    @counted("protocol_errors", reason="websocket")
    def test_frames_that_are_compressed_text_or_unmasked_end_their_connection(self):
        bomb = b"\xff" * 60_000

        def step(n):
            client = self.broker.client(5, "ws")
            opcode, masked, reserved = ((transport.BINARY, True, 4), (transport.TEXT, True, 0),
                                        (transport.BINARY, False, 0))[n % 3]
            try:
                client.stream.send_frame(opcode, bomb, masked=masked, reserved=reserved)
            except OSError:
                pass  # closed before it had read all
            self.assertTrue(self.swallow(client), "not closed")
            client.close()
        self.attack(step)
        self.assert_memory_bounded()


@quorate_only
class Handshakes(AttackCase):
    transports = ("tcp", "tls")
    options = {"limits.max_tls_handshakes": 16}

    @classmethod
    def setUpClass(cls):
        cls.broker = FileBroker(cls.options, cls.transports)
        cls.addClassCleanup(cls.broker.stop)
        cls.broker.start()

    @counted("tls_handshake_failures")
    def test_a_flood_of_hellos_that_each_cost_a_signature_holds_up_nobody(self):
        out = ssl.MemoryBIO()
        with self.assertRaises(ssl.SSLWantReadError):
            self.broker.certificates.client_context().wrap_bio(
                ssl.MemoryBIO(), out, server_hostname="localhost").do_handshake()
        hello = out.read()

        def step(_):
            crowd = [transport.open_tcp("127.0.0.1", self.broker.ports["tls"]) for _ in range(8)]
            for stream in crowd:
                stream.send(hello)
            for stream in crowd:
                self.assertEqual(stream.recv(time.monotonic() + DEADLINE)[:1], b"\x16")
                stream.close()
        self.attack(step, 0.5)

    @counted("throttled", limit="max_tls_handshakes")
    def test_handshakes_that_nobody_ends_keep_others_out_for_their_time_alone(self):
        # The short time is set only here, because honest clients have to meet it too.
        self.addCleanup(self.broker.reload, limits__connect_timeout="10s")
        self.broker.reload(limits__connect_timeout="2s")
        held = []
        for _ in range(32):
            held.append(transport.open_tcp("127.0.0.1", self.broker.ports["tls"]))
            held[-1].send(b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03")
        self.attack(lambda _: self.let_pair_go_on(1))
        self.client(transport_name="tls").ping()
        for stream in held:
            stream.close()
        self.assert_memory_bounded()


@quorate_only
class LinkPort(AttackCase):
    """Where only nodes may speak."""

    @classmethod
    def setUpClass(cls):
        folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(folder.cleanup)
        authority = make_authority(folder.name)
        cert, key = make_leaf(folder.name, "n1", authority, "URI:quorate:///name/n1")
        cls.port = free_port()
        cls.options = {"cluster.listen": f"127.0.0.1:{cls.port}", "cluster.shards": 4,
                       "node.name": "n1", "cluster.tls.cert": cert, "cluster.tls.key": key,
                       "cluster.tls.ca": authority[0]}
        # At thousands of connections a second, the freed pages that jemalloc keeps for reuse exceed
        # the bound. The broker returns those under pressure, so only memory in use counts here.
        with mock.patch.dict(os.environ, MALLOC_CONF="dirty_decay_ms:0,muzzy_decay_ms:0"):
            super().setUpClass()

    @counted("tls_handshake_failures", reason="protocol")
    def test_streams_that_are_opened_and_reset_and_nonsense_harm_nobody(self):
        def frame(kind, flags, stream, payload):
            return (struct.pack(">I", len(payload))[1:] + bytes((kind, flags))
                    + struct.pack(">I", stream) + payload)
        rapid = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0, b"")
        for stream in range(1, 2001, 2):
            rapid += frame(1, 5, stream, b"\x83\x86\x84\x41\x01a")
            rapid += frame(3, 0, stream, struct.pack(">I", 8))

        def step(n):
            stream = transport.open_tcp("127.0.0.1", self.port)
            try:
                stream.send(rapid if n % 2 else wire.connect("node") * 50)
                stream.finish_sending()
                while stream.recv(time.monotonic() + 5):
                    pass
            except (Closed, OSError, transport.Timeout):
                pass
            stream.close()
        self.attack(step)
        self.assert_memory_bounded()


if __name__ == "__main__":
    unittest.main()
