"""A mosquitto.db that Debian's mosquitto writes, and what clients find after its import."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest

from lib import mqtt_wire as wire
from lib.broker import MOSQUITTO
from lib.case import quorate_only
from lib.mosquitto import Mosquitto
from lib.users import hashed

NOT_AUTHORIZED = 0x87
NO_LOCAL, RETAIN_AS_PUBLISHED = 4, 8
PROPERTIES = {"payload_format": 1, "content_type": "text/plain", "response_topic": "reply",
              "correlation_data": b"\x00\x01", "user_property": [("a", "1"), ("a", "2")]}
USERS = {"pump": "alice", "meter": "bob", "sensor": "alice"}


def connect(broker, client_id, user=None, version=5):
    client = broker.client(version)
    client.connect(client_id, clean=False, props={"session_expiry": 3600}, username=user,
                   password=user and "secret")
    return client


def leave_in_flight(pump, publisher):
    """Leaves one message in each unfinished state, with a gap; returns the packet identifiers."""
    identifiers = []
    for payload, qos in ("done", 1), ("no puback", 1), ("done", 1), ("no pubrec", 2), ("pubrec", 2):
        publisher.publish("plant/live", payload, qos=qos)
        packet = pump.next_publish()
        if payload == "done":
            pump.acknowledge(packet)
        else:
            identifiers.append(packet.packet_id)
    pump.send(wire.acknowledge(wire.PUBREC, identifiers[-1]))
    pump.expect_for(wire.PUBREL, identifiers[-1])
    return identifiers


def write_with_mosquitto(folder):
    """(bytes of the file, identifiers in flight to the pump)"""
    old = Mosquitto(folder, f"persistence true\npersistence_location {folder}/\n")
    try:
        with old.client() as publisher:
            publisher.connect("publisher")
            publisher.publish("state/a", "kept", qos=1, retain=True,
                              props={**PROPERTIES, "message_expiry": 5000})
            publisher.publish("state/b", "plain", retain=True)
            with connect(old, "pump", "alice") as pump:
                pump.subscribe(("plant/#", 2 | NO_LOCAL | RETAIN_AS_PUBLISHED),
                               props={"subscription_identifier": [7]})
                identifiers = leave_in_flight(pump, publisher)
                pump.disconnect()
            # Two anonymous clients behind a user: mosquitto 2.0.11 stores wrong names for them.
            for client_id, version in ("meter", 4), ("guest1", 5), ("guest2", 5), ("local.b", 4):
                with connect(old, client_id, USERS.get(client_id), version) as client:
                    client.subscribe("in" if client_id == "meter" else "news", qos=2)
                    client.disconnect()
            publisher.publish("plant/1", "first", qos=1,
                              props={**PROPERTIES, "message_expiry": 4000})
            publisher.publish("plant/2", "second", qos=2, retain=True)
            publisher.publish("news", "for all", qos=1)
        with connect(old, "sensor", "alice") as sensor:
            sensor.send(wire.publish("in", "once", qos=2, packet_id=77))
            sensor.expect_for(wire.PUBREC, 77)
            old.process.terminate()
            old.process.wait()
    finally:
        old.stop()
    with open(os.path.join(folder, "mosquitto.db"), "rb") as file:
        return file.read(), identifiers


def run_import(broker, data, **more):
    path = os.path.join(broker.home, "mosquitto.db")
    with open(path, "wb") as file:
        file.write(data)
    return subprocess.run([*broker.command(), "--import-mosquitto", path], cwd=broker.home,
                          text=True, capture_output=True, timeout=300, check=False, **more)


@quorate_only
@unittest.skipUnless(shutil.which(MOSQUITTO), "mosquitto is not installed")
class ImportCase(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        folder = tempfile.mkdtemp(prefix="quorate-import-")
        cls.addClassCleanup(shutil.rmtree, folder)
        cls.data, cls.in_flight = write_with_mosquitto(folder)
        users = os.path.join(folder, "users")
        with open(users, "w", encoding="utf-8") as file:
            file.write(hashed("alice", "secret") + hashed("bob", "secret"))
        cls.with_users = {"auth.password_file": users, "auth.allow_anonymous": True}

    def imported(self, broker, data):
        """The counts of the summary."""
        done = run_import(broker, data)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.output = done.stdout + done.stderr
        return {name: int(count)
                for name, count in re.findall(r"^  (\S.*?) +(\d+)$", done.stdout, re.MULTILINE)}

    def resume(self, broker, client_id, version=5):
        client = connect(broker, client_id, USERS.get(client_id), version)
        self.addCleanup(client.close)
        self.assertEqual((client.connack.code, client.connack.session_present), (0, True))
        return client

    def fresh(self, broker, client_id):
        client = broker.client()
        self.addCleanup(client.close)
        client.connect(client_id)
        return client

    def assert_refused(self, broker, client_id, user):
        with connect(broker, client_id, user) as stranger:
            self.assertEqual(stranger.connack.code, NOT_AUTHORIZED)

    def assert_properties(self, packet, expiry):
        self.assertEqual({name: packet.props.get(name) for name in PROPERTIES}, PROPERTIES)
        self.assertTrue(expiry - 1000 < packet.props["message_expiry"] <= expiry, packet)

    def check_everything(self, brokers):
        """Clients connect to these in turn."""
        one, two, three = (brokers[at % len(brokers)] for at in range(3))
        publisher = self.fresh(one, "publisher")
        self.check_retained(two)
        self.check_outgoing(three, publisher)
        self.check_incoming(one, two)
        for guest in "guest1", "guest2":
            self.assertEqual(self.resume(two, guest).message().payload, b"for all")
        with connect(three, "local.b") as bridge:
            self.assertFalse(bridge.connack.session_present)

    def check_retained(self, broker):
        reader = self.fresh(broker, "reader")
        reader.subscribe("state/#", qos=2)
        first, second = sorted(reader.messages(2), key=lambda each: each.topic)
        self.assertEqual([(each.payload, each.qos, each.retain) for each in (first, second)],
                         [(b"kept", 1, True), (b"plain", 0, True)])
        self.assert_properties(first, 5000)

    def check_outgoing(self, broker, publisher):
        pump = self.resume(broker, "pump")
        packets = [pump.read_packet() for _ in range(5)]
        self.assertEqual([each.packet_id for each in packets[:3]], self.in_flight)
        release = packets.pop(2)
        self.assertEqual(release.kind, wire.PUBREL)
        self.assertEqual([(each.payload, each.qos, each.dup, each.retain) for each in packets],
                         [(b"no puback", 1, True, False), (b"no pubrec", 2, True, False),
                          (b"first", 1, False, False), (b"second", 2, False, True)])
        self.assertEqual([each.props["subscription_identifier"] for each in packets], [[7]] * 4)
        self.assert_properties(packets[2], 4000)
        pump.send(wire.acknowledge(wire.PUBCOMP, release.packet_id))
        for packet in packets:
            pump.acknowledge(packet)

        pump.publish("plant/new", "its own", qos=1)
        publisher.publish("plant/new", "live", qos=2, retain=True)
        live = pump.message()
        self.assertEqual((live.payload, live.qos, live.retain,
                          live.props["subscription_identifier"]), (b"live", 2, True, [7]))

    def check_incoming(self, one, other):
        meter, sensor = self.resume(one, "meter", 4), self.resume(other, "sensor")
        self.assertEqual(meter.message().payload, b"once")
        sensor.send(wire.publish("in", "once", qos=2, packet_id=77, dup=True))
        self.assertEqual(sensor.expect_for(wire.PUBREC, 77).code, 0)
        self.assertEqual(sensor.release(77).code, 0)
        sensor.publish("in", "end", qos=2)
        self.assertEqual(meter.until("end"), [])
