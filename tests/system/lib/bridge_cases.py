"""Bridges of mosquitto and EMQX's `$queue/`: the same tests for one node and for three."""

import shutil
import subprocess
import tempfile
import unittest
from typing import Any

from lib import mqtt_wire as wire
from lib.broker import CALM, MOSQUITTO
from lib.client import Client
from lib.device_cases import Devices
from lib.manual import example
from lib.mosquitto import Mosquitto
from lib.users import ctl
from lib.wait import DEADLINE, wait_until

needs_mosquitto = unittest.skipUnless(shutil.which(MOSQUITTO), "mosquitto is not installed")

SMALL = {**CALM, "cluster.shards": 4}
BRIDGE_LEVEL = {3: 0x83, 4: 0x84}
RETAIN_AS_PUBLISHED = 0x08
NOT_AUTHORIZED = 0x87
NO_SUBSCRIPTION = 0x11
RETAINED = 3000
RULES = """rules:
  - {deny: publish, topic: "$SYS/broker/connection/denied/state"}
  - {deny: subscribe, topic: "plain/#", shared: true}
  - {allow: all, topic: ["data/#", "jobs/#", "plain/#", "$SYS/#"]}
"""


def state_topic(client_id: str) -> str:
    return f"$SYS/broker/connection/{client_id}/state"


def will_on(topic: str, payload: bytes = b"0") -> dict[str, Any]:
    return {"topic": topic, "payload": payload, "qos": 1, "retain": True}


def recipe(port: int) -> str:
    """The lines of mosquitto.conf that an operator copies from the manual."""
    return example("docs/migration.md", "NEW-HOST").replace("NEW-HOST:1883", f"127.0.0.1:{port}")


def seen(packet: wire.Packet) -> tuple[str, bytes, bool]:
    return packet.topic, packet.payload, packet.retain


class Bridges:
    """A namespace, so that the base classes are not collected as tests."""

    class Case(Devices.Case):
        def folder(self) -> str:
            folder = tempfile.TemporaryDirectory()
            self.addCleanup(folder.cleanup)
            return folder.name

        def mosquitto(self, folder: str, options: str) -> Mosquitto:
            other = Mosquitto(folder, options)
            self.addCleanup(other.stop)
            return other

        def client_of(self, other: Mosquitto, client_id: str, version: int = 5) -> Client:
            client: Client = other.client(version)
            self.addCleanup(client.close)
            client.connect(client_id)
            return client

        def store_retained(self, folder: str, messages: dict[str, bytes]) -> str:
            """Has a mosquitto save them; returns the options with which another one loads them."""
            store = f"persistence true\npersistence_location {folder}/\n"
            other = self.mosquitto(folder, store)
            # Version 3 has no Receive Maximum, so no message waits for an acknowledgement.
            device = self.client_of(other, "device", 4)
            device.send(b"".join(
                wire.publish(topic, payload, qos=1, retain=True, packet_id=n + 1, version=4)
                for n, (topic, payload) in enumerate(messages.items())))
            for _ in messages:
                self.assertEqual(device.receive(DEADLINE).kind, wire.PUBACK)
            other.process.terminate()
            other.process.wait()
            return store

        def retained(self, reader: Client, topic_filter: str) -> dict[str, bytes]:
            """What is retained for a second subscription comes after that for the first."""
            reader.publish("plain/end", b"end", qos=1, retain=True)
            reader.subscribe(topic_filter, qos=1)
            reader.subscribe("plain/end", qos=1)
            found = {each.topic: each.payload for each in reader.until("end")}
            reader.unsubscribe(topic_filter, "plain/end")
            return found

    @needs_mosquitto
    class RealBridge(Case):
        def test_default_settings_in_every_protocol_version_and_the_recipe(self) -> None:
            self.start(SMALL)
            for version in ("mqttv31", "mqttv311", "mqttv50"):
                with self.subTest(version=version):
                    self.check_bridge(version)
            with self.subTest("recipe"):
                self.check_recipe()
            self.assertEqual(sum(node.metric("quorate_connects_total") for node in self.nodes),
                             sum(node.metric("quorate_connects_total", result="accepted")
                                 for node in self.nodes))

        def check_bridge(self, name: str) -> None:
            watcher = self.client("watcher", at=-1)
            watcher.subscribe(state_topic(name), qos=1)
            here = self.client("here", at=-1)
            here.publish(f"{name}/early", b"early", qos=1, retain=True)
            other = self.mosquitto(self.folder(), (
                f"connection cloud\naddress 127.0.0.1:{self.nodes[0].ports['tcp']}\n"
                f"remote_clientid {name}\nbridge_protocol_version {name}\ntopic # both 1\n"))
            self.assertEqual(watcher.message().payload, b"1")
            there = self.client_of(other, "there")
            there.subscribe((f"{name}/#", 1 | RETAIN_AS_PUBLISHED))
            self.assertEqual(seen(there.message()), (f"{name}/early", b"early", True))
            here.subscribe((f"{name}/value", 1 | RETAIN_AS_PUBLISHED))
            # An echo would come before the next message from the other side.
            for payload, retain in ((b"kept", True), (b"live", False), (b"", True)):
                for writer in (there, here):
                    text = payload and payload + writer.client_id.encode()
                    writer.publish(f"{name}/value", text, qos=1, retain=retain)
                    for reader in (here, there):
                        self.assertEqual(seen(reader.message()), (f"{name}/value", text, retain))
            for reader in (there, here):
                reader.unsubscribe(f"{name}/#", f"{name}/value")
            self.assertEqual(self.retained(here, f"{name}/#"), {f"{name}/early": b"early"})
            self.assertEqual(self.retained(here, state_topic(name)), {state_topic(name): b"1"})
            there.subscribe(f"{name}/value")
            there.silence(0.1)
            other.stop()
            self.assertEqual(watcher.message().payload, b"0")
            self.assertEqual(self.retained(here, state_topic(name)), {state_topic(name): b"0"})

        def check_recipe(self) -> None:
            """It brings every retained message, and the live ones."""
            folder = self.folder()
            stored = {f"state/{n}": b"%d" % n for n in range(RETAINED)}
            store = self.store_retained(folder, stored)
            moved = self.durable("moved", at=-1)
            moved.subscribe("news", qos=2)
            old = self.mosquitto(folder, store + recipe(self.nodes[0].ports["tcp"]))
            device = self.client_of(old, "device")
            news = [b"%d" % n for n in range(100)]
            # mosquitto 2.0.21 itself reorders what is published while its bridge connects.
            for check in (self.assertCountEqual, self.assertEqual):
                for payload in news:
                    device.publish("news", payload, qos=1)
                check([each.payload for each in moved.messages(len(news))], news)
            device.publish("news", b"last", qos=2)
            last = moved.message()
            self.assertEqual((last.payload, last.qos), (b"last", 1))
            self.assertEqual(self.retained(self.client("reader", at=-1), "state/#"), stored)

    @needs_mosquitto
    class Backlog(Case):
        def test_a_version_5_bridge_that_exceeds_the_receive_maximum_stays_connected(self) -> None:
            self.start({**SMALL, "mqtt.receive_maximum": 20})
            folder = self.folder()
            store = self.store_retained(folder, {f"state/{n}": b"x" for n in range(200)})
            reader = self.durable("reader", at=-1)
            reader.subscribe("state/#", qos=1)
            self.mosquitto(folder, store + recipe(self.nodes[0].ports["tcp"]) +
                           "bridge_protocol_version mqttv50\n")
            topics = set()
            while len(topics) < 200:
                topics.add(reader.message(DEADLINE).topic)
            self.assertNotIn("receive_maximum_exceeded", self.nodes[0].output())

    class UnderRules(Case):
        def test_state_topics_queue_filters_and_a_restart(self) -> None:
            self.start({**SMALL, "auth.acl": self.file(RULES)})
            self.check_forged_states()
            self.check_bridges_that_lose_their_will()
            self.check_queue_filters()
            self.check_durable_sessions()

        def bridge(self, client_id: str, version: int = 4, at: int = 0, **options: Any) -> Client:
            return self.client(client_id, version, at, level=BRIDGE_LEVEL.get(version), **options)

        def check_forged_states(self) -> None:
            client = self.client("own")
            self.assertLess(client.publish(state_topic("own"), b"1", 1, retain=True).code, 0x80)
            for topic, payload in ((state_topic("own"), b"2"), (state_topic("other"), b"1"),
                                   (state_topic("own") + "/more", b"1"),
                                   ("$SYS/broker/clients/connected", b"1")):
                self.assertEqual(client.publish(topic, payload, 1, True).code, NOT_AUTHORIZED)
            forger = self.attempt("forger", will=will_on("$SYS/broker/uptime"))
            self.assertEqual(forger.connack.code, NOT_AUTHORIZED)

        def check_bridges_that_lose_their_will(self) -> None:
            reader = self.client("reader", at=-1)
            reader.subscribe("$SYS/broker/connection/#", qos=1)
            self.assertEqual(seen(reader.message()), (state_topic("own"), b"1", True))
            for name, version, topic in (
                    ("denied", 4, state_topic("denied")), ("denied", 5, state_topic("denied")),
                    ("forger", 3, state_topic("own")), ("forger", 5, state_topic("own")),
                    ("custom", 4, "status/custom"), ("custom", 4, "$SYS/custom")):
                bridge = self.bridge(name, version, will=will_on(topic))
                bridge.publish(topic, b"1", qos=1, retain=True)
                bridge.ping()
                bridge.abort()
            self.bridge("allowed", will=will_on(state_topic("allowed"))).abort()
            self.assertEqual(reader.message().topic, state_topic("allowed"))
            reader.silence()
            wait_until(lambda: "bridge_will_ignored" in self.nodes[0].output(), "a warning")

        def check_queue_filters(self) -> None:
            short, long = self.client("short", 4), self.client("long", at=-1)
            self.assertEqual(short.subscribe("$queue/jobs/+", qos=1).codes, [1])
            self.assertEqual(long.subscribe("$share/$queue/jobs/+", "$queue/plain/x",
                                            "$queue/other", qos=1).codes,
                             [1, NOT_AUTHORIZED, NOT_AUTHORIZED])
            self.check_acl_answers()
            writer = self.client("writer")
            got = []
            for n in range(4):
                writer.publish("jobs/a", b"%d" % n, qos=1)
            for member in (short, long):
                got += [each.payload for each in member.messages(2)]
            self.assertEqual(sorted(got), [b"0", b"1", b"2", b"3"])
            self.assertEqual(long.unsubscribe("$queue/jobs/+", "$queue/jobs/+").codes,
                             [0, NO_SUBSCRIPTION])
            short.unsubscribe("$queue/jobs/+")
            wait_until(lambda: writer.publish("jobs/a", b"x", qos=1).code == 0x10, "no members")

        def check_acl_answers(self) -> None:
            node = self.nodes[0]
            for topic_filter, verdict in (("$queue/jobs/+", "allowed"), ("plain/x", "allowed"),
                                          ("$queue/plain/x", "denied")):
                offline = subprocess.run(
                    [*node.command(), "--check-acl", "subscribe", topic_filter], cwd=node.home,
                    capture_output=True, text=True, timeout=DEADLINE, check=False)
                self.assertRegex(offline.stdout, rf"^{verdict}: \S+:\d+: ")
                self.assertRegex(ctl(node, "acl", "test", "subscribe", topic_filter)[1],
                                 rf"{verdict}: \S+:\d+: ")

        def check_durable_sessions(self) -> None:
            for version in BRIDGE_LEVEL:
                bridge = self.bridge(f"durable{version}", version, clean=False)
                bridge.subscribe(f"data/{version}/#", qos=1)
                bridge.disconnect()
            member = self.durable("member")
            member.subscribe("$queue/jobs/b", qos=1)
            member.disconnect()
            writer = self.client("writer", at=-1)
            writer.publish("jobs/b", b"queued", qos=1)
            # Empty, so that it is only in the queue and cannot come as a retained message.
            for version in BRIDGE_LEVEL:
                writer.publish(f"data/{version}/a", b"", qos=1, retain=True)
            self.restart()
            writer = self.client("writer")
            for version in BRIDGE_LEVEL:
                topic = f"data/{version}/a"
                bridge = self.bridge(f"durable{version}", version, -1, clean=False)
                self.assertEqual(seen(bridge.message()), (topic, b"", True))
                bridge.publish(topic, b"own", qos=1)
                writer.publish(topic, b"live", qos=1)
                self.assertEqual(seen(bridge.message()), (topic, b"live", False))
            member = self.durable("member", at=-1)
            self.assertEqual(member.message().payload, b"queued")
            self.assertEqual(member.unsubscribe("$queue/jobs/b", "$queue/jobs/c").codes,
                             [0, NO_SUBSCRIPTION])
