"""Client events and presence: the same tests for one node and for three."""

import datetime
import json
import os
import time
import urllib.error
import urllib.request
from typing import Any

from lib import mqtt_wire as wire
from lib.certs import Certificates
from lib.client import Client, Closed
from lib.connectors import ConnectorCase, metrics_with_a_connector
from lib.datagrams import UdpLink
from lib.mqttsn import SnClient, add_listeners
from lib.nodes import Node
from lib.ports import free_port
from lib.presence import EVENTS_ON, Event, Monitor, read_online
from lib.shards import named_for, shard_of
from lib.users import hashed
from lib.wait import DEADLINE, wait_until

DURABLE: dict[str, Any] = {"clean": False, "props": {"session_expiry": 3600}}
NOT_AUTHORIZED = 0x87
SHARDS = 4


def outline(events: list[Event]) -> list[str]:
    return [each["event"] + (f" {each['reason']}" if "reason" in each else "") for each in events]


class PresenceCase(ConnectorCase):
    """`self.monitor` has all events since the nodes started, so each test needs client IDs of its
    own. At the end of a test the events must obey G12, and nobody may be online."""

    options = EVENTS_ON
    monitor: Monitor

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        if not cls.own:
            cls.monitor = Monitor(lambda: list(cls.nodes)).begin()
            cls.addClassCleanup(cls.monitor.stop)

    def setUp(self) -> None:
        super().setUp()
        if self.own:
            self.monitor = Monitor(self.healthy).begin()
            self.addCleanup(self.monitor.stop)
        # These run after the test's clients have closed.
        self.addCleanup(self.await_consistency)
        self.addCleanup(self.await_online)

    def await_consistency(self) -> None:
        self.monitor.wait(lambda: not self.monitor.problems(), self.monitor.problems)

    def await_online(self, *client_ids: str) -> None:
        def listed() -> list[str] | None:
            online = read_online(self.healthy()[0])
            return None if online is None else sorted(online)
        wait_until(lambda: listed() == sorted(client_ids), lambda: f"online are {listed()}")

    def assert_outline(self, client_id: str, *expected: str, timeout: float = DEADLINE) -> None:
        self.assertEqual(outline(self.monitor.await_events(client_id, len(expected), timeout)),
                         list(expected))

    def assert_ended(self, client_id: str, reason: str) -> None:
        self.assert_outline(client_id, "connected", f"disconnected {reason}")

    def command(self, *arguments: str) -> str:
        code, out, errors = self.healthy()[0].ctl(*arguments)
        self.assertEqual(code, 0, errors)
        return str(out)

    def attempt(self, client_id: str, transport: str = "tcp", version: int = 5,
                **options: Any) -> Client:
        client: Client = self.nodes[-1].client(version, transport)
        self.addCleanup(client.close)
        client.connect(client_id, **options)
        return client

    def total(self, name: str, **labels: str) -> float:
        return float(sum(node.metric(name, **labels) for node in self.healthy()))


class Presence:
    """A namespace, so that the base classes are not collected as tests."""

    class Events(PresenceCase):
        options = {**EVENTS_ON, "events.notices": True, "auth.allow_anonymous": True,
                   "mqtt.allow_control_characters": True, "mqtt.max_client_id_bytes": "1KiB",
                   "limits.auth_failure_rate": "off"}

        @classmethod
        def prepare(cls, node: Node) -> None:
            users = os.path.join(node.home, "users")
            with open(users, "w", encoding="utf-8") as out:
                out.write(hashed("ann", "right"))
            node.options["auth.password_file"] = users
            node.certificates = Certificates(os.path.join(node.home, "tls"))
            node.transports = ("tcp", "tls", "ws")
            node.ports["http"] = free_port()
            add_listeners(node, {"sn": {}}).options["listeners"].append(
                {"url": f"http://127.0.0.1:{node.ports['http']}"})

        def sensor(self) -> SnClient:
            client = SnClient(UdpLink(self.nodes[-1].ports["sn"]), retry=DEADLINE)
            self.addCleanup(client.close)
            return client

        def post(self, topic: str) -> int:
            request = urllib.request.Request(
                f"http://127.0.0.1:{self.nodes[-1].ports['http']}/v1/publish",
                json.dumps({"topic": topic, "payload": "x", "qos": 1}).encode(),
                {"Content-Type": "application/json"})
            try:
                with urllib.request.urlopen(request, timeout=DEADLINE) as answer:
                    return int(answer.status)
            except urllib.error.HTTPError as error:
                with error:
                    return error.code

        def test_an_event_has_the_facts_of_its_connection(self) -> None:
            node, began = self.nodes[-1], time.time()
            client = self.attempt("pump", "tls", username="ann", password=b"right", keep_alive=77,
                                  **DURABLE)
            first, = self.monitor.await_events("pump", 1)
            self.assertEqual(first, {
                "event": "connected", "client_id": "pump", "user": "ann", "time": first["time"],
                "sequence": first["sequence"], "connection": first["sequence"],
                "node": f"n{node.number}", "listener": f"tls://127.0.0.1:{node.ports['tls']}",
                "address": f"127.0.0.1:{client.stream.sock.getsockname()[1]}", "protocol": "5.0",
                "keep_alive": 77, "session_expiry": 3600, "session_present": False, "late": False})
            self.assertLessEqual(began - 0.002,
                                 datetime.datetime.fromisoformat(first["time"]).timestamp())
            self.await_online("pump")
            client.disconnect()
            last = self.monitor.await_events("pump", 2)[1]
            self.assertEqual(last, {
                "event": "disconnected", "client_id": "pump", "user": "ann", "time": last["time"],
                "sequence": last["sequence"], "connection": first["sequence"],
                "reason": "disconnect"})
            self.await_online()
            for version, name in ((3, "3.1"), (4, "3.1.1")):
                self.attempt(f"v{version}", version=version)
                old, = self.monitor.await_events(f"v{version}", 1)
                self.assertEqual((old["protocol"], old["user"]), (name, None))

        def test_each_end_of_a_connection_has_its_reason(self) -> None:
            self.attempt("silent", keep_alive=1)
            for transport in ("tcp", "tls", "ws"):
                self.attempt(f"left-{transport}", transport).disconnect()
                self.attempt(f"reset-{transport}", transport).abort()
                self.attempt(f"closed-{transport}", transport).close()
                self.attempt(f"malformed-{transport}", transport).send(b"\x00\x00")
            self.attempt("with-will").disconnect(0x04)
            self.attempt("bad-frame", "ws").stream.send_frame(2, b"x", masked=False)
            os.write(self.attempt("bad-record", "tls").stream.sock.fileno(), b"no TLS record")
            self.attempt("greedy").send(
                wire.publish("t", props={"user_property": [("k", "v")] * 100}))
            self.attempt("forger", version=4).send(
                wire.publish("$events/client/x", qos=1, packet_id=1, version=4))
            self.attempt("kicked")
            self.command("client", "kick", "kicked")
            with self.nodes[-1].client() as tiny:
                tiny.send(wire.connect("tiny", props={"maximum_packet_size": 4}))
                tiny.wait_closed()
            expected = {"silent": "keep_alive", "with-will": "disconnect", "kicked": "kicked",
                        "bad-frame": "protocol_error", "bad-record": "protocol_error",
                        "greedy": "quota_exceeded", "forger": "not_authorized", "tiny": "refused"}
            for transport in ("tcp", "tls", "ws"):
                expected |= {f"left-{transport}": "disconnect",
                             f"reset-{transport}": "connection_lost",
                             f"closed-{transport}": "connection_lost",
                             f"malformed-{transport}": "protocol_error"}
            self.assertEqual({name: self.monitor.await_events(name, 2)[1]["reason"]
                              for name in expected}, expected)

        def test_a_takeover_ends_the_old_connection_first(self) -> None:
            self.client("twin", self.nodes[0], **DURABLE)
            self.client("twin", self.nodes[-1], **DURABLE)
            self.assert_outline("twin", "connected", "disconnected taken_over", "connected")
            self.assertTrue(self.monitor.of("twin")[2]["session_present"])

        def test_each_end_of_a_durable_session_has_its_reason(self) -> None:
            self.client("expired", props={"session_expiry": 1}).disconnect()
            self.client("disconnect", **DURABLE).disconnect(0, {"session_expiry": 0})
            self.client("clean_start", **DURABLE).disconnect()
            self.client("clean_start").disconnect()
            away = self.client("deleted", **DURABLE)
            away.subscribe("for/deleted", qos=1)
            away.disconnect()
            self.client("sender").publish("for/deleted", b"x", qos=1)
            self.command("session", "delete", "deleted", "--yes")
            start = "connected", "disconnected disconnect"
            for reason in ("expired", "disconnect", "deleted"):
                self.assert_outline(reason, *start, f"session_ended {reason}")
            self.assert_outline("clean_start", *start, "session_ended clean_start", *start)
            self.assertEqual(self.monitor.of("deleted")[2]["queued_messages"], 1)

        def test_an_mqttsn_client_is_offline_while_it_sleeps(self) -> None:
            sensor = self.sensor()
            self.assertEqual(sensor.connect("sensor", clean=False, keep_alive=500), 0)
            sensor.go_to_sleep(600)
            self.assertEqual(sensor.wake(), [])
            self.assert_ended("sensor", "asleep")
            self.await_online()
            self.assertEqual(sensor.connect("sensor", clean=False), 0)
            sensor.disconnect()
            self.assert_outline("sensor", "connected", "disconnected asleep", "connected",
                                "disconnected disconnect")
            first = self.monitor.of("sensor")[0]
            self.assertEqual((first["protocol"], first["keep_alive"], first["listener"]),
                             ("mqtt-sn", 500, f"mqttsn://127.0.0.1:{self.nodes[-1].ports['sn']}"))

        def test_any_client_id_is_one_topic_level(self) -> None:
            levels = {"a/b": "a%2Fb", "+": "%2B", "#": "%23", "a%2Fb": "a%252Fb",
                      "line\n\x01": "line%0A%01", '"\\ \u00e4': '"\\ \u00e4', "$x": "$x"}
            long_ids = "/" * 400, "/" * 401
            for each in (*levels, *long_ids):
                self.client(each)
                self.monitor.await_events(each, 1)
            assigned = self.client("").client_id
            self.await_online(*levels, *long_ids, assigned)
            self.assertEqual({each: self.monitor.topics[each] for each in levels},
                             {each: f"$events/client/{level}" for each, level in levels.items()})
            hashed_topics = {self.monitor.topics[each] for each in long_ids}
            self.assertEqual(len(hashed_topics), 2)
            for topic in hashed_topics:
                self.assertRegex(topic, r"^\$events/client/%%[0-9a-fA-F]{16}$")

        def test_nobody_else_publishes_below_the_prefix(self) -> None:
            topic = "$events/forged"
            reader, client = self.client("guard"), self.client("intruder")
            reader.subscribe(topic, "end", qos=1)
            for qos in (1, 2):
                self.assertEqual(client.publish(topic, b"x", qos, retain=True).code, NOT_AUTHORIZED)
            client.publish(topic, b"x")
            self.assertEqual(self.attempt("heir", will={"topic": topic}).connack.code,
                             NOT_AUTHORIZED)
            bridge = self.attempt("bridge", version=4, level=0x84, will={"topic": topic})
            self.assertRaises(Closed, bridge.publish, topic, b"x", qos=1)
            self.assertEqual(self.post(topic), 403)
            will = {"topic": topic, "payload": b"x"}
            self.assertNotEqual(self.sensor().connect("sn-heir", will=will), 0)
            sensor = self.sensor()
            self.assertEqual(sensor.connect("sn-forger"), 0)
            self.assertNotEqual(sensor.publish(sensor.register(topic).tid, b"x", qos=1), 0)
            sensor.disconnect()
            for arguments in (("topic", "publish", topic, "x"), ("acl", "test", "publish", topic)):
                code, out, errors = self.nodes[-1].ctl(*arguments)
                self.assertNotEqual(code, 0)
                self.assertIn("reserved", out + errors)
            self.assert_ended("bridge", "not_authorized")
            self.assertLess(client.publish("$eventsful/x", b"x", qos=1).code, 0x80)
            client.publish("end", b"end", qos=1)
            self.assertEqual(reader.until("end"), [])

        def test_only_clients_cause_events_and_wildcards_do_not_match_them(self) -> None:
            self.await_consistency()
            earlier = len(self.monitor.events)
            reader = self.client("reader")
            reader.subscribe("#", "+/client/+", "$SYS/client/#", qos=1)
            self.assertIn(self.post("posted"), (200, 202))
            self.command("topic", "publish", "tested", "x")
            metrics_with_a_connector(self.nodes, self.folder)
            self.remove_all()
            self.client("device").disconnect()
            self.assert_ended("device", "disconnect")
            self.await_online("reader")
            self.await_consistency()
            reader.publish("end", b"end", qos=1)
            self.assertEqual([each.topic for each in reader.until("end") if each.topic[0] == "$"],
                             [])
            self.assertEqual({each["client_id"] for each in self.monitor.events[earlier:]
                              if each["event"] == "connected"}, {"reader", "device"})

        def test_notices_tell_of_subscriptions_and_refusals(self) -> None:
            reader = self.client("notified", self.nodes[0])
            reader.subscribe("$events/subscription/a%2Fb", "$events/refused")

            def notice() -> Event:
                packet = reader.message()
                self.assertEqual((packet.qos, packet.retain), (0, False))
                found: Event = json.loads(packet.payload)
                datetime.datetime.fromisoformat(found.pop("time"))
                self.assertEqual(found.pop("node"), f"n{self.nodes[-1].number}")
                return found
            client = self.attempt("a/b", username="ann", password=b"right")
            who = {"client_id": "a/b", "user": "ann"}
            client.unsubscribe("never")
            client.subscribe("$share/g/x/+", qos=1)
            self.assertEqual(notice(),
                             {"event": "subscribed", **who, "filter": "$share/g/x/+", "qos": 1})
            client.unsubscribe("$share/g/x/+")
            self.assertEqual(notice(), {"event": "unsubscribed", **who, "filter": "$share/g/x/+",
                                        "qos": None})
            stranger = self.attempt("s" * 500, username="ann", password=b"wrong")
            self.assertEqual(notice(), {
                "event": "refused", "client_id": "s" * 253 + "...", "user": "ann",
                "address": f"127.0.0.1:{stranger.stream.sock.getsockname()[1]}",
                "reason_code": stranger.connack.code})

        def test_notices_above_their_rate_are_counted(self) -> None:
            def counts() -> tuple[float, float]:
                return (self.total("quorate_client_events_total", event="subscribed"),
                        self.total("quorate_client_events_skipped_total", reason="rate"))
            client, before, began = self.client("flooder"), counts(), time.monotonic()
            asked = 0

            def some_are_skipped() -> bool:
                """A node that stalls within a burst has refilled its bucket for the rest."""
                nonlocal asked
                client.subscribe(*(f"many/{asked + n}" for n in range(1500)))
                asked += 1500
                wait_until(lambda: sum(counts()) - sum(before) >= asked, counts)
                return counts()[1] > before[1]
            wait_until(some_are_skipped, counts)
            sent = counts()[0] - before[0]
            self.assertGreater(sent, 0)
            self.assertLessEqual(sent, 1001 + 1000 * (time.monotonic() - began))

    class Changes(PresenceCase):
        own = True
        options = {}

        def switch(self, on: str) -> None:
            self.command("config", "set", f"events.clients={on}", f"events.online={on}")

        def test_events_are_turned_on_and_off_beside_clients_that_use_the_prefix(self) -> None:
            topic = "$events/online/ghost"
            ghost = json.dumps({"client_id": "ghost"})
            early = self.client("early", self.nodes[-1])
            self.assertLess(early.publish(topic, ghost, qos=1, retain=True).code, 0x80)
            heir = self.client("heir", will={"topic": "$events/client/early", "payload": b"!"})
            self.await_online("ghost")
            self.switch("true")
            late, = self.monitor.await_events("early", 1)
            self.assertEqual((late["late"], late["address"]), (True, None))
            self.await_online("early", "heir")
            self.assertEqual(early.publish(topic, ghost, qos=1).code, NOT_AUTHORIZED)
            heir.abort()
            wait_until(lambda: any("will_denied" in node.output() for node in self.nodes),
                       "the will is dropped")
            self.switch("false")
            early.disconnect()
            self.assert_ended("early", "disconnect")
            # The shard that shows the old value again has followed the change.
            self.await_online("ghost")
            unseen = named_for(shard_of(topic, SHARDS), SHARDS, "unseen{}")
            self.assertLess(self.client(unseen).publish(topic, qos=1, retain=True).code, 0x80)
            self.switch("true")
            self.assertTrue(self.monitor.await_events(unseen, 1)[0]["late"])

        def test_a_subscriber_that_was_away_gets_all_events_after_a_power_loss(self) -> None:
            self.switch("true")
            self.client("survivor", self.nodes[-1], **DURABLE)
            names = [f"visitor{n}" for n in range(40)]
            visitors = [self.client(name, self.nodes[n % self.count])
                        for n, name in enumerate(names)]
            self.await_online("survivor", *names)
            self.await_consistency()
            self.monitor.leave()
            for name, visitor in zip(names, visitors):
                visitor.disconnect()
                self.client(name).disconnect()
            for node in self.nodes:
                node.kill()
            for node in self.nodes:
                node.options.update(EVENTS_ON)
                node.launch()
            for node in self.nodes:
                node.await_ready()
            self.monitor.come_back()
            self.assert_ended("survivor", "node_down")
            for name in names:
                self.assert_outline(name, *2 * ("connected", "disconnected disconnect"))
            self.await_online()
