"""QUIC clients on three nodes: several streams, OpenSSL's client, and a node that dies."""

import unittest

from lib.quic_case import needs_aioquic
from lib import mqtt_wire as wire
from lib.client import Client
from lib.cluster_case import ClusterCase
from lib.nodes import MOVE_DEADLINE, Nodes
from lib.quic_openssl import MISSING, DroppingRelay, OpenSslStream, find_openssl
from lib.quic_stream_cases import StreamCases, on_new_stream


@needs_aioquic
class Streams(StreamCases, ClusterCase):
    @classmethod
    def setUpClass(cls):
        cls._shared = Nodes(3, transports=("quic", "tcp"))
        cls.addClassCleanup(cls._shared.stop)
        cls._shared.start()

    def quic_node(self):
        return self.nodes[0]

    def quic_device(self, version=5, **connect):
        return self.client(self.quic_node(), version=version, **connect)

    def tcp_client(self):
        client = self.nodes[1].client(5, "tcp")
        self.addCleanup(client.close)
        self.assertEqual(client.connect(self.new_id()).code, 0)
        return client

    @unittest.skipUnless(find_openssl(), MISSING)
    def test_openssl_connects_after_its_first_flight_is_lost(self):
        relay = DroppingRelay(self.quic_node().ports["quic"], {0, 1})
        self.addCleanup(relay.close)
        other = self.watcher(self.topic())
        with Client(OpenSslStream(relay.port,
                                  self.quic_node().certificates.authority[0])) as device:
            self.assertEqual(device.connect(self.new_id()).code, 0)
            self.assertEqual(device.publish(self.topic(), b"m", qos=2).code, 0)
        self.assertEqual(other.message().payload, b"m")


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
        publisher = on_new_stream(car)
        publisher.send(wire.publish("up", b"once", qos=2, packet_id=77))
        publisher.expect(wire.PUBREC)
        self.assertEqual(watcher.message().payload, b"once")

        doomed.kill()
        self.assertEqual(watcher.message(2 * MOVE_DEADLINE).topic, "wills/van")
        self.assertEqual(watcher.publish("down", b"queued", qos=1).code, 0)
        car = self.connect_when_possible(second, "car")
        self.assertTrue(car.connack.session_present)
        self.assertEqual([(m.payload, m.dup) for m in car.messages(2)],
                         [(b"unsettled", True), (b"queued", False)])
        self.assertEqual(on_new_stream(car).release(77).code, 0)
        watcher.silence()


if __name__ == "__main__":
    unittest.main()
