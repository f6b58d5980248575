"""Nothing is lost at the largest layout, or in a burst of large wills."""

import resource
import unittest

from lib import mqtt_wire as wire
from lib.case import quorate_only
from lib.default_node import DefaultNode
from lib.fixture_case import receive
from lib.nodes import Nodes

DURABLE = {"clean": False, "props": {"session_expiry": 3600}}
PATIENCE = 60


@quorate_only
class Sizes(unittest.TestCase):
    def start(self, count, options):
        most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        self.nodes = Nodes(0)
        self.addCleanup(self.nodes.stop)
        self.nodes.nodes = [DefaultNode(number + 1, {"cluster.bootstrap_expect": count, **options})
                            for number in range(count)]
        for node in self.nodes if count > 1 else ():
            node.seeds = [f"127.0.0.1:{each.link_port}" for each in self.nodes]
        self.nodes.start()

    def connect(self, number, name, **options):
        client = self.nodes[number % len(self.nodes)].client()
        self.addCleanup(client.close)
        client.deadline = PATIENCE
        self.assertEqual(client.connect(name, keep_alive=0, **options).code, 0)
        return client

    def send_readings(self, devices, count, **options):
        """To an absent subscriber, over more than 65,536 pairs of a source and a topic's shard."""
        reader = self.connect(0, "reader", **DURABLE)
        reader.subscribe("d/#", qos=2)
        reader.disconnect()
        ids = range(1, count + 1)
        for device in range(devices):
            client = self.connect(device, f"d{device}", **options)
            client.send(b"".join(wire.publish(f"d/{device}/{each}", qos=2, packet_id=each)
                                 for each in ids))
            self.assertEqual({client.expect(wire.PUBREC).code for _ in ids}, {0})
        return {f"d/{device}/{each}" for device in range(devices) for each in ids}

    def send_wills(self):
        topics = {f"d/will/{number}" for number in range(200)}
        for number, topic in enumerate(topics):
            self.connect(number, f"w{number}",
                         will={"topic": topic, "payload": b"", "qos": 2}).abort()
        return topics

    def assert_arrive(self, topics):
        reader = self.connect(0, "reader", **DURABLE)
        while topics:
            packet = receive(reader)
            if packet.kind == wire.PUBLISH:
                topics.discard(packet.topic)

    def test_512_shards_on_one_node(self):
        self.start(1, {"cluster.shards": 512})
        self.assert_arrive(self.send_readings(1000, 100, **DURABLE) | self.send_wills())

    def test_512_shards_on_three_nodes(self):
        self.start(3, {"cluster.shards": 512})
        self.assert_arrive(self.send_readings(1000, 100, **DURABLE) | self.send_wills())

    def test_clean_publishers_on_192_loops(self):
        self.start(3, {"cluster.shards": 512, "node.loops": 64})
        self.assert_arrive(self.send_readings(700, 200) | self.send_wills())

    def test_connected_subscribers_get_all_large_wills_of_a_dead_node(self):
        self.start(3, {})
        readers = [self.connect(number, f"reader{number}") for number in (1, 2)]
        for reader in readers:
            reader.subscribe("wills", qos=1)
        missing = [set(range(4500)) for _ in readers]
        for number in missing[0]:
            self.connect(0, f"w{number}",
                         will={"topic": "wills", "payload": b"%-60000d" % number, "qos": 1})
        self.nodes[0].kill()
        while any(missing):
            for reader, numbers in zip(readers, missing):
                if numbers:
                    numbers.remove(int(reader.message().payload[:8]))
