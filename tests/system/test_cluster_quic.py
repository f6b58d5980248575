"""QUIC clients on three nodes, one of which dies."""

import unittest

from lib.quic_case import needs_aioquic
from lib.cluster_case import ClusterCase
from lib.nodes import MOVE_DEADLINE, Nodes


@needs_aioquic
class QuicInACluster(ClusterCase):
    own = True

    def setUp(self):
        self.serial = 1
        self.nodes = Nodes(3, transports=("quic", "tcp"))
        self.addCleanup(self.nodes.stop)
        self.nodes.start()

    def test_sessions_messages_and_wills_outlive_the_node_of_a_quic_client(self):
        doomed, second, third = self.nodes
        watcher = self.durable(third, "watcher")
        watcher.subscribe("wills/#", "up", qos=2)
        replaced = self.durable(second, "car")
        replaced.subscribe("down", qos=1)
        car = self.durable(doomed, "car")
        self.assertEqual(replaced.wait_closed().code, 0x8E)
        self.client(doomed, "van", will={"topic": "wills/van", "payload": b"gone", "qos": 1})

        car.stream.move("127.0.0.2", new_id=True)
        self.assertEqual(car.publish("up", b"moved", qos=2).code, 0)
        self.assertEqual(watcher.message().payload, b"moved")
        watcher.publish("down", b"unsettled", qos=1)
        # QUIC acknowledges the bytes, which must not settle the message.
        self.assertEqual(car.next_publish().payload, b"unsettled")
        car.ping()

        doomed.kill()
        self.assertEqual(watcher.message(2 * MOVE_DEADLINE).topic, "wills/van")
        self.assertEqual(watcher.publish("down", b"queued", qos=1).code, 0)
        car = self.connect_when_possible(second, "car")
        self.assertTrue(car.connack.session_present)
        self.assertEqual([(m.payload, m.dup) for m in car.messages(2)],
                         [(b"unsettled", True), (b"queued", False)])
        watcher.silence()


if __name__ == "__main__":
    unittest.main()
