"""The sleeping MQTT-SN client and the Sparkplug certificate of the stored fixtures from feature
level 8 on, one of each for each part.

The fixtures of earlier releases hold these values, so add to them and do not change them.
"""

import contextlib
from typing import Any

from lib import sparkplug_wire
from lib.broker import Broker
from lib.datagrams import UdpLink
from lib.fixture_state import PARTS, PartWriter, ask, login
from lib.mqttsn import ACCEPTED, SnClient, add_listeners, sn
from lib.nodes import CTL
from lib.wait import wait_until

SLEEP = 60_000
WILL = b"the sleeper is gone"
BIRTH = sparkplug_wire.birth(8, "fixture")
MESSAGES = 6


def configure(node: Broker) -> None:
    """Before the node starts."""
    node.options["sparkplug.aware"] = True
    add_listeners(node, {"sn": {"auth": {"allow_anonymous": True}}})


def queued(part: str) -> list[tuple[str, bytes, int]]:
    return [(f"{part}/sleeper/in", f"asleep {n}".encode(), n % 3) for n in range(MESSAGES)]


def certificate(part: str) -> str:
    return f"{sparkplug_wire.CERTIFICATES}spBv1.0/{part}/NBIRTH/edge"


def write(writer: PartWriter) -> None:
    """Requires the user `part`. The topic IDs are kept with the packet identifiers."""
    part, node = writer.part, writer.nodes[0]
    with contextlib.closing(SnClient(UdpLink(node.ports["sn"]))) as sleeper:
        will = {"topic": f"{part}/sleeper/will", "payload": WILL, "qos": 1}
        if sleeper.connect(f"{part}-sleeper", clean=False, will=will) != ACCEPTED:
            raise RuntimeError("the MQTT-SN client was refused")
        writer.packet_ids["sleeper"] = [sleeper.subscribe(f"{part}/sleeper/in", qos=2).tid,
                                        sleeper.register(f"{part}/sleeper/out").tid]
        sleeper.request(sn.MQTTSNDisconnect(duration=SLEEP), sn.DISCONNECT)
    with login(node, part, "edge", durable=False) as edge:
        for count, (topic, payload, qos) in enumerate(queued(part), 1):
            edge.publish(topic, payload, qos)
            writer.await_session("sleeper", "queued", count)
        edge.publish(f"spBv1.0/{part}/NBIRTH/edge", BIRTH, 0)
        wait_until(lambda: certificate(part) in str(
            ask(writer.ctl, node, "retained", "list", "--topic", certificate(part))),
            "the certificate is retained")


class EdgeChecks:
    """Mix it into a FixtureCase of level 8 or later."""

    configure = staticmethod(configure)

    def test_a_sleeper_has_its_topic_ids_its_messages_and_its_will(self: Any) -> None:
        for part in PARTS:
            name, node = f"{part}-sleeper", self.nodes[-1]
            watcher = self.connect(part, "sleeper-watcher", durable=False)
            watcher.subscribe(f"{part}/sleeper/out", f"{part}/sleeper/will", qos=1)
            self.assertGreater(ask(CTL, node, "session", "show", name)["sleep_seconds_left"], SLEEP)
            sleeper = SnClient(UdpLink(node.ports["sn"]))
            self.addCleanup(sleeper.close)
            inbound, outbound = self.packet_ids[part]["sleeper"]
            sleeper.client_id, sleeper.topics = name, {inbound: f"{part}/sleeper/in"}
            self.assertEqual([each[:3] for each in sleeper.wake()], queued(part))
            self.assertEqual(sleeper.connect(name, clean=False), ACCEPTED)
            self.assertEqual(sleeper.publish(outbound, b"awake", qos=1), ACCEPTED)
            self.assertEqual(watcher.next_publish().topic, f"{part}/sleeper/out")
            sleeper.request(sn.MQTTSNDisconnect(duration=1), sn.DISCONNECT)
            self.assertEqual(watcher.next_publish().payload, WILL)

    def test_a_certificate_is_retained_until_a_new_birth_replaces_it(self: Any) -> None:
        for part in PARTS:
            host = self.connect(part, "host", durable=False)
            host.subscribe(certificate(part))
            self.assertEqual(host.next_publish().payload, BIRTH)
            newer = sparkplug_wire.birth(9)
            self.connect(part, "edge", durable=False).publish(f"spBv1.0/{part}/NBIRTH/edge", newer)
            self.assertEqual(host.next_publish().payload, newer)
