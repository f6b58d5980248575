"""MQTT-SN QoS -1: one client of the broker publishes for many addresses."""

import unittest

from lib.case import quorate_only
from lib.file_broker import FileBroker
from lib.mqttsn import Short
from lib.mqttsn_cases import OPTIONS, SnCase, prepare

ACL = """rules:
  - {deny: publish, address: 127.0.0.2/32, topic: "#"}
  - {allow: publish, user: sensors, topic: "#"}
"""
LISTENERS = {"sn": {"mqttsn": {"qos_minus_one": {"user": "sensors"}}, "auth": {"acl": "sn.acl"}}}


@quorate_only
class QosMinusOne(SnCase):
    def setUp(self):
        super().setUp()
        # One loop, so that all sources share the client and keep their order.
        options = {**OPTIONS, "node.loops": 1, "auth.ban_file": "bans"}
        broker = prepare(FileBroker(options), LISTENERS)
        self.addCleanup(broker.stop)
        broker.write_file("sn.acl", ACL)
        broker.write_file("bans", "address 127.0.0.3/32\n")
        self.nodes = [broker.start()]
        self.reader = self.mqtt("up")

    def send(self, payload, source="127.0.0.1"):
        self.stranger(link=self.link(source=source)).publish(Short("up"), payload, qos=-1)

    def test_acl_rules_and_bans_apply_to_each_source_address(self):
        refused = self.drops("refused", 2)
        for number in (1, 2, 3, 4):
            self.send(b"%d" % number, f"127.0.0.{number}")
        self.send(b"end")
        self.assert_got(self.reader.until("end"), [("up", b"1"), ("up", b"4")])
        refused()

    def test_a_ban_of_the_user_applies_until_it_is_lifted(self):
        self.send(b"before")
        self.assertEqual(self.reader.message().payload, b"before")
        self.node().write_file("bans", "user sensors\n")
        self.node().hang_up()
        refused = self.drops("refused")
        self.send(b"banned")
        refused()
        self.node().write_file("bans", "")
        self.node().hang_up()
        self.send(b"end")
        self.assertEqual(self.reader.until("end"), [])
        self.assertEqual(self.node().terminate(), 0)

    def test_what_exceeds_the_publish_rate_is_dropped(self):
        self.node().reload(limits__publish_rate="2/h")
        dropped = self.drops("overload", 3)
        for number in range(5):
            self.send(b"%d" % number, f"127.0.1.{number + 1}")
        dropped()
        self.assertEqual([self.reader.message().payload for _ in range(2)], [b"0", b"1"])


if __name__ == "__main__":
    unittest.main()
