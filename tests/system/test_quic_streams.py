"""MQTT on several QUIC streams on one node: routing, bounds and refusals."""

import random
import unittest

from lib.quic_case import OwnBrokerCase, QuicCase
from lib import mqtt_wire as wire
from lib.datagrams import LossyRelay
from lib.quic_stream_cases import StreamCases, on_new_stream
from lib.wait import wait_until, wait_until_still

WINDOW = 64 * 1024


class Streams(StreamCases, QuicCase):
    def quic_node(self):
        return self.broker

    def quic_device(self, version=5, **connect):
        return self.client(version, **connect)

    def tcp_client(self):
        return self.client(transport_name="tcp")

    def test_packets_that_arrive_before_connect_wait_for_it(self):
        other, device = self.watcher(self.topic()), self.raw()
        early = on_new_stream(device)
        early.send(wire.publish(self.topic(), b"early", qos=1, packet_id=1))
        self.assertEqual(device.connect(self.new_id()).code, 0)
        self.assertEqual(early.expect(wire.PUBACK).code, 0)
        self.assertEqual(other.message().payload, b"early")

    def test_a_fault_on_a_further_stream_ends_the_connection_with_its_reason(self):
        for data, code in ((b"\0", 0x81), (b"\x30\xff\xff\xff\x7f", 0x95), (wire.connect(), 0x82)):
            with self.subTest(code):
                device = self.device()
                on_new_stream(device).send(data)
                self.assert_closed(device, code)

    def test_qos_2_stays_exactly_once_under_loss_and_reordering(self):
        relay = LossyRelay(self.broker.ports["quic"], 3, loss=0.1)
        self.addCleanup(relay.close)
        device, other = self.device(port=relay.port), self.watcher(self.topic())
        clients = [on_new_stream(device) for _ in range(3)]
        sent = [random.Random(number).randbytes(20_000) for number in range(3)]
        for number, client in enumerate(clients):
            client.send(wire.publish(self.topic(), sent[number], qos=2, packet_id=number + 1))
        for client in clients:
            self.assertEqual(client.release(client.expect(wire.PUBREC).packet_id).code, 0)
        other.publish(self.topic(), b"end", qos=2)
        self.assertTrue(sorted(m.payload for m in other.until("end")) == sorted(sent))

    def test_the_log_names_a_repeated_property(self):
        """As in NanoSDK's example for MQTT 5."""
        size, device = b"\x27\0\1\0\0", self.raw()
        device.send(wire.frame(wire.CONNECT, b"\0\4MQTT\5\2\0\x3c\x0a" + size + size + b"\0\0"))
        self.assertEqual(device.expect(wire.CONNACK).code, 0x82)
        wait_until(lambda: "occurs twice: Maximum Packet Size" in self.broker.output(), "the log")


class Bounds(OwnBrokerCase):
    def held_back(self, device, clients):
        """How many bytes of each stream the broker has let in, once it lets in no more."""
        def sent():
            with device.stream.changed:
                return [device.stream.quic.sent(each.stream.id) for each in clients]
        wait_until_still(sent, "no further credit", 0.3, 30)
        return sent()

    def test_a_stream_beyond_the_limit_waits_for_another_to_end_and_the_log_says_so(self):
        broker = self.own_broker(listener={"quic": {"max_streams": 3}}).start()
        device = self.device()
        clients = [on_new_stream(device) for _ in range(8)]
        for client in clients:
            client.send(wire.pingreq())
        for client in clients[:2]:
            client.expect(wire.PINGRESP)
        clients[2].silence(0.1)
        broker.lines_since(0, "listeners[0].quic.max_streams")
        for number, client in enumerate(clients[2:]):
            (clients[number].stream.abort if number % 2 else clients[number].close)()
            client.expect(wire.PINGRESP)

    def test_large_packets_take_turns_and_all_arrive(self):
        limit = 4 * WINDOW
        self.own_broker({"mqtt.max_packet_size": "256KiB"}).start()
        device = self.device()
        clients = [on_new_stream(device) for _ in range(5)]
        packets = [wire.publish(self.topic(), bytes(limit - 100), qos=1, packet_id=number + 1)
                   for number in range(len(clients))]
        for client, packet in zip(clients, packets, strict=True):
            client.send(packet[:-1])
        self.assertLessEqual(sum(each > WINDOW for each in self.held_back(device, clients)), 2)
        on_new_stream(device).ping()
        for client, packet in zip(clients, packets, strict=True):
            client.send(packet[-1:])
        self.assertEqual([client.expect(wire.PUBACK).packet_id for client in clients],
                         [1, 2, 3, 4, 5])

    def test_without_a_session_all_streams_together_get_one_window(self):
        self.own_broker({"limits.connect_timeout": "10m"}).start()
        device = self.raw()
        clients = [on_new_stream(device) for _ in range(3)]
        for client in clients:
            client.send(wire.publish(self.topic(), bytes(1000)) * 200)
        self.assertLessEqual(sum(self.held_back(device, clients)), WINDOW)

    def test_a_paused_publisher_gets_no_credit_on_any_stream(self):
        self.own_broker({"limits.publish_rate": "1/min", "mqtt.max_packet_size": "64KiB"}).start()
        flooding = self.device()
        clients = [on_new_stream(flooding) for _ in range(2)]
        for client in clients:
            client.send(wire.publish(self.topic(), bytes(60_000)) * 100)
        self.assertLess(sum(self.held_back(flooding, clients)), 4_000_000)

    def test_a_paced_publisher_that_disconnects_and_closes_loses_nothing_and_has_no_will(self):
        broker = self.own_broker({"limits.publish_rate": "20/s"}).start()
        leaving, watcher = self.watched_device()
        watcher.subscribe(self.topic())
        publisher = on_new_stream(leaving)
        publisher.ping()
        with leaving.stream.changed:  # one datagram
            leaving.stream.quic.send_stream_data(publisher.stream.id,
                                                 wire.publish(self.topic(), b"m") * 40)
            leaving.send(wire.disconnect())
        leaving.stream.abort(0)
        self.assertEqual([m.payload for m in watcher.messages(40)], [b"m"] * 40)
        wait_until(lambda: broker.metric("quorate_disconnects_total", reason="normal"), "it left")
        self.assert_no_will(watcher)


if __name__ == "__main__":
    unittest.main()
