"""Messages that a new owner gets again never follow newer ones (G4, G5)."""

import json
import signal
import unittest

from lib import mqtt_wire as wire
from lib.cluster_case import ClusterCase
from lib.shards import named_for

SHARDS = 8


class Resends(ClusterCase):
    own = True
    options = {"cluster.shards": SHARDS}

    def name_led_by(self, node, pattern):
        groups = json.loads(node.ctl("-o", "json", "raft", "groups")[1])["groups"]
        leaders = {each["name"]: each["leader"] for each in groups}
        shard = next(n for n in range(SHARDS) if leaders[f"shard-{n}"] == node.number)
        return named_for(shard, SHARDS, pattern)

    def stall(self, node):
        """Messages then stay unfinished, because the node does not answer for its subscriber."""
        node.freeze()
        self.addCleanup(node.process.send_signal, signal.SIGCONT)

    def assert_order_holds(self, connect_publisher, qos=2):
        self.nodes.await_balance()
        owner, survivor, slow = self.nodes
        topic = self.name_led_by(owner, "t{}")
        publisher = connect_publisher(survivor, self.name_led_by(survivor, "writer{}"))
        late = [self.client(survivor), self.durable(survivor, self.name_led_by(survivor, "r{}"))]
        early = self.client(owner)
        for client in (early, self.client(slow)):
            client.subscribe(topic, qos=qos)

        def publish(number):
            publisher.send(wire.publish(topic, str(number).encode(), qos=qos, packet_id=number,
                                        version=5))

        self.stall(slow)
        publish(1)
        early.until("1")
        for client in late:
            client.subscribe(topic, qos=qos)
        publish(2)
        for client in late:
            client.until("2")
        owner.kill()
        slow.process.send_signal(signal.SIGCONT)
        publish(3)
        self.assertEqual([self.payloads(client.until("3")) for client in late], [[], []])

    def test_of_a_clean_publisher(self):
        self.assert_order_holds(self.client)

    def test_of_a_durable_publisher(self):
        self.assert_order_holds(self.durable)

    def test_at_qos_1(self):
        self.assert_order_holds(self.client, qos=1)

    def test_a_replaced_value_does_not_follow_the_retained_one(self):
        self.nodes.await_balance()
        owner, survivor, slow = self.nodes
        topics = {qos: self.name_led_by(owner, f"q{qos}/{{}}") for qos in (1, 2)}
        publishers = {value: self.client(survivor) for value in ("old", "new")}
        late = [self.client(survivor), self.durable(survivor, self.name_led_by(survivor, "r{}"))]
        early = self.client(owner)
        for client in (early, self.client(slow)):
            client.subscribe(*topics.values(), qos=2)

        self.stall(slow)
        for value, publisher in publishers.items():
            for qos, topic in topics.items():
                publisher.send(wire.publish(topic, value.encode(), qos=qos, retain=True,
                                            packet_id=qos, version=5))
                early.until(value)
        for client in late:
            client.subscribe(*topics.values(), qos=2)
            self.assertEqual(self.payloads(client.messages(2)), ["new", "new"])
        owner.kill()
        slow.process.send_signal(signal.SIGCONT)
        for publisher in publishers.values():
            for _ in topics:
                publisher.receive()
        for qos, topic in topics.items():
            self.client(survivor).publish(topic, b"end", qos=qos)
            for client in late:
                self.assertNotIn("old", self.payloads(client.until("end")))


if __name__ == "__main__":
    unittest.main()
