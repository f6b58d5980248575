"""Attacks before and at CONNECT: no CONNECT, slow CONNECT, floods, takeovers, exhaustion."""

import random
import re
import time
import unittest

from lib import mqtt_wire as wire
from lib.attack import SMALL_STORES, AttackCase, counted
from lib.broker import Broker
from lib.case import quorate_only
from lib.client import Client, Closed
from lib.file_broker import FileBroker
from lib.properties import encode_one
from lib.transport import Stream, Timeout, WebSocket, open_tcp
from lib.wait import wait_until


class BeforeConnect(AttackCase):
    # Some of the damaged packets are good ones: their sessions end soon, and what the stores keep
    # of them by their own options is not counted.
    options = {"limits.connect_timeout": "4s", "mqtt.session_expiry_max": "1s",
               "storage.write_buffer": "4MiB", "storage.flush_log_bytes": "8MiB"}
    transports = ("tcp", "tls", "ws", "wss")

    def open(self, transport):
        """A client whose connection is there, but neither TLS nor HTTP has begun on it."""
        client = Client(open_tcp("127.0.0.1", self.broker.ports[transport]))
        self.addCleanup(client.close)
        return client

    @counted("protocol_errors", reason="first_packet_not_connect")
    def test_garbage_and_other_first_packets(self):
        rng = random.Random(7)

        def step(n):
            data = (bytes(rng.getrandbits(8) for _ in range(rng.randint(1, 200))) if n % 2
                    else wire.publish("a", b"x" * 100))
            client = self.throw(data)
            client.stream.finish_sending()
            self.assertTrue(self.swallow(client))
            client.close()
        self.attack(step)

    @counted("protocol_errors", reason="packet_too_large")
    def test_a_huge_declared_length_costs_nothing(self):
        clients = []

        def step(n):
            if n < 500:
                clients.append(self.throw(b"\x10\xff\xff\xff\x7f\0\4MQTT\5"))
            else:
                self.let_pair_go_on(1)
        self.attack(step, 5)
        for client in clients:
            self.assertTrue(self.swallow(client), "not closed")
            client.close()

    def test_a_connect_above_64_kib_is_refused(self):
        client = self.throw(wire.connect("x", props={"user_property": [("k", "v" * 65000)] * 2}))
        self.assertTrue(self.swallow(client))

    @counted("connects", result="timeout")
    def test_connections_that_drip_or_say_nothing_are_closed_in_time(self):
        self.attack(self.drip)

    def drip(self, _):
        hello = b"\x16\x03\x01\x02\x00\x01"  # of TLS
        firsts = {"tcp": wire.connect("y" * 40), "tls": hello, "ws": b"GET /mqtt", "wss": hello}
        silent = [self.open(transport) for transport in firsts for _ in range(25)]
        drip = [(self.open(transport), data) for transport, data in firsts.items()
                for _ in range(25)]
        for n in range(6):
            for client, data in drip:
                client.offer(data[n:n + 1])
            self.let_pass(0.3)
        for client in silent + [client for client, _ in drip]:
            self.assertTrue(self.swallow(client), "not closed")
            client.close()

    def test_tls_and_http_take_their_time_from_that_for_connect(self):
        clients = {transport: self.open(transport) for transport in self.transports}
        silent = self.open("tcp")
        self.let_pass(2)  # of four seconds
        context = self.broker.certificates.client_context()
        for transport, client in clients.items():
            if transport in ("tls", "wss"):
                client.stream = Stream(context.wrap_socket(client.stream.sock,
                                                           server_hostname="localhost"))
            if transport in ("ws", "wss"):
                client.stream = WebSocket(client.stream)
        self.let_pass(3.3)
        # A broker that was held up may read a CONNECT before it looks at its timers.
        self.assertTrue(self.swallow(silent), "not closed")
        for transport, client in clients.items():
            with self.subTest(transport=transport):
                try:
                    client.send(wire.connect("late"))
                except OSError:
                    pass
                self.assertTrue(self.swallow(client), "not closed")

    def test_malformed_connects_of_every_kind(self):
        rng, good = random.Random(11), wire.connect(
            "victim", will={"topic": "w", "payload": b"p", "qos": 1,
                            "props": {"will_delay": 3, "user_property": [("a", "b")]}},
            username="u", password=b"p", props={"session_expiry": 10, "receive_maximum": 3})

        def step(_):
            data = bytearray(good)
            for _ in range(rng.randint(1, 3)):
                data[rng.randrange(2, len(data))] = rng.getrandbits(8)
            client = self.throw(bytes(data))
            client.stream.finish_sending()
            self.swallow(client)
            client.close()
        self.attack(step)


@quorate_only
class Flood(AttackCase):
    options = {"limits.connect_rate_per_address": "20/s"}

    def test_a_connect_flood_is_limited_per_address(self):
        accepted, crowd = 0, 40

        def step(_):
            """So many at once, before any of them is answered."""
            nonlocal accepted
            clients = []
            for _ in range(crowd):
                try:
                    clients.append(self.throw(wire.connect("")))
                except ConnectionError:  # refused before connect() returned
                    continue
            for client in clients:
                try:
                    accepted += client.read_packet().code == 0
                except (Closed, ConnectionError):
                    pass
                client.close()
        started = time.monotonic()
        count = self.attack(step, 10)
        seconds = time.monotonic() - started
        self.assertLessEqual(accepted, 20 * (seconds + 1) * 2 + 10)
        self.wait_for(lambda: self.broker.metric(
            "quorate_throttled_total", limit="connect_rate_per_address") or step(count), "a limit")


class Takeovers(AttackCase):
    options = {"limits.takeover_rate": "10/min"}

    @counted("throttled", limit="takeover_rate")
    def test_client_id_ping_pong_is_obeyed_then_slowed(self):
        client_id, held = self.new_id(), []

        def taken():
            return self.broker.metric("quorate_session_takeovers_total")

        def step(_):
            client = self.throw(wire.connect(client_id))
            try:
                client.read_packet(0.5)
            except (Closed, Timeout):
                pass
            held.append(client)
            if len(held) > 20:
                held.pop(0).close()
        began = time.monotonic()
        count = self.attack(step, 10)
        self.wait_for(lambda: taken() >= 5 or step(count), "it is obeyed")
        self.assertLess(taken(), 20 + (time.monotonic() - began) / 6)
        self.wait_for(lambda: self.broker.metric("quorate_throttled_total", limit="takeover_rate")
                      or step(count), "it is slowed")
        for client in held:
            client.close()


@quorate_only
class Sessions(AttackCase):
    options = {**SMALL_STORES, "limits.max_sessions": 40}

    @counted("throttled", limit="max_sessions")
    def test_a_flood_of_durable_sessions_is_refused_with_0x97(self):
        codes, prefix = [], self.new_id()
        for n in range(60):
            client = self.throw(wire.connect(f"{prefix}-{n}", clean=False,
                                             props={"session_expiry": 600}))
            codes.append(client.read_packet().code)
            client.close()
        self.assertIn(0x97, codes)
        self.assertEqual(set(codes), {0, 0x97})
        self.assertLessEqual(codes.count(0), 40)

        def step(n):
            with self.throw(wire.connect(f"{prefix}-more-{n}", clean=False,
                                         props={"session_expiry": 600})) as attacker:
                self.assertEqual(attacker.read_packet().code, 0x97)
        self.attack(step)
        self.client(client_id=f"{prefix}-{codes.index(0)}", clean=True).disconnect()

        def retry():
            client = self.throw(wire.connect(f"{prefix}-again", clean=False,
                                             props={"session_expiry": 1}))
            code = client.read_packet().code
            client.close()
            return code == 0
        self.wait_for(retry, "room again after a session has ended")


class Wills(AttackCase):
    options = SMALL_STORES

    @counted("connects", result="not_authorized")
    def test_bad_will_properties_and_topics_are_refused_at_connect(self):
        for will, code in (({"topic": "$SYS/x", "payload": b""}, (0x87, 0x90)),
                           ({"topic": "a/#", "payload": b""}, (0x81, 0x82, 0x90)),
                           ({"topic": "", "payload": b""}, (0x81, 0x82, 0x90)),
                           ({"topic": "w", "payload": b"", "props": encode_one("topic_alias", 1)},
                            (0x81, 0x82)),
                           ({"topic": "w" * 5000, "payload": b""}, (0x90, 0x95))):
            with self.subTest(will=str(will)[:40]):
                self.assert_connect_refused(wire.connect(self.new_id(), will=will), code)

    @counted("wills_published")
    def test_a_bomb_of_delayed_wills_goes_off_without_harm(self):
        topic = self.topic()
        reader = self.client()
        reader.subscribe(topic, qos=1)

        def step(_):
            for _ in range(200):
                client = self.throw(wire.connect("", will={
                    "topic": topic, "payload": b"b" * 1000, "qos": 1,
                    "props": {"will_delay": 1}}, props={"session_expiry": 5}))
                client.read_packet()
                client.abort()
            self.assertEqual(len(reader.messages(200)), 200)
        self.attack(step)


class TooManyFiles(AttackCase):
    options = {**SMALL_STORES, "limits.fd_reserve": 64}

    @classmethod
    def setUpClass(cls):
        cls.broker = Broker(cls.options, file_limit=400)
        cls.addClassCleanup(cls.broker.stop)
        cls.broker.start()

    def test_descriptor_exhaustion_pauses_accepting_and_harms_nobody(self):
        def paused():
            return self.broker.metric("quorate_throttled_total", limit="fd_reserve")

        def step(_):
            before = paused()
            crowd = [self.throw(wire.connect(self.new_id())) for _ in range(500)]
            self.wait_for(lambda: paused() > before, "accepting pauses")
            self.let_pair_go_on(20)
            self.assertLess(self.broker.open_files(), 400)
            self.assertEqual(self.broker.http("/healthz")[0], 200)
            for client in crowd:
                client.close()
            self.client().disconnect()
        self.attack(step)


class Hoarders(AttackCase):
    options = {**SMALL_STORES, "mqtt.max_packet_size": "16MiB"}
    memory_slack = 128 << 20
    pair_may_wait = True  # from 70 percent on every PUBLISH does

    @classmethod
    def setUpClass(cls):
        cls.broker = FileBroker(cls.options)
        cls.addClassCleanup(cls.broker.stop)
        cls.broker.start()

    def test_who_fills_memory_with_unfinished_packets_is_closed_and_the_pair_is_not(self):
        self.broker.reload(limits__memory_high_water=2 * self.base_memory)
        unfinished = wire.publish("t", b"h" * (8 << 20))[:-1]

        def shed():
            return self.broker.metric("quorate_disconnects_total", reason="memory_pressure")

        def step(_):
            before = shed()
            crowd = [self.client() for _ in range(self.base_memory // len(unfinished) + 1)]
            for client in crowd:
                client.offer(unfinished)
            self.watch_memory()
            self.wait_for(lambda: shed() > before, "some of them are closed")
            for client in crowd:
                client.abort()
            self.let_pair_go_on(20)
        self.attack(step)


@quorate_only
class MemoryPressure(unittest.TestCase):
    def test_under_memory_pressure_connects_are_refused_with_0x89(self):
        broker = FileBroker()
        self.addCleanup(broker.stop)
        broker.start()
        broker.reload(limits__memory_high_water=broker.resident_bytes())

        def refused():
            client = broker.client()
            try:
                return client.connect("c").code == 0x89
            finally:
                client.close()
        wait_until(refused, "a CONNECT is refused")
        self.assertEqual(broker.http("/healthz")[0], 200)


class Logs(AttackCase):
    options = {**SMALL_STORES, "log.lines_per_second": 100}

    def told(self):
        """The lines about clients that were sent away, and how many more were suppressed."""
        cause = "connection closed: protocol error"
        lines = [line for line in self.broker.lines if cause in line]
        counts = [re.search(r"lines suppressed.* lines=(\d+)", line) for line in lines]
        return ([line for line, count in zip(lines, counts) if not count],
                sum(int(count[1]) for count in counts if count))

    @counted("log_suppressed")
    def test_client_text_is_escaped_and_repeated_lines_are_limited(self):
        def step(_):
            crowd = [self.throw(wire.connect(f"{n}evil\n2026-01-01 forged line\x1b[31m", version=4)
                                + b"\xf0\x00", 4) for n in range(600)]
            for client in crowd:
                self.assertIsNone(client.wait_closed())
                client.close()
        began = time.monotonic()
        closed = 600 * self.attack(step)
        self.wait_for(lambda: len(self.told()[0]) + self.told()[1] == closed,
                      lambda: f"a line or a count for each: {self.told()}")
        lines = self.told()[0]
        for line in lines:
            self.assertIn("evil\\u000a2026-01-01 forged line\\u001b[31m", line)
        self.assertFalse([line for line in self.broker.lines
                          if line.startswith("2026-01-01 forged") or "\x1b" in line])
        # A hundred in each second of the clock that the time since then has a part of.
        self.assertLessEqual(len(lines), 100 * (int(time.monotonic() - began) + 2))


if __name__ == "__main__":
    unittest.main()
