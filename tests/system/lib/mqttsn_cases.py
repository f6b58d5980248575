"""MQTT-SN: the base class of its tests, and the cases that are the same for one node and three."""

import itertools
import json
import time
import unittest

from lib.datagrams import LOOPBACK, LossyRelay, UdpLink
from lib.dtls import DtlsLink
from lib.mqttsn import (ACCEPTED, INVALID_TOPIC_ID, Predefined, Short, SnClient, add_listeners,
                        check_with_tshark, publish_packet, sn)
from lib.users import ctl
from lib.wait import wait_until

PSK = ("pump", b"0123456789abcdef")
PREDEFINED = {"1": "fixed/one", "2": "fixed/raw", "3": "fixed/secret"}
OPTIONS = {"cluster.shards": 4, "auth.allow_anonymous": True}
LISTENERS = {
    "sn": {"mqttsn": {"predefined": PREDEFINED, "qos_minus_one": {"user": "sensors"},
                      "retry": "1m"}},
    "lossy": {"mqttsn": {"retry": "100ms", "retries": 100}},
    "psk": {"tls": {"psk_file": "devices.psk"}, "mqttsn": {"retry": "1m"}},
}
_serial = itertools.count(1)


def prepare(node, listeners=None):
    node.write_file("devices.psk", f"{PSK[0]}:{PSK[1].hex()}\n")
    return add_listeners(node, listeners or LISTENERS)


class SnCase(unittest.TestCase):
    """`nodes` run with listeners of these names. Clients of MQTT use another node if there is one.
    At the end, tshark has to agree with Scapy on everything that the gateways sent."""

    nodes = ()
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.capture = []

    @classmethod
    def tearDownClass(cls):
        check_with_tshark(cls.capture)

    def setUp(self):
        self.serial = next(_serial)
        self.names = itertools.count(1)

    def node(self, number=0):
        return self.nodes[number % len(self.nodes)]

    def topic(self, suffix="t"):
        return f"test/{self.serial}/{suffix}"

    def new_id(self):
        return f"c{self.serial}x{next(self.names)}"

    def link(self, listener="sn", node=0, source=LOOPBACK):
        return UdpLink(self.node(node).ports[listener], source)

    def stranger(self, listener="sn", node=0, link=None, retry=None):
        client = SnClient(link or self.link(listener, node), retry, self.capture)
        self.addCleanup(client.close)
        return client

    def device(self, listener="sn", node=0, link=None, retry=None, client_id=None, **options):
        client = self.stranger(listener, node, link, retry)
        self.assertEqual(client.connect(client_id or self.new_id(), **options), ACCEPTED)
        return client

    def relay(self, listener, seed):
        relay = LossyRelay(self.node().ports[listener], seed)
        self.addCleanup(relay.close)
        return relay

    def mqtt(self, *filters, node=1, qos=2):
        client = self.node(node).client()
        self.addCleanup(client.close)
        self.assertEqual(client.connect(self.new_id()).code, 0)
        if filters:
            client.subscribe(*filters, qos=qos)
        return client

    def will(self, **more):
        return {"topic": self.topic("will"), "payload": b"gone", "qos": 1, **more}

    def metric(self, name, **labels):
        return sum(node.metric(name, **labels) for node in self.nodes if node.is_running())

    def grows(self, name, by=1, **labels):
        """A function that waits until the metric has grown by at least so much from now."""
        before = self.metric(name, **labels)
        return lambda: wait_until(lambda: self.metric(name, **labels) >= before + by,
                                  f"{name} {labels} grows by {by}")

    def drops(self, reason, by=1):
        return self.grows("quorate_datagrams_dropped_total", by, reason=reason)

    def ctl(self, *arguments):
        code, out, err = ctl(self.node(2), "-o", "json", *arguments)
        self.assertEqual(code, 0, err)
        return json.loads(out)

    def assert_got(self, messages, expected):
        self.assertEqual([(each.topic, each.payload) for each in messages], expected)

    def assert_no_will(self, reader):
        """`reader` has subscribed to the will's topic."""
        self.mqtt().publish(self.topic("will"), b"end", qos=1)
        self.assertEqual(reader.until("end"), [])


class SharedCases:
    """For an SnCase whose nodes have LISTENERS."""

    def test_each_qos_reaches_mqtt_with_each_kind_of_topic(self):
        device = self.device()
        reader = self.mqtt(self.topic(), "fixed/one", "up")
        for topic, name in ((device.register(self.topic()).tid, self.topic()),
                            (Predefined(1), "fixed/one"), (Short("up"), "up")):
            for qos in (0, 1, 2):
                self.assertEqual(device.publish(topic, b"%d" % qos, qos), ACCEPTED if qos else None)
                message = reader.message()
                self.assertEqual((message.topic, message.payload, message.qos),
                                 (name, b"%d" % qos, qos))

    def test_each_qos_comes_from_mqtt_with_each_kind_of_topic(self):
        device, writer = self.device(), self.mqtt()
        for topic, name in ((self.topic(), self.topic()), (Predefined(1), "fixed/one"),
                            (Short("dn"), "dn")):
            answer = device.subscribe(topic, qos=2)
            self.assertEqual((answer.return_code, answer.qos), (ACCEPTED, 2))
            for qos in (0, 1, 2):
                payload = bytes(150 * qos)  # the last needs a length of three bytes
                writer.publish(name, payload, qos=qos)
                self.assertEqual(device.message()[:3], (topic, payload, qos))
            device.unsubscribe(topic)
            writer.publish(name, b"unwanted", qos=1)
        device.subscribe(self.topic("end"), qos=1)
        writer.publish(self.topic("end"), b"end", qos=1)
        self.assertEqual(device.message().payload, b"end")

    def test_qos_minus_one_needs_no_connection(self):
        reader, sensor = self.mqtt("fixed/raw", "m1"), self.stranger()
        counted = self.grows("quorate_mqttsn_events_total", 2, event="qos_minus_one")
        for topic, name in ((Predefined(2), "fixed/raw"), (Short("m1"), "m1")):
            sensor.publish(topic, b"21", qos=-1)
            message = reader.message()
            self.assertEqual((message.topic, message.payload, message.qos), (name, b"21", 0))
        counted()
        sensor.silence(0)

    def test_a_wildcard_registers_each_topic_once_before_its_message(self):
        device, writer = self.device(), self.mqtt()
        self.assertEqual(device.subscribe(self.topic("+/temp"), qos=1).tid, 0)
        ids = {}
        for room in "aba":
            name = self.topic(f"{room}/temp")
            writer.publish(name, room.encode(), qos=1)
            if room not in ids:
                register = device.expect(sn.REGISTER)
                self.assertEqual(register.topic_name.decode(), name)
                ids[room] = register.tid
                device.serve(register)
            publish = device.expect(sn.PUBLISH)
            self.assertEqual((publish.tid, publish.data), (ids[room], room.encode()))
            device.serve(publish)
        self.assertNotEqual(ids["a"], ids["b"])

    def test_retained_messages_go_both_ways(self):
        device = self.device()
        tid = device.register(self.topic("up")).tid
        self.assertEqual(device.publish(tid, b"kept", qos=1, retain=True), ACCEPTED)
        message = self.mqtt(self.topic("up")).message()
        self.assertEqual((message.payload, message.retain), (b"kept", True))
        for topic in (self.topic("up"), self.topic("#")):
            late = self.device(node=2)
            late.subscribe(topic, qos=1)
            self.assertEqual(late.message()[:4], (self.topic("up"), b"kept", 1, True))

    def test_a_session_keeps_its_ids_and_messages_unless_it_is_cleaned(self):
        device, reader = self.device(clean=False), self.mqtt(self.topic("up"))
        tid = device.register(self.topic("up")).tid
        down = device.subscribe(self.topic("down"), qos=1).tid
        device.disconnect()
        reader.publish(self.topic("down"), b"queued", qos=1)
        self.assertEqual(device.move(self.link(node=2)).connect(device.client_id, False), ACCEPTED)
        self.assertEqual(device.message()[:2], (self.topic("down"), b"queued"))
        self.assertEqual(device.publish(tid, b"again", qos=1), ACCEPTED)
        self.assertEqual(reader.message().payload, b"again")
        self.assertEqual(device.register(self.topic("up")).tid, tid)
        self.assertNotIn(device.register(self.topic("new")).tid, (0, tid, down))
        self.assertEqual(device.move(self.link()).connect(device.client_id, True), ACCEPTED)
        self.assertEqual(device.publish(tid, b"lost", qos=1), INVALID_TOPIC_ID)

    def test_a_silent_client_and_a_sleeper_that_does_not_wake_have_their_wills_published(self):
        reader = self.mqtt(self.topic("will"))
        began = time.monotonic()
        self.device(keep_alive=1, will=self.will(payload=b"silent", retain=1))
        sleeper = self.device(will=self.will(payload=b"asleep"))
        sleeper.go_to_sleep(1)
        wills = [reader.message()]
        self.assertGreater(time.monotonic() - began, 1.4)
        wills.append(reader.message())
        self.assertEqual(sorted((each.payload, each.qos) for each in wills),
                         [(b"asleep", 1), (b"silent", 1)])
        self.assertIsNone(sleeper.wake())
        self.assertEqual(self.mqtt(self.topic("will")).message().payload, b"silent")

    def test_a_sleeper_has_a_history_and_its_queue_is_explained(self):
        name = self.new_id()
        device = self.device(client_id=name)
        device.subscribe(self.topic())
        device.go_to_sleep(600)
        wait_until(lambda: self.ctl("client", "explain", name, self.topic())["outcome"] == "queued",
                   "it is asleep")
        events = self.ctl("client", "history", name)["events"]
        self.assertEqual([each["what"] for each in events], ["disconnect", "connect"])
        self.mqtt().publish(self.topic(), b"0")
        self.assert_got(wait_until(device.wake, "QoS 0"), [(self.topic(), b"0")])

    def test_a_sleeper_gets_its_messages_before_pingresp_at_any_address(self):
        reader = self.mqtt(self.topic("will"))
        device, name = self.device(will=self.will()), self.topic("in/a")
        device.subscribe(self.topic("in/#"), qos=2)
        counted = [self.grows("quorate_mqttsn_events_total", event=each)
                   for each in ("sleep", "wake")]
        device.go_to_sleep(600)
        for node, qos in enumerate((1, 2, 1)):
            for payload in (b"1", b"2"):
                reader.publish(name, payload, qos=qos)
            device.silence(0)
            self.assertEqual([each[:3] for each in device.move(self.link(node=node + 1)).wake()],
                             [(name, b"1", qos), (name, b"2", qos)])
        reader.publish(name, b"0")
        self.assertEqual([each[:3] for each in wait_until(device.wake, "QoS 0")], [(name, b"0", 0)])
        self.assertEqual(device.wake(), [])
        self.assert_no_will(reader)
        for each in counted:
            each()

    def test_a_psk_client_is_listed_as_its_user_and_can_be_kicked_and_banned(self):
        device = self.device(link=DtlsLink(self.link("psk"), PSK).handshake(), will=self.will())
        reader, name = self.mqtt(self.topic("will")), device.client_id
        listed = self.ctl("client", "list", "--user", PSK[0], "--client", name)["clients"]
        self.assertEqual([each["client_id"] for each in listed], [name])
        self.ctl("client", "kick", name)
        device.expect(sn.DISCONNECT)
        self.assertEqual(reader.message().payload, b"gone")
        self.ctl("client", "ban", name)
        self.assertNotEqual(self.stranger().connect(name), ACCEPTED)

    def test_a_client_id_has_one_connection_across_protocols(self):
        first = self.mqtt()
        device = self.device(client_id=first.client_id)
        self.assertEqual(first.wait_closed().code, 0x8E)
        with self.node(1).client() as second:
            self.assertEqual(second.connect(device.client_id).code, 0)
        device.expect(sn.DISCONNECT)

    def test_qos_2_is_exactly_once_under_loss_duplication_and_reordering(self):
        relay = self.relay("lossy", seed=1)
        device = self.device(link=UdpLink(relay.port), retry=0.04)
        peer, payloads = self.mqtt(self.topic("up")), [b"%d" % n for n in range(5)]
        tid = device.register(self.topic("up")).tid
        device.subscribe(self.topic("down/#"), qos=2)
        for payload in payloads:
            self.assertEqual(device.publish(tid, payload, qos=2), ACCEPTED)
        device.publish(tid, b"end", qos=2)
        self.assertEqual([each.payload for each in peer.until("end")], payloads)
        for payload in payloads:
            peer.publish(self.topic("down/a"), payload, qos=2)
        self.assert_got(device.messages(5), [(self.topic("down/a"), each) for each in payloads])
        self.assertTrue(all(relay.done.values()), relay.done)


class ProtocolCases:
    """For an SnCase with LISTENERS; nothing in them depends on the number of nodes."""

    def test_an_unknown_topic_id_is_refused_and_the_client_stays(self):
        device = self.device()
        for topic in (77, Predefined(77)):
            for qos in (1, 2):
                self.assertEqual(device.publish(topic, b"x", qos), INVALID_TOPIC_ID)
        self.assertEqual(device.subscribe(Predefined(77)).return_code, INVALID_TOPIC_ID)
        self.assertNotEqual(device.register("a/#").return_code, ACCEPTED)
        self.assertNotEqual(device.subscribe("a/#/b").return_code, ACCEPTED)
        device.ping()

    def test_a_topic_that_the_client_has_forgotten_is_registered_again(self):
        device = self.device()
        tid = device.subscribe(self.topic(), qos=1).tid
        self.mqtt().publish(self.topic(), b"x", qos=1)
        first = device.expect(sn.PUBLISH)
        device.topics.clear()
        device.send(sn.MQTTSNPuback(tid=tid, mid=first.mid, return_code=INVALID_TOPIC_ID))
        self.assertEqual(device.message(), (self.topic(), b"x", 1, False, tid))

    def test_a_message_that_the_client_does_not_support_is_dropped_and_counted(self):
        device, writer = self.device(), self.mqtt()
        dropped = self.grows("quorate_publish_dropped_total")
        tid = device.subscribe(self.topic(), qos=1).tid
        for payload in (b"1", b"2"):
            writer.publish(self.topic(), payload, qos=1)
        first = device.expect(sn.PUBLISH)
        device.send(sn.MQTTSNPuback(tid=tid, mid=first.mid, return_code=sn.REJ_NOTSUP))
        self.assertEqual(device.message().payload, b"2")
        dropped()

    def test_one_message_is_open_at_a_time_and_repeated_with_dup(self):
        device, writer = self.device("lossy"), self.mqtt()
        counted = self.grows("quorate_mqttsn_events_total", event="retransmission")
        device.subscribe(self.topic(), qos=1)
        for payload in (b"1", b"2"):
            writer.publish(self.topic(), payload, qos=1)
        first, second = device.expect(sn.PUBLISH), device.expect(sn.PUBLISH)
        self.assertEqual([(each.data, each.dup, each.mid) for each in (first, second)],
                         [(b"1", 0, first.mid), (b"1", 1, first.mid)])
        device.serve(second)
        wait_until(lambda: device.message().payload == b"2", "the second message")
        counted()

    def test_repeated_requests_take_effect_once(self):
        reader, device = self.mqtt(self.topic()), self.stranger(retry=30)
        accepted = self.metric("quorate_session_takeovers_total")
        hello = sn.MQTTSNConnect(client_id=self.new_id(), cleansess=1, duration=600)
        device.send(hello)
        self.assertEqual(device.request(hello, sn.CONNACK).return_code, ACCEPTED)
        tid = device.register(self.topic()).tid
        publish = publish_packet(tid, b"once", qos=2, mid=900)
        device.send(publish)
        device.request(publish, sn.PUBREC)
        for _ in range(2):
            device.request(sn.MQTTSNPubrel(mid=900), sn.PUBCOMP)
        device.send(publish)  # a copy that the network has held back
        device.publish(tid, b"end", qos=2)
        self.assert_got(reader.until("end"), [(self.topic(), b"once")])
        self.assertEqual(self.metric("quorate_session_takeovers_total"), accepted)

    def test_disconnect_is_answered_again_and_publishes_no_will(self):
        reader, device = self.mqtt(self.topic("will")), self.device(will=self.will())
        for _ in range(2):
            device.disconnect()
        self.assertIsNone(device.wake())
        self.assertNotEqual(ctl(self.node(), "client", "show", device.client_id)[0], 0)
        self.assert_no_will(reader)

    def test_a_repeated_request_to_sleep_does_not_end_the_sleep(self):
        device = self.device()
        device.subscribe(self.topic(), qos=1)
        for _ in range(2):
            device.go_to_sleep(600)
        self.mqtt().publish(self.topic(), b"x", qos=1)
        self.assert_got(device.wake(), [(self.topic(), b"x")])

    def test_connect_from_a_sleeper_honours_clean_session(self):
        reader, device = self.mqtt(self.topic("will")), self.device(will=self.will())
        tid = device.subscribe(self.topic(), qos=1).tid
        device.go_to_sleep(600)
        reader.publish(self.topic(), b"kept", qos=1)
        self.assertEqual(device.connect(device.client_id, clean=False), ACCEPTED)
        self.assertEqual(device.message().payload, b"kept")
        device.go_to_sleep(600)
        reader.publish(self.topic(), b"discarded", qos=1)
        self.assertEqual(device.connect(device.client_id, clean=True), ACCEPTED)
        self.assertEqual(device.publish(tid, b"x", qos=1), INVALID_TOPIC_ID)
        self.assertEqual(device.inbox, [])
        self.assert_no_will(reader)

    def test_a_session_keeps_its_will_for_a_connect_without_one(self):
        reader, device = self.mqtt(self.topic("will")), self.device(will=self.will(), clean=False)
        device.disconnect()
        self.assertEqual(device.connect(device.client_id, clean=False), ACCEPTED)
        self.ctl("client", "kick", device.client_id)
        self.assertEqual(reader.message().payload, b"gone")

    def test_a_will_can_be_changed_and_deleted(self):
        reader = self.mqtt(self.topic("#"))
        deleted, changed = self.device(will=self.will()), self.device(will=self.will())
        self.assertEqual(deleted.request(b"\x02\x1a", sn.WILLTOPICRESP).return_code, ACCEPTED)
        for body, kind in ((sn.MQTTSNWillTopicUpd(will_topic=self.topic("new"), qos=1),
                            sn.WILLTOPICRESP), (sn.MQTTSNWillMsgUpd(will_msg="b"), sn.WILLMSGRESP)):
            self.assertEqual(changed.request(body, kind).return_code, ACCEPTED)
        for device in (deleted, changed):
            self.ctl("client", "kick", device.client_id)
        self.assert_got([reader.message()], [(self.topic("new"), b"b")])
        self.assert_no_will(reader)

    def test_a_sleeper_misses_nothing_under_loss_duplication_and_reordering(self):
        relay, writer = self.relay("lossy", seed=2), self.mqtt(self.topic("will"))
        device = self.device(link=UdpLink(relay.port), retry=0.04, will=self.will(), clean=False)
        device.subscribe(self.topic("in/+"), qos=1)
        device.go_to_sleep(600)
        # A copy of the answer to DISCONNECT may still come, so the next address has another relay.
        device.move(UdpLink(self.relay("lossy", seed=3).port))
        expected = {(self.topic(f"in/{n}"), b"%d" % n) for n in range(6)}
        for topic, payload in sorted(expected):
            writer.publish(topic, payload, qos=1)
        self.assertEqual({each[:2] for each in device.wake()}, expected)
        self.assert_no_will(writer)
