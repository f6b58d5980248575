#!/usr/bin/python3
"""The traffic of clients and the top lists on one node, also over MQTT-SN."""

import unittest

from lib import mqttsn_cases
from lib.case import quorate_only
from lib.datagrams import UdpLink
from lib.dtls import DtlsLink
from lib.file_broker import FileBroker
from lib.mqttsn import ACCEPTED, Short, SnClient, sn
from lib.traffic_cases import LISTENERS, OPTIONS, TRANSPORTS, TrafficCases
from lib.wait import wait_until


@quorate_only
class OneNode(TrafficCases, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        broker = FileBroker({**OPTIONS, "auth.allow_anonymous": True}, TRANSPORTS, LISTENERS)
        cls.addClassCleanup(broker.stop)
        cls.nodes = [mqttsn_cases.prepare(broker).start()]

    def sensor(self, link):
        client = SnClient(link)
        self.addCleanup(client.close)
        return client

    def udp(self, listener="sn"):
        return UdpLink(self.nodes[0].ports[listener])

    def test_an_mqttsn_client_has_totals_and_dtls_details(self):
        device = self.sensor(DtlsLink(self.udp("psk"), psk=mqttsn_cases.PSK).handshake())
        self.assertEqual(device.connect("soil", keep_alive=900), ACCEPTED)
        device.subscribe("sn", qos=1)
        device.publish(Short("sn"), b"21", qos=1)
        device.message()
        shown = self.show("soil")
        self.assertEqual((shown["traffic"]["messages_in"], shown["traffic"]["messages_out"],
                          shown["keep_alive_seconds"]), (1, 1, 900))
        self.assertEqual((shown["tls"]["version"], shown["tls"]["psk_identity"]),
                         ("DTLS 1.2", "pump"))
        self.assertIn("PSK_WITH_", shown["tls"]["cipher"])

    def test_the_will_topic_of_an_mqttsn_client_follows_its_updates_and_its_session(self):
        device = self.sensor(self.udp())
        device.connect("rain", clean=False, will={"topic": "will/1", "payload": b"x"})
        self.assertEqual(self.show("rain")["will_topic"], "will/1")
        for topic in ("will/2", "$SYS/refused"):
            device.request(sn.MQTTSNWillTopicUpd(will_topic=topic), sn.WILLTOPICRESP)
            self.assertEqual(self.show("rain")["will_topic"], "will/2")
        device.go_to_sleep(600)
        self.assertEqual(device.connect("rain", clean=False), ACCEPTED)
        self.assertEqual(self.show("rain")["will_topic"], "will/2")
        device.request(b"\x02\x1a", sn.WILLTOPICRESP)  # an empty WILLTOPICUPD
        self.assertEqual(self.show("rain")["will_topic"], "")

    def test_a_publisher_without_a_session_is_listed(self):
        sensor = self.sensor(self.udp())

        def listed():
            sensor.publish(Short("m1"), b"21", qos=-1)
            return [each for each in self.ask("cluster", "overview")["top_publishers"]
                    if each["sessionless"]]
        self.assertEqual(wait_until(listed, "QoS -1 is listed")[0]["user"], "sensors")


if __name__ == "__main__":
    unittest.main()
