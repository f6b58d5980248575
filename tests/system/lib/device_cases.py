"""What ordinary devices do, with default options: the same tests for one node and for three.

OneNode and ThreeNodes say how the nodes are started. A test uses the first node and the last.
"""

import os
import signal
import tempfile
import time
import unittest
from typing import Any, Optional

from lib import mqtt_wire as wire
from lib.backlog_cases import NO_RETAINED
from lib.broker import CALM, SANITIZED, Broker
from lib.case import quorate_only
from lib.client import Client
from lib.fleet import connect_fleet
from lib.nodes import Nodes
from lib.users import ctl, hashed
from lib.wait import wait_until

# An empty value keeps the default.
DEFAULTS = {option: "" for option in CALM}
# Control characters of C0, DEL and C1, and non-characters of each kind.
DISALLOWED = ("\x01", "\n", "\x1f", "\x7f", "\x85", "\ufdd0", "\uffff", "\U0001fffe")
PACKET_MAX = 3 << 20
PATIENCE = 300.0
FLEET = 2000


class Devices:
    """A namespace, so that the base classes are not collected as tests."""

    class Case(unittest.TestCase):
        nodes: list[Broker]

        def launch(self, options: dict[str, Any], transports: tuple[str, ...]) -> list[Broker]:
            raise NotImplementedError

        def start(self, options: Optional[dict[str, Any]] = None,
                  transports: tuple[str, ...] = ("tcp",)) -> None:
            self.nodes = self.launch({**DEFAULTS, **(options or {})}, transports)

        def restart(self, options: Optional[dict[str, Any]] = None) -> None:
            for node in self.nodes:
                node.kill()
            for node in self.nodes:
                node.options.update(options or {})
                node.launch()
            for node in self.nodes:
                node.await_ready()
            wait_until(lambda: all(node.http("/readyz")[0] == 200 for node in self.nodes),
                       "all nodes are ready", PATIENCE)

        def attempt(self, client_id: str, version: int = 5, at: int = 0, **options: Any) -> Client:
            client: Client = self.nodes[at].client(version)
            self.addCleanup(client.close)
            client.deadline = PATIENCE
            client.connect(client_id, **options)
            return client

        def client(self, client_id: str, version: int = 5, at: int = 0, **options: Any) -> Client:
            client = self.attempt(client_id, version, at, **options)
            self.assertEqual(client.connack.code, 0)
            return client

        def durable(self, client_id: str, at: int = 0) -> Client:
            return self.client(client_id, at=at, clean=False, keep_alive=3600,
                               props={"session_expiry": 3600})

        def password_file(self, text: str) -> dict[str, Any]:
            return {"auth.password_file": self.file(text)}

        def file(self, text: str) -> str:
            folder = tempfile.TemporaryDirectory()
            self.addCleanup(folder.cleanup)
            path = os.path.join(folder.name, "file")
            with open(path, "w", encoding="utf-8") as out:
                out.write(text)
            return path

    class ControlCharacters(Case):
        def test_they_are_refused_and_an_absent_subscriber_gets_the_rest(self) -> None:
            self.start()
            away = self.durable("away", at=-1)
            away.subscribe("a/#", qos=1)
            away.disconnect()
            for n, bad in enumerate(DISALLOWED):
                with self.subTest(character=ascii(bad)):
                    self.check_refused(n, f"x{bad}y")
            good = "a/\u00a0\u00e4 \ufeff\ufffd\U0001f600"
            self.client("good").publish(good, b"\x01", qos=1, props={"correlation_data": b"\x01"})
            self.assertEqual(self.durable("away", at=-1).message().topic, good)

        def check_refused(self, n: int, text: str) -> None:
            messages: list[tuple[str, dict[str, Any], int]] = [
                ("a/" + text, {}, 0x90), ("a/p", {"content_type": text}, 0x81),
                ("a/p", {"response_topic": text}, 0x81),
                ("a/p", {"user_property": [(text, "v")]}, 0x81),
                ("a/p", {"user_property": [("k", text)]}, 0x81)]
            for k, (topic, props, code) in enumerate(messages):
                client = self.client(f"p{n}-{k}")
                client.send(wire.publish(topic, b"bad", qos=1, packet_id=1, props=props))
                self.assertEqual(client.wait_closed().code, code)
                will = {"topic": topic, "payload": b"bad", "qos": 1, "props": props}
                self.assertEqual(self.attempt(f"w{n}-{k}", will=will).connack.code, code)
            old = self.client(f"old{n}", 4)
            old.send(wire.publish("a/" + text, b"bad", qos=1, packet_id=1, version=4))
            old.wait_closed()
            for k, each in enumerate(("b/" + text, f"$share/{text}/b")):
                client = self.client(f"s{n}-{k}")
                client.send(wire.subscribe(1, [(each, 0)]))
                self.assertEqual(client.wait_closed().code, 0x8F)

        def test_an_option_allows_them_and_what_is_stored_stays_until_it_is_removed(self) -> None:
            self.start({"mqtt.allow_control_characters": True})
            topic = "a/x\x01y"
            away = self.durable("away")
            self.assertEqual(list(away.subscribe(topic, qos=1).codes), [1])
            away.disconnect()
            self.client("writer", at=-1).publish(topic, b"kept", qos=1, retain=True)
            self.restart({"mqtt.allow_control_characters": ""})
            back = self.durable("away")
            self.assertEqual(back.message().topic, topic)
            self.assertEqual(list(back.unsubscribe(topic).codes), [0])
            code, _, complaint = ctl(self.nodes[0], "retained", "delete", topic, "--yes")
            self.assertEqual(code, 0, complaint)
            self.assertNotEqual(ctl(self.nodes[0], "retained", "get", topic)[0], 0)

    class LargePackets(Case):
        def test_packets_of_3_mib_are_delivered_queued_and_retained(self) -> None:
            self.start()
            away = self.durable("away", at=-1)
            # A replay of retained messages that the disconnect cuts short would go on later.
            away.subscribe(("big/#", NO_RETAINED | 2))
            away.disconnect()
            live = self.client("live", at=-1)
            live.subscribe("big/#", qos=2)
            writer = self.durable("writer")
            self.assertEqual(writer.connack.props["maximum_packet_size"], PACKET_MAX)
            sent = {}
            for qos in (0, 1, 2):
                topic = f"big/{qos}"
                probe = wire.publish(topic, bytes(PACKET_MAX), qos=qos, packet_id=qos or None)
                sent[topic] = os.urandom(2 * PACKET_MAX - len(probe))
                writer.publish(topic, sent[topic], qos=qos, retain=True)
                self.assertTrue(live.message().payload == sent[topic])
            writer.offer(wire.publish("big/0", sent["big/0"] + b"!"))
            self.assertEqual(writer.wait_closed().code, 0x95)
            self.restart()
            back = self.durable("away")
            for topic in ("big/1", "big/2"):
                self.assertTrue(back.message().payload == sent[topic])
            late = self.client("late", at=-1)
            late.subscribe("big/#", qos=1)
            self.assertTrue({each.topic: each.payload for each in late.messages(3)} == sent)

    class KeepAlive(Case):
        def test_the_keep_alive_of_version_3_and_sessions_without_expiry_are_honoured(self) -> None:
            self.start({"mqtt.server_keep_alive": "1s"})
            old = [self.client(f"k{n}", 4, keep_alive=n, clean=False) for n in (0, 7200)]
            new = self.client("new", keep_alive=0, props={"session_expiry": 0xFFFFFFFF})
            self.assertEqual(new.connack.props["server_keep_alive"], 1)
            self.assertNotIn("session_expiry", new.connack.props)
            self.assertEqual(new.wait_closed().code, 0x8D)
            for client in old:
                client.ping()

        def test_tcp_keepalive_watches_the_clients_that_have_no_keep_alive(self) -> None:
            self.start()
            silent = self.client("silent", 4, keep_alive=0)
            sleeper = self.client("sleeper", 4, keep_alive=7200)
            wait_until(lambda: self.keepalive_timer(silent) is not None, "its timer runs")
            self.assertLessEqual(self.keepalive_timer(silent) or 0, 300)
            self.assertIsNone(self.keepalive_timer(sleeper))

        def keepalive_timer(self, client: Client) -> Optional[float]:
            """Seconds until the kernel probes the client from the broker's end; None: never."""
            ends = (f":{self.nodes[0].ports['tcp']:04X}",
                    f":{client.stream.sock.getsockname()[1]:04X}")
            with open("/proc/net/tcp", encoding="ascii") as table:
                rows = [line.split() for line in table]
            timer = next(row[5] for row in rows if (row[1][-5:], row[2][-5:]) == ends)
            kind, when = timer.split(":")
            return int(when, 16) / os.sysconf("SC_CLK_TCK") if kind == "02" else None

    class ManySubscriptions(Case):
        def start(self, options: Optional[dict[str, Any]] = None,
                  transports: tuple[str, ...] = ("tcp",)) -> None:
            # A sanitized server can need more than the default for so many filters.
            patient = {"mqtt.publish_timeout": "2m"} if SANITIZED else {}
            super().start({**patient, **(options or {})}, transports)

        def check_subscribed(self, client: Client, filters: list[str], at: int = -1) -> None:
            """Of the first, the last and some between."""
            writer = self.client("writer", at=at)
            for topic in [*filters[::len(filters) // 7], filters[-1]]:
                writer.publish(topic.replace("+", "x"), topic.encode(), qos=1)
                self.assertEqual(client.message().payload.decode(), topic)

        def test_100000_in_one_packet_of_a_memory_session(self) -> None:
            self.start()
            client = self.client("many", keep_alive=0)
            filters = [f"plant/{n}/{'+' if n % 1000 == 0 else 'state'}" for n in range(100_000)]
            self.assertEqual(set(client.subscribe(*filters, qos=1).codes), {1})
            self.assertEqual(list(client.subscribe("one/more", filters[5], qos=1).codes), [0x97, 1])
            self.check_subscribed(client, filters)
            self.assertEqual(set(client.unsubscribe(*filters[::2]).codes), {0})
            self.assertEqual(list(client.unsubscribe(*filters[:2]).codes), [0x11, 0])
            self.check_subscribed(client, filters[3::2])

        def test_100000_in_a_packet_of_3_mib_are_resumed_whole_after_a_restart(self) -> None:
            self.start()
            client = self.durable("many")
            filters = [f"plant/{n:016}/state" for n in range(100_000)]
            self.assertEqual(set(client.subscribe(*filters, qos=1).codes), {1})
            self.assertEqual(list(client.subscribe("one/more").codes), [0x97])
            self.restart()
            client = self.durable("many", at=-1)
            self.assertTrue(client.connack.session_present)
            self.check_subscribed(client, filters, at=0)
            self.assertEqual(set(client.unsubscribe(*filters).codes), {0})

        def test_packets_keep_their_order_behind_a_large_one(self) -> None:
            self.start()
            filters = [f"t/{n}" for n in range(10_000)]
            for client in (self.client("memory"), self.durable("durable")):
                client.send(wire.subscribe(1, [(each, 0x20) for each in filters])
                            + wire.unsubscribe(2, [filters[-1]]))
                both = (client.receive(), client.receive())
                answers = {each.kind: set(each.codes) for each in both}
                self.assertEqual(answers, {wire.SUBACK: {0}, wire.UNSUBACK: {0}})
                self.assertEqual(list(client.unsubscribe(*filters[-2:]).codes), [0, 0x11])

        def test_changed_access_rules_reach_the_last_of_many(self) -> None:
            allow = 'rules:\n  - {allow: [publish, subscribe], topic: "t/#"}\n'
            path = self.file(allow)
            self.start({"auth.acl": path, "auth.suspend_for": "1s"})
            filters = [(f"t/{n:05}", 0x20) for n in range(10_000)]
            clients = (self.client("memory"), self.durable("durable"))
            for client in clients:
                self.assertEqual(set(client.subscribe(*filters).codes), {0})
            with open(path, "w", encoding="utf-8") as out:
                out.write(allow.replace("rules:", "rules:\n  - {deny: subscribe, topic: t/09999}"))
            self.nodes[0].process.send_signal(signal.SIGHUP)
            for client in clients:
                self.assertEqual(client.wait_closed().code, 0x87)
            codes = self.durable("durable").unsubscribe("t/09998", "t/09999").codes
            self.assertEqual(list(codes), [0, 0x11])

    class Fleets(Case):
        def test_an_old_password_locks_out_nobody_else_and_guessing_stays_bounded(self) -> None:
            self.start(self.password_file(hashed("fleet", "right")))

            def code(client_id: str, password: bytes) -> int:
                client = self.attempt(client_id, username="fleet", password=password)
                client.close()
                return int(client.connack.code)
            for n in range(40):
                self.assertIn(code("stale", b"old"), (0x86, 0x8A))
                self.assertEqual(code(f"good{n}", b"right"), 0)
            began = time.monotonic()
            codes = [code("guesser", b"guess%d" % n) for n in range(40)]
            self.assertEqual(set(codes), {0x86, 0x8A})
            self.assertLessEqual(codes.count(0x86), 11 + (time.monotonic() - began) / 6)

        def test_all_devices_behind_one_address_get_in_at_the_first_try(self) -> None:
            self.start()
            packets = [wire.connect(f"d{n}") for n in range(FLEET)]
            self.assertEqual(connect_fleet(self.nodes[0].ports["tcp"], packets), {0: FLEET})

        def test_also_with_a_password_and_tls(self) -> None:
            # One process computes the handshakes of all devices, on a machine that may be busy.
            self.start({**self.password_file(hashed("fleet", "right")),
                        "limits.connect_timeout": "2m"}, ("tcp", "tls"))
            node = self.nodes[0]
            packets = [wire.connect(f"d{n}", username="fleet", password=b"right")
                       for n in range(FLEET)]
            outcome = connect_fleet(node.ports["tls"], packets, node.certificates.client_context())
            self.assertEqual(outcome, {0: FLEET})


@quorate_only
class OneNode(Devices.Case):
    def launch(self, options: dict[str, Any], transports: tuple[str, ...]) -> list[Broker]:
        broker = Broker(options, transports)
        self.addCleanup(broker.stop)
        return [broker.start()]


@quorate_only
class ThreeNodes(Devices.Case):
    def launch(self, options: dict[str, Any], transports: tuple[str, ...]) -> list[Broker]:
        nodes = Nodes(3, options, transports)
        self.addCleanup(nodes.stop)
        return list(nodes.start())
