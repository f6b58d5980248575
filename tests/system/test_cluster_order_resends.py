"""QoS 2 messages that a new owner gets again keep their order for those who subscribed between."""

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

    def assert_order_holds(self, connect_publisher):
        self.nodes.await_balance()
        owner, survivor, slow = self.nodes
        topic = self.name_led_by(owner, "t{}")
        publisher = connect_publisher(survivor, self.name_led_by(survivor, "writer{}"))
        late = [self.client(survivor), self.durable(survivor, self.name_led_by(survivor, "r{}"))]
        early = self.client(owner)
        for client in (early, self.client(slow)):
            client.subscribe(topic, qos=2)

        def publish(number):
            publisher.send(wire.publish(topic, str(number).encode(), qos=2, packet_id=number,
                                        version=5))

        # The messages stay unfinished, because this node does not answer for its subscriber.
        slow.freeze()
        self.addCleanup(slow.process.send_signal, signal.SIGCONT)
        publish(1)
        early.until("1")
        for client in late:
            client.subscribe(topic, qos=2)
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


if __name__ == "__main__":
    unittest.main()
