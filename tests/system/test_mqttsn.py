"""MQTT-SN on one node: the protocol, its limits, and datagrams that are not welcome."""

import contextlib
import random
import unittest

from lib import sparkplug_wire as sp
from lib.broker import command_line
from lib.case import quorate_only
from lib.datagrams import UdpLink
from lib.file_broker import FileBroker
from lib.mqttsn import (ACCEPTED, CONGESTION, NOT_SUPPORTED, Predefined, Short, encode,
                        publish_packet, sn)
from lib.mqttsn_cases import (LISTENERS, OPTIONS, PREDEFINED, ProtocolCases, SharedCases, SnCase,
                              prepare)
from lib.transport import Timeout
from lib.wait import let_pass, wait_until

ACL = """rules:
  - {allow: publish, user: sensors, topic: fixed/raw}
  - {allow: all, anonymous: true, topic: "test/+/open/#"}
"""
MORE_LISTENERS = {
    "strict": {"mqttsn": {"predefined": PREDEFINED, "max_topics": 2, "max_datagram": "100B",
                          "max_sleep": "1s", "session_expiry": "1s", "retry": "1m"}},
    "hasty": {"mqttsn": {"retry": "50ms", "retries": 2}},
    "guarded": {**LISTENERS["sn"], "auth": {"acl": "sn.acl"}, "allow_from": ["127.0.0.1/32"]},
    "closed": {"auth": {"allow_anonymous": False}},
    "small": {"max_connections": 1},
}


@quorate_only
class OneNode(SharedCases, ProtocolCases, SnCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        broker = prepare(FileBroker(OPTIONS), {**LISTENERS, **MORE_LISTENERS})
        cls.addClassCleanup(broker.stop)
        broker.write_file("sn.acl", ACL)
        cls.nodes = [broker.start()]

    def test_a_sleeper_outlasts_a_crash_of_the_broker(self):
        device = self.device(will=self.will(retain=1))
        tid = device.subscribe(self.topic(), qos=1).tid
        device.go_to_sleep(600)
        self.mqtt().publish(self.topic(), b"x", qos=1)
        self.node().restart_after_kill()
        self.assertEqual(device.wake(), [(self.topic(), b"x", 1, False, tid)])
        self.assert_no_will(self.mqtt(self.topic("will")))

    def test_a_sparkplug_birth_gets_a_certificate(self):
        broker = prepare(FileBroker({**OPTIONS, "sparkplug.aware": True}))
        self.addCleanup(broker.stop)
        self.nodes, topic = [broker.start()], "spBv1.0/plant/NBIRTH/meter"
        host, device = self.mqtt(sp.CERTIFICATES + topic), self.device()
        device.publish(device.register(topic).tid, sp.birth())
        self.assertEqual(host.message().payload, sp.birth())

    def test_qos_0_keeps_its_order_when_a_sleeper_connects(self):
        device, writer = self.device(), self.mqtt()
        device.subscribe(self.topic(), qos=0)
        device.go_to_sleep(600)
        payloads = [b"%d" % number for number in range(100)]
        writer.publish(self.topic(), payloads[0], qos=1)
        self.assertEqual(device.connect(device.client_id, clean=False), ACCEPTED)
        for payload in payloads[1:]:
            writer.publish(self.topic(), payload)
        self.assertEqual([each.payload for each in device.messages(100)], payloads)

    def test_a_sleep_that_is_not_committed_is_not_confirmed(self):
        stranger, device = self.stranger(), self.device()
        device.go_to_sleep(600)
        with self.node().client() as successor:
            self.assertEqual(successor.connect(device.client_id).code, 0)
            for client in (stranger, device):
                client.send(sn.MQTTSNDisconnect(duration=300))
                client.silence()

    def test_server_keep_alive_applies_only_to_a_duration_of_zero(self):
        self.addCleanup(self.node().reload, mqtt__server_keep_alive="1h")
        self.node().reload(mqtt__server_keep_alive="1s")
        device, endless = self.device(keep_alive=7200), self.device(keep_alive=0)
        endless.expect(sn.DISCONNECT)
        self.assertEqual(self.mqtt().wait_closed().code, 0x8D)
        device.silence()
        device.ping()

    def test_a_client_that_never_acknowledges_is_lost(self):
        reader = self.mqtt(self.topic("will"))
        device = self.device("hasty")
        for body in (sn.MQTTSNWillTopicUpd(will_topic=self.topic("will")),
                     sn.MQTTSNWillMsgUpd(will_msg="gone")):
            device.request(body, sn.WILLTOPICRESP, sn.WILLMSGRESP)
        device.subscribe(self.topic(), qos=1)
        reader.publish(self.topic(), b"x", qos=1)
        self.assertEqual([device.expect(sn.PUBLISH).dup for _ in range(3)], [0, 1, 1])
        device.expect(sn.DISCONNECT)
        self.assertEqual(reader.message().payload, b"gone")

    def test_the_acl_applies_to_publishing_subscribing_and_wills(self):
        reader = self.mqtt(self.topic("#"))
        self.assertEqual(self.stranger("guarded").connect("w", will=self.will()), NOT_SUPPORTED)
        device = self.device("guarded", will=self.will(topic=self.topic("open/will")))
        self.assertEqual(device.subscribe(self.topic("#")).return_code, NOT_SUPPORTED)
        update = sn.MQTTSNWillTopicUpd(will_topic=self.topic("will"))
        self.assertEqual(device.request(update, sn.WILLTOPICRESP).return_code, NOT_SUPPORTED)
        denied, allowed = (device.register(self.topic(each)).tid for each in ("shut", "open/a"))
        for qos in (1, 2):
            self.assertEqual(device.publish(denied, b"x", qos), NOT_SUPPORTED)
        self.assertEqual(device.publish(allowed, b"end", qos=1), ACCEPTED)
        self.assertEqual(reader.until("end"), [])

    def test_qos_minus_one_has_the_rights_of_its_user_and_is_off_by_default(self):
        reader, sensor = self.mqtt("fixed/#"), self.stranger("guarded")
        refused = self.grows("quorate_datagrams_dropped_total")
        self.stranger("strict").publish(Predefined(2), b"off", qos=-1)
        refused()
        sensor.publish(Predefined(3), b"denied", qos=-1)
        sensor.publish(Predefined(2), b"end", qos=-1)
        self.assertEqual(reader.until("end"), [])

    def test_a_listener_may_refuse_anonymous_clients_or_further_ones(self):
        self.assertEqual(self.stranger("closed").connect(self.new_id()), NOT_SUPPORTED)
        first = self.device("small")
        self.assertEqual(self.stranger("small").connect(self.new_id()), CONGESTION)
        first.disconnect()
        wait_until(lambda: self.stranger("small").connect(self.new_id()) == ACCEPTED, "a place")

    def test_the_publish_rate_applies(self):
        self.addCleanup(self.node().reload, limits__publish_rate="off")
        self.node().reload(limits__publish_rate="5/s")
        device, before = self.device(), self.metric("quorate_throttled_total", limit="publish_rate")

        def paced():
            for _ in range(6):
                device.publish(Short("pr"), b"x")
            self.assertEqual(device.publish(Short("pr"), b"x", qos=1), ACCEPTED)
            return self.metric("quorate_throttled_total", limit="publish_rate") > before

        wait_until(paced, "a burst outruns the refill")

    def test_clients_and_bytes_are_counted(self):
        counted = [self.grows("quorate_bytes_received_total", 100, transport="mqttsn"),
                   self.grows("quorate_bytes_sent_total", 10, transport="mqttsn"),
                   self.grows("quorate_connects_total", result="accepted"),
                   self.grows("quorate_publish_received_total", qos="1")]
        self.device().publish(Short("nn"), bytes(100), qos=1)
        for each in counted:
            each()
        wait_until(lambda: self.metric("quorate_sockets", transport="mqttsn"), "a socket")

    def test_topic_ids_are_bounded(self):
        device = self.device("strict")
        answers = [device.register(self.topic(each)) for each in "abca"]
        self.assertEqual([each.return_code == ACCEPTED for each in answers],
                         [True, True, False, True])
        self.assertEqual(answers[3].tid, answers[0].tid)
        device.subscribe(self.topic("#"), qos=1)
        dropped, writer = self.grows("quorate_publish_dropped_total"), self.mqtt()
        writer.publish(self.topic("c"), b"no ID is left", qos=1)
        writer.publish(self.topic("a"), b"x", qos=1)
        self.assertEqual(device.message()[:2], (self.topic("a"), b"x"))
        dropped()

    def test_messages_above_max_datagram_are_dropped_and_counted_both_ways(self):
        device, peer = self.device("strict"), self.mqtt("up")
        dropped = self.drops("oversized")
        device.publish(Short("up"), bytes(94))
        device.publish(Short("up"), bytes(93))
        self.assertEqual(len(peer.message().payload), 93)
        dropped()
        device.subscribe(self.topic(), qos=1)
        dropped = self.grows("quorate_publish_dropped_total")
        for size in (94, 93):
            peer.publish(self.topic(), bytes(size), qos=1)
        self.assertEqual(len(device.message().payload), 93)
        dropped()

    def test_waking_starts_a_sleep_again_and_max_sleep_shortens_it(self):
        reader = self.mqtt(self.topic("will"))
        self.device("strict", will=self.will()).go_to_sleep(600)

        def outlasts_its_sleep():
            device = self.device()
            device.go_to_sleep(1)
            for _ in range(5):
                let_pass(0.45)
                if device.wake() is None:
                    return False
            return True
        wait_until(outlasts_its_sleep, "a client that wakes twice a second is not lost")
        self.assertEqual(reader.message().payload, b"gone")
        self.node().lines_since(0, "mqttsn_sleep_shortened")

    def test_an_offline_session_expires(self):
        expired = self.grows("quorate_sessions_expired_total")
        device = self.device("strict", clean=False)
        tid = device.register(self.topic()).tid
        device.disconnect()
        expired()
        wait_until(lambda: device.client_id not in str(self.ctl("session", "list")), "it expires")
        self.assertEqual(device.connect(device.client_id, clean=False), ACCEPTED)
        self.assertNotEqual(device.publish(tid, b"x", qos=1), ACCEPTED)

    def test_other_addresses_than_allow_from_get_no_answer(self):
        outsider = self.stranger(link=self.link("guarded", source="127.0.0.2"))
        dropped = self.drops("not_allowed")
        outsider.send(sn.MQTTSNConnect(client_id="outsider", cleansess=1))
        dropped()
        outsider.silence(0)

    def test_beyond_loopback_a_listener_needs_dtls_or_allow_from(self):
        def check(entry):  # nothing is opened
            return command_line("--check-config", "--set", "auth.allow_anonymous=true", "--set",
                                f"listeners=[{{{entry}}}]", cwd=self.node().home)
        refused = check("url: 'mqttsn://0.0.0.0:1884'")
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn("allow_from", refused.stdout)
        for entry in ("url: 'mqttsn://0.0.0.0:1884', allow_from: [192.0.2.0/24]",
                      "url: 'mqttsns://0.0.0.0:8884', tls: {psk_file: devices.psk}"):
            result = check(entry)
            self.assertEqual(result.returncode, 0, result.stdout)

    def test_an_unknown_peer_is_told_to_disconnect_and_searchgw_is_answered(self):
        stranger = self.stranger(link=self.link(source="127.0.0.3"))
        stranger.send(sn.MQTTSNSearchGW())
        stranger.expect(sn.GWINFO)
        stranger.send(publish_packet(Short("no"), b"x", qos=1, mid=1))
        stranger.expect(sn.DISCONNECT)
        stranger.silence(0.1)

    def test_an_unknown_peer_never_gets_more_bytes_than_it_sent(self):
        probes = [bytes([2 + size, kind, *[fill] * size])
                  for kind in range(0x1E) for size in (0, 1, 2, 5) for fill in (0, 1)]
        probes += [encode(sn.MQTTSNConnect(client_id="w", will=1, cleansess=1)),
                   encode(sn.MQTTSNPingReq(client_id="x"))]
        links = [UdpLink(self.node().ports["hasty"], f"127.0.1.{number + 1}")
                 for number in range(len(probes))]
        for link, probe in zip(links, probes, strict=True):
            self.addCleanup(link.close)
            link.send(probe)
        totals = [0] * len(links)

        def collect_answers():
            for number, link in enumerate(links):
                with contextlib.suppress(Timeout):
                    while True:
                        totals[number] += len(link.receive(0))
            return sum(total > 0 for total in totals)

        wait_until(lambda: collect_answers() > 10, "more than ten probes are answered")
        let_pass(0.5)  # longer than the gateway would repeat a message
        collect_answers()
        for total, probe in zip(totals, probes, strict=True):
            self.assertLessEqual(total, len(probe), probe)

    def test_answers_to_an_unknown_address_have_a_rate(self):
        flooder = self.stranger(link=self.link(source="127.0.0.4"))
        probe = encode(sn.MQTTSNPubrel(mid=1))

        def unanswered():
            samples = self.node().metrics()
            return (samples['quorate_datagrams_dropped_total{reason="unknown_peer"}']
                    - samples['quorate_bytes_sent_total{transport="mqttsn"}'] / 2)

        def flood():
            for _ in range(200):
                flooder.send(probe)
            return unanswered() > before + 100
        before = unanswered()
        wait_until(flood, "some datagrams get no DISCONNECT")

    def test_malformed_datagrams_are_counted_and_disturb_nobody(self):
        device, reader = self.device(), self.mqtt(self.topic())
        tid = device.register(self.topic()).tid
        bad = [b"\x00", b"\x01", b"\x01\x00", b"\x01\x00\x02\x0c", b"\x09\x0c\x00", b"\x02\x0c",
               b"\x02\x03", b"\x03\x04\x00", b"\x03\x18\x00", b"\x03\x0a\x00", b"\xff" * 200]
        dropped = self.drops("malformed", 2 * len(bad))
        stranger = self.stranger(link=self.link(source="127.0.0.5"))
        for data in bad:
            device.send(data)
            stranger.send(data)
        dropped()
        dice = random.Random(1)
        for _ in range(10):
            for size in range(40):
                stranger.send(bytes([size + 2, dice.randrange(0x1E)]) + dice.randbytes(size))
            self.assertEqual(device.publish(tid, b"alive", qos=1), ACCEPTED)
            self.assertEqual(reader.message().payload, b"alive")


if __name__ == "__main__":
    unittest.main()
