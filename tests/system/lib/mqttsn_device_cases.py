"""MQTT-SN devices behind a NAT, with small buffers and short memories, on one node or three."""

import ctypes
import time

from lib.client import Closed
from lib.dtls import DtlsLink, libssl
from lib.mqttsn import ACCEPTED, Short, sn
from lib.mqttsn_cases import LISTENERS, OPTIONS, PSK
from lib.mqttsn_imitations import Emcute, SnTools, Zephyr
from lib.transport import Timeout
from lib.wait import DEADLINE, wait_until

DEVICE_OPTIONS = {**OPTIONS, "node.loops": 2}
DEVICE_LISTENERS = {
    **LISTENERS,
    "hasty": {"mqttsn": {"retry": "50ms"}},
    "few": {**LISTENERS["psk"], "max_connections": 2},
}
FRAGMENT_1024 = 2  # RFC 6066


class DeviceCases:
    """For an SnCase whose nodes have DEVICE_LISTENERS."""

    def imitation(self, kind, listener="hasty"):
        device = kind(self.link(listener), DEADLINE, self.capture)
        self.addCleanup(device.close)
        self.assertEqual(device.connect(self.new_id(), clean=False), ACCEPTED)
        return device

    def reconnect(self, device, listener="hasty"):
        device.move(self.link(listener, node=next(self.names)))
        self.assertEqual(device.connect(device.client_id, clean=False), ACCEPTED)

    def next_payload(self, device):
        """A device that is slower than `retry` is dropped, and connects again."""
        deadline = time.monotonic() + DEADLINE
        while not device.inbox:
            self.assertLess(time.monotonic(), deadline, "no message has come")
            packet = device.receive()
            if packet.type == sn.DISCONNECT:
                self.reconnect(device)
            else:
                device.serve(packet)
        return device.inbox.pop(0).payload

    def assert_logged(self, *texts):
        wait_until(lambda: any(all(text in line for text in texts)
                               for node in self.nodes for line in list(node.lines)),
                   f"a log line with {texts}")

    def secured(self, listener="psk", node=0):
        return DtlsLink(self.link(listener, node), PSK).handshake()

    def sleeper_whose_port_has_passed_on(self, listener):
        """It has a clean session, a will and a message. The second client has its old port."""
        sleeper = self.device(listener, will=self.will(), retry=DEADLINE)
        sleeper.subscribe(self.topic(), qos=1)
        sleeper.go_to_sleep(3600)
        self.mqtt().publish(self.topic(), b"private", qos=1)
        heir = self.stranger(link=sleeper.link)
        sleeper.link = self.link(node=1)
        return sleeper, heir

    def assert_sleep_is_intact(self, sleeper):
        session = self.ctl("session", "show", sleeper.client_id)
        self.assertGreater(int(session["sleep_seconds_left"]), 3000)
        self.assert_got(sleeper.wake(), [(self.topic(), b"private")])

    def test_the_next_owner_of_a_port_neither_ends_nor_shortens_a_sleep(self):
        sleeper, heir = self.sleeper_whose_port_has_passed_on("sn")
        heir.send(sn.MQTTSNPingReq())
        heir.disconnect()
        heir.go_to_sleep(1)
        self.assert_sleep_is_intact(sleeper)
        self.assert_logged("mqttsn_sleeper_not_named")

    def test_the_keep_alive_of_the_next_owner_of_a_port_fetches_nothing(self):
        sleeper, heir = self.sleeper_whose_port_has_passed_on("hasty")

        def answer():
            heir.send(sn.MQTTSNPingReq())
            try:
                return heir.receive(0.05)
            except Timeout:
                return None
        self.assertEqual(wait_until(answer, "an answer").type, sn.DISCONNECT)
        self.assert_sleep_is_intact(sleeper)

    def test_a_new_association_at_the_port_of_a_sleeper_is_a_stranger(self):
        sleeper = self.device(link=self.secured())
        sleeper.subscribe(self.topic(), qos=1)
        sleeper.go_to_sleep(3600)
        self.mqtt().publish(self.topic(), b"private", qos=1)
        self.stranger(link=DtlsLink(sleeper.link.udp, PSK).handshake()).disconnect()
        self.assert_sleep_is_intact(sleeper.move(self.secured(node=1)))

    def test_its_association_names_a_sleeper(self):
        sleeper = self.device(link=self.secured())
        sleeper.go_to_sleep(3600)
        for _ in range(3):
            self.assertEqual(sleeper.wake(), [])
        sleeper.disconnect()
        self.assertIsNone(sleeper.wake())

    def test_a_device_holds_one_association_wherever_it_returns(self):
        device = self.device(link=self.secured("few"))
        device.go_to_sleep(43200)
        for node, how in enumerate(["wake"] * 9 + ["resume", "take over", "clean"], 1):
            old = self.stranger(link=device.link)
            device.link = self.secured("few", node)
            if how == "wake":
                self.assertEqual(device.wake(), [])
            else:
                self.assertEqual(device.connect(device.client_id, how == "clean"), ACCEPTED)
            with self.assertRaises(Closed):
                old.expect(sn.DISCONNECT)
                old.receive()
        self.device(link=self.secured("few")).ping()
        device.ping()

    def test_a_message_above_the_fragment_length_of_a_client_is_dropped(self):
        link = DtlsLink(self.link("psk"), PSK)
        libssl.SSL_set_tlsext_max_fragment_length(ctypes.c_void_p(link.ssl), FRAGMENT_1024)
        device, writer = self.device(link=link.handshake()), self.mqtt()
        device.subscribe(self.topic(), qos=1)
        dropped = self.grows("quorate_publish_dropped_total", reason="too_large")
        for size in (1016, 1015):
            writer.publish(self.topic(), bytes(size), qos=1)
        self.assertEqual(len(device.message().payload), 1015)
        dropped()
        self.assert_logged("mqttsn_message_too_large", f"1016 bytes on {self.topic()}")

    def test_a_message_above_the_buffer_of_a_client_does_not_block_it(self):
        device, writer = self.imitation(SnTools), self.mqtt()
        counted = self.grows("quorate_mqttsn_events_total", event="message_ignored")
        device.subscribe(self.topic(), qos=1)
        for payload in (bytes(300), b"next"):
            writer.publish(self.topic(), payload, qos=1)
        self.assertEqual(self.next_payload(device), b"next")
        counted()
        self.assert_logged("mqttsn_message_ignored", f"300 bytes on {self.topic()}")

    def test_what_a_sleeper_ignores_adds_up_over_its_wake_ups(self):
        device, writer = self.device(), self.mqtt()
        device.subscribe(self.topic(), qos=1)
        device.go_to_sleep(600)
        for payload in (bytes(300), b"next"):
            writer.publish(self.topic(), payload, qos=1)
        for wake_up in range(15):
            device.move(self.link(node=wake_up)).send(sn.MQTTSNPingReq(client_id=device.client_id))
            message = device.expect(sn.PUBLISH)
            self.assertEqual(len(message.data), 300 if wake_up < 14 else 4)
            if 2 <= wake_up < 14:
                device.serve(device.expect(sn.PINGREQ))
            device.send(sn.MQTTSNDisconnect(duration=600))
            while device.receive().type != sn.DISCONNECT:
                pass

    def test_a_device_that_is_out_of_reach_loses_nothing(self):
        device = self.device(clean=False)
        device.subscribe(self.topic(), qos=1)
        device.disconnect()
        self.mqtt().publish(self.topic(), b"kept", qos=1)
        for node in range(4):
            device.move(self.link("hasty", node))
            self.assertEqual(device.connect(device.client_id, clean=False), ACCEPTED)
            while device.receive().type != sn.DISCONNECT:
                pass
        device.retry = DEADLINE
        self.reconnect(device, "sn")
        self.assertEqual(device.message().payload, b"kept")

    def test_a_topic_that_new_firmware_does_not_know_does_not_block_it(self):
        device, writer = self.imitation(Emcute), self.mqtt()
        forgotten = device.subscribe(self.topic("old"), qos=1).tid
        device.subscribe(self.topic("new"), qos=1)
        device.disconnect()
        del device.topics[forgotten]
        for name in ("old", "old", "new"):
            writer.publish(self.topic(name), name.encode(), qos=1)
        self.reconnect(device)
        self.assertEqual(self.next_payload(device), b"new")
        self.assert_logged("mqttsn_message_ignored", self.topic("old"))

    def test_a_lost_datagram_loses_no_message_of_a_client_that_rejects_dup(self):
        device = self.imitation(Emcute, "lossy")
        device.subscribe(self.topic(), qos=1)
        self.mqtt().publish(self.topic(), b"x", qos=1)
        device.expect(sn.PUBLISH)
        self.assertEqual(self.next_payload(device), b"x")

    def test_a_restarted_device_is_told_its_ids_and_a_sleeper_is_told_them_once(self):
        device, writer = self.imitation(Zephyr, "sn"), self.mqtt()
        device.subscribe(self.topic("exact"), qos=1)
        device.subscribe(self.topic("any/+"), qos=1)
        device.disconnect()
        device.topics.clear()
        writer.publish(self.topic("exact"), b"x", qos=1)
        self.reconnect(device, "sn")
        self.assertEqual(device.message().topic, self.topic("exact"))
        device.go_to_sleep(600)
        for node in range(5):
            writer.publish(self.topic("any/a"), b"x", qos=1)
            self.assert_got(device.move(self.link(node=node)).wake(), [(self.topic("any/a"), b"x")])
        self.assertEqual(device.slots, 2)

    def test_a_device_that_restarts_at_once_is_answered(self):
        for clean, will in ((True, None), (False, self.will())):
            device = self.device(clean=clean, will=will)
            device.subscribe(self.topic(), qos=1)
            device.topics.clear()
            self.assertEqual(device.connect(device.client_id, clean, will=will), ACCEPTED)
            self.mqtt().publish(self.topic(), b"x", qos=1)
            self.assert_got([device.message()], [(self.topic(), b"x")])

    def test_topic_ids_fit_a_signed_byte(self):
        for node in range(10):
            device = self.device(node=node)
            ids = [device.register(self.topic("a")).tid, device.subscribe(self.topic("b")).tid]
            self.assertLess(max(ids), 128)

    def test_a_client_without_an_id_is_given_one(self):
        reader, devices = self.mqtt("id"), [self.stranger(node=node) for node in (0, 2)]
        for device in devices:
            self.assertEqual(device.connect(""), ACCEPTED)
        for device in devices:
            self.assertEqual(device.publish(Short("id"), b"x", qos=1), ACCEPTED)
            self.assertEqual(reader.message().payload, b"x")

    def test_a_device_gets_its_puback_before_its_own_message(self):
        device = self.device()
        tid = device.subscribe(self.topic()).tid
        for mid in range(100, 110):
            device.send(sn.MQTTSNPublish(qos=1, tid=tid, mid=mid, data=b"x"))
            kinds = [device.receive().type for _ in range(2)]
            if kinds == [sn.PUBACK, sn.PUBLISH]:  # the message waits for a second at most
                return
        self.fail("the message always came first")

    def test_each_node_has_a_gateway_id_of_its_own(self):
        ids = {self.stranger(node=node).request(sn.MQTTSNSearchGW(), sn.GWINFO).gw_id
               for node in range(len(self.nodes))}
        self.assertEqual(ids, set(range(1, len(self.nodes) + 1)))
