"""MQTT-SN on three nodes, also through the death of one."""

import unittest

from lib.case import quorate_only
from lib.mqttsn import ACCEPTED
from lib.mqttsn_cases import OPTIONS, SharedCases, SnCase, prepare
from lib.nodes import Nodes
from lib.wait import wait_until


@quorate_only
class ThreeNodes(SharedCases, SnCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.nodes = Nodes(3, OPTIONS)
        cls.addClassCleanup(cls.nodes.stop)
        for node in cls.nodes:
            prepare(node)
        cls.nodes.start()

    def fall_asleep(self, number):
        """A sleeper with a topic ID from REGISTER, one from SUBACK and one from the gateway."""
        device = self.device(will=self.will(), clean=number % 2 == 0)
        device.register(self.topic(f"{number}/up"))
        device.subscribe(self.topic(f"{number}/exact"), qos=1)
        device.subscribe(self.topic(f"{number}/any/#"), qos=2)
        self.mqtt().publish(self.topic(f"{number}/any/known"), b"first", qos=1)
        self.assertEqual(device.message().payload, b"first")
        device.go_to_sleep(600)
        return device

    def test_when_their_node_has_died_sleepers_wake_at_another(self):
        """Sorts last, because it leaves two nodes. So many that the dead node led some."""
        sleepers = [self.fall_asleep(number) for number in range(6)]
        self.device(will=self.will(payload=b"active"))
        with self.node(1).client() as mourner:
            mourner.connect("mourner", props={"session_expiry": 600})
            mourner.subscribe(self.topic("will"), self.topic("+/up"), qos=1)
            for number in range(len(sleepers)):
                mourner.publish(self.topic(f"{number}/exact"), b"before", qos=1)
            self.node(0).kill()
            self.assertEqual(mourner.message().payload, b"active")
            self.nodes.await_ready(self.nodes.others(self.node(0)))
            for number, device in enumerate(sleepers):
                expected = {self.topic(f"{number}/exact"): b"before"}
                for name in ("known", "new"):
                    expected[self.topic(f"{number}/any/{name}")] = b"after"
                    mourner.publish(self.topic(f"{number}/any/{name}"), b"after", qos=2)
                self.check_sleeper(device.move(self.link(node=1 + number % 2)), expected)
                self.assertEqual(mourner.message().topic, self.topic(f"{number}/up"))
            self.assert_no_will(mourner)

    def check_sleeper(self, device, expected):
        """The client itself fails if an ID that it knows gets another name."""
        known, got = dict(device.topics), {}

        def complete():
            got.update(each[:2] for each in device.wake())
            return len(got) == len(expected)
        wait_until(complete, lambda: f"{expected} instead of {got}")
        self.assertEqual(got, expected)
        self.assertEqual(len(device.topics), len(known) + 1)
        self.assertEqual(device.connect(device.client_id, clean=False), ACCEPTED)
        up = next(tid for tid, name in known.items() if name.endswith("/up"))
        self.assertEqual(device.publish(up, b"x", qos=1), ACCEPTED)
        device.disconnect()


if __name__ == "__main__":
    unittest.main()
