"""MQTT-SN on one node against the habits of deployed clients, and the log of its refusals."""

import unittest

from lib.case import quorate_only
from lib.file_broker import FileBroker
from lib.mqttsn import ACCEPTED, NOT_SUPPORTED, Predefined, Short, encode, publish_packet, sn
from lib.mqttsn_cases import SnCase, prepare
from lib.mqttsn_device_cases import DEVICE_LISTENERS, DEVICE_OPTIONS, DeviceCases


@quorate_only
class OneNode(DeviceCases, SnCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        broker = prepare(FileBroker(DEVICE_OPTIONS), {
            **DEVICE_LISTENERS, "named": {"auth": {"allow_empty_client_id": False}}})
        cls.addClassCleanup(broker.stop)
        cls.nodes = [broker.start()]

    def test_a_sleeper_knows_its_ids_after_a_crash_of_the_broker(self):
        device = self.device()
        device.subscribe(self.topic("+"), qos=1)
        self.mqtt().publish(self.topic(), b"first", qos=1)
        device.message()
        device.go_to_sleep(600)
        self.node().restart_after_kill()
        self.mqtt().publish(self.topic(), b"second", qos=1)
        device.send(sn.MQTTSNPingReq(client_id=device.client_id))
        self.assertEqual(device.expect(sn.PUBLISH).data, b"second")

    def test_an_empty_client_id_needs_clean_session_and_can_be_forbidden(self):
        self.assertEqual(self.stranger().connect("", clean=False), NOT_SUPPORTED)
        self.assert_logged("mqttsn_connect_refused", "requires CleanSession")
        self.assertEqual(self.stranger("named").connect(""), NOT_SUPPORTED)
        self.assert_logged("auth.allow_empty_client_id")

    def test_padding_is_passed_over(self):
        reader, device = self.mqtt("pd"), self.device()
        device.send(encode(publish_packet(Short("pd"), b"x")) + b"\0")
        self.assertEqual(reader.message().payload, b"x")

    def test_each_refusal_of_a_stranger_is_logged_once_with_its_cause(self):
        cases = (("sn", b"\x02\x03", "not a message of an MQTT-SN 1.2 client"),
                 ("sn", b"\x07\x04\x04\x02\x00\x3cc", "protocol ID"),
                 ("sn", publish_packet(Short("no"), b"x"), "no client is connected"),
                 ("sn", publish_packet(Predefined(77), b"x", qos=-1), "predefined or short"),
                 ("hasty", publish_packet(Short("no"), b"x", qos=-1), "QoS -1 is off"))
        counted = self.grows("quorate_datagrams_dropped_total", 20 * len(cases))
        for listener, body, cause in cases:
            stranger = self.stranger(link=self.link(listener, source="127.0.0.77"))
            for _ in range(20):
                stranger.send(body)
            self.assert_logged("127.0.0.77", cause)
        counted()
        first_lines = [line for line in self.node().lines
                       if "127.0.0.77" in line and "period_s" not in line]
        self.assertEqual(len(first_lines), len(cases))

    def test_each_refusal_of_a_client_is_logged_with_its_cause(self):
        device = self.device()
        for code, cause in (
                (device.publish(200, b"x", qos=1), "topic ID 200"),
                (device.register("a/#").return_code, "invalid or not allowed"),
                (device.subscribe("a", qos=3).return_code, "QoS -1 in SUBSCRIBE"),
                (device.publish(device.register("$SYS/x").tid, b"x", qos=1), "an access rule"),
                (device.request(sn.MQTTSNWillMsgUpd(will_msg="x"), sn.WILLMSGRESP).return_code,
                 "no will topic")):
            self.assertNotEqual(code, ACCEPTED)
            self.assert_logged(device.client_id, cause)


if __name__ == "__main__":
    unittest.main()
