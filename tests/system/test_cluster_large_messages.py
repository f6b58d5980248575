"""Messages that need fragments, on three nodes."""

import random
import subprocess
import unittest
from pathlib import Path

from lib import mqtt_wire as wire
from lib.broker import Broker
from lib.cluster_case import ClusterCase
from lib.nodes import Nodes
from lib.wait import wait_until

MIB = 1 << 20
OPTIONS = {"mqtt.max_packet_size": 268_435_460, "limits.memory_high_water": "8GiB",
           "mqtt.publish_timeout": "2m", "cluster.shards": 4}


def payload_of(size: int) -> bytes:
    """Does not compress, and shows fragments in the wrong order."""
    block = random.randbytes(1_000_003)
    return (block * (size // len(block) + 1))[:size]


LARGE = payload_of(5 * MIB)


class LargeCase(ClusterCase):
    options = OPTIONS

    def raw(self, node, version=5):
        client = super().raw(node, version)
        client.deadline = 120
        return client

    def client(self, node, client_id=None, version=5, **options):
        """No keep-alive: a client that waits for a large message sends no PINGREQ."""
        return super().client(node, client_id, version, keep_alive=0, **options)

    def assert_receives(self, client, payload=LARGE):
        got = client.message().payload
        self.assertTrue(got == payload, f"got {len(got)} other bytes")


class Paths(LargeCase):
    def test_every_qos_reaches_both_kinds_of_session_in_order(self):
        topic = self.topic()
        readers = [self.client(self.nodes[1]), self.durable(self.nodes[2])]
        for reader in readers:
            reader.subscribe(topic, qos=2)
        writer = self.durable(self.nodes[0])
        for qos in (1, 2):
            for payload in (b"before", LARGE, b"after"):
                writer.publish(topic, payload, qos=qos)
            for reader in readers:
                for payload in (b"before", LARGE, b"after"):
                    self.assert_receives(reader, payload)
        writer.publish(topic, LARGE, qos=0)
        for reader in readers:
            self.assert_receives(reader)

    def test_shared_groups(self):
        topic = self.topic()
        members = [self.client(self.nodes[1]), self.durable(self.nodes[2])]
        for number, member in enumerate(members):
            member.subscribe(f"$share/g{number}/{topic}", qos=1)
        self.assertEqual(self.client(self.nodes[0]).publish(topic, LARGE, qos=1).code, 0)
        for member in members:
            self.assert_receives(member)

    def test_a_retained_message(self):
        topic = self.topic()
        self.client(self.nodes[0]).publish(topic, LARGE, qos=1, retain=True)
        for reader in (self.client(self.nodes[1]), self.durable(self.nodes[2])):
            reader.subscribe(topic, qos=1)
            self.assert_receives(reader)
        code, _, complaint = self.nodes[1].ctl("retained", "get", topic)
        self.assertNotEqual(code, 0)
        self.assertIn("the payload is truncated after 3", complaint)


class Replicas(LargeCase):
    own = True

    def setUp(self):
        """Each test starts its nodes."""

    def make(self, options=None):
        self.nodes = Nodes(3, {**OPTIONS, **(options or {})})
        self.addCleanup(self.nodes.stop)
        return self.nodes

    def store(self, node):
        reader = self.durable(node, "reader")
        reader.subscribe("queued", qos=1)
        reader.disconnect()
        writer = self.client(node, "writer")
        self.assertEqual(writer.publish("queued", LARGE, qos=1).code, 0)
        self.assertEqual(writer.publish("retained", LARGE, qos=1, retain=True).code, 0x10)

    def assert_stored(self, node):
        reader = self.durable(node, "reader")
        self.assert_receives(reader)
        reader.subscribe("retained", qos=1)
        self.assert_receives(reader)

    def backup(self, node):
        folder = Path(node.home, "backups")
        folder.mkdir()
        subprocess.run([*self.nodes[0].ctl_command()[:-1], f"127.0.0.1:{node.admin_port}", "backup",
                        "create", "--to", folder], capture_output=True, timeout=120, check=True)
        return next(folder.iterdir())

    def restore(self, node, backup):
        subprocess.run([*node.command(), "--restore", backup], cwd=node.home, capture_output=True,
                       timeout=120, check=True)

    def test_a_restarted_node_catches_up(self):
        nodes = self.make().start()
        self.assertEqual(nodes[2].terminate(), 0)
        self.store(nodes[0])
        nodes[2].launch()
        nodes.await_ready()
        # Without the first node nothing commits unless the restarted one has every entry.
        self.assertEqual(nodes[0].terminate(), 0)
        self.assert_stored(nodes[2])

    def test_a_packet_without_memory_is_refused_after_the_timeout(self):
        nodes = self.make({"limits.memory_high_water": "512MiB",
                           "mqtt.max_packet_size": "16MiB"}).start()
        packet = wire.publish("t", payload_of(16 * MIB - 100), qos=1, packet_id=1)
        # Incomplete packets take the memory that the whole one would need.
        for number in range(14):
            self.client(nodes[0], f"holder{number}").send(packet[:-1])
        wait_until(lambda: nodes[0].peak_bytes() > 224 * MIB, "the packets are read")
        writer = self.client(nodes[0], "writer")
        # It is set this late because it also limits each CONNECT.
        self.assertEqual(nodes[0].ctl("config", "set", "mqtt.publish_timeout=1s")[0], 0)
        writer.send(packet)
        self.assertEqual(writer.expect(wire.DISCONNECT).code, 0x97)

    def test_backups_and_snapshots_carry_them(self):
        alone = Broker(OPTIONS)
        self.addCleanup(alone.stop)
        self.store(alone.start())
        nodes = self.make()
        self.restore(nodes[0], self.backup(alone))
        nodes.start()
        code, _, complaint = nodes[0].ctl("cluster", "wait", "--for", "settled", "--timeout", "90s")
        self.assertEqual(code, 0, complaint)
        again = Broker(OPTIONS)
        self.addCleanup(again.stop)
        self.restore(again, self.backup(nodes[1]))
        self.assert_stored(again.start())
        self.assertEqual(nodes[0].terminate(), 0)
        self.assert_stored(nodes[1])

    def test_the_memory_limit_lowers_the_maximum(self):
        nodes = self.make({"limits.memory_high_water": "1GiB"})
        nodes.start()
        client = self.client(nodes[0], "writer")
        self.assertEqual(client.connack.props["maximum_packet_size"], 32 * MIB)
        client.send(wire.publish("t", bytes(33 * MIB))[:100])
        self.assertEqual(client.expect(wire.DISCONNECT).code, 0x95)
        nodes[0].lines_since(0, "packets are limited to 32 MiB")


if __name__ == "__main__":
    unittest.main()
