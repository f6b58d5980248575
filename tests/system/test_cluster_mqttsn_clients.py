"""MQTT-SN on three nodes against the habits of deployed clients, which move between the nodes."""

import unittest

from lib.case import quorate_only
from lib.mqttsn import ACCEPTED, Short, publish_packet, sn
from lib.mqttsn_cases import SnCase, prepare
from lib.mqttsn_device_cases import DEVICE_LISTENERS, DEVICE_OPTIONS, DeviceCases
from lib.nodes import Nodes


@quorate_only
class ThreeNodes(DeviceCases, SnCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.nodes = Nodes(3, DEVICE_OPTIONS)
        cls.addClassCleanup(cls.nodes.stop)
        for node in cls.nodes:
            prepare(node, DEVICE_LISTENERS)
        cls.nodes.start()

    def test_without_a_quorum_a_publish_gets_no_puback(self):
        """Sorts last, because it leaves one node."""
        self.device(clean=False, node=1).subscribe(Short("nq"), qos=1)
        device = self.device()
        self.assertEqual(device.publish(Short("nq"), b"x", qos=1), ACCEPTED)
        for node in (1, 2):
            self.node(node).kill()
        device.send(publish_packet(Short("nq"), b"x", qos=1, mid=9))
        self.assert_logged(device.client_id, "mqttsn_publish_unanswered")
        device.send(sn.MQTTSNPingReq())
        self.assertIn(device.receive().type, (sn.PINGRESP, sn.DISCONNECT))


if __name__ == "__main__":
    unittest.main()
