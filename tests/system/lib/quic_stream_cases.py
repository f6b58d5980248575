"""MQTT on several QUIC streams: the cases that are the same for one node and three.

They imitate FlowSDK and NanoSDK, which take an answer only on the stream of its request.
"""

import random

from lib import mqtt_wire as wire
from lib.client import Client
from lib.wait import wait_until


def on_new_stream(device):
    """A client that uses a further stream of the device, and the device's Packet Identifiers."""
    client = Client(device.stream.open_stream(), device.version)
    client.take_id = device.take_id
    return client


class StreamCases:
    """Needs quic_device(version, **connect), tcp_client() and topic(), and quic_node() for the
    broker of the former."""

    def watcher(self, *filters):
        client = self.tcp_client()
        client.subscribe(*filters, qos=2)
        return client

    def test_like_flowsdk_it_publishes_on_one_further_stream_and_subscribes_on_another(self):
        for version in (4, 5):
            up, down = self.topic(f"up/{version}"), self.topic(f"down/{version}")
            device, other = self.quic_device(version), self.watcher(up)
            subscriber, publisher = on_new_stream(device), on_new_stream(device)
            self.assertEqual(subscriber.subscribe(down, qos=2).codes, [2])
            for qos in (0, 1, 2):
                publisher.publish(up, b"up", qos)
                other.publish(down, b"down", qos)
                self.assertEqual([(m.payload, m.qos) for m in (other.message(), device.message())],
                                 [(b"up", qos), (b"down", qos)])
            subscriber.unsubscribe(down)
            for each in (subscriber, publisher, device):
                each.ping()
                self.assertEqual(each.inbox, [])

    def test_like_nanosdk_it_has_a_stream_for_each_topic_and_each_keeps_its_order(self):
        device, other = self.quic_device(), self.watcher(self.topic("#"))
        streams = {self.topic(str(number)): on_new_stream(device) for number in range(20)}
        sent = {topic: [device.take_id() for _ in range(5)] for topic in streams}
        for at in range(5):
            for topic, client in streams.items():
                client.send(wire.publish(topic, str(at).encode(), qos=1, packet_id=sent[topic][at]))
        for topic, client in streams.items():
            self.assertEqual([client.expect(wire.PUBACK).packet_id for _ in range(5)], sent[topic])
        got = other.messages(100)
        for topic in streams:
            self.assertEqual([int(m.payload) for m in got if m.topic == topic], list(range(5)))
        device.ping()

    def test_partial_packets_neither_spoil_nor_hold_up_those_of_other_streams(self):
        device, other = self.quic_device(), self.watcher(self.topic())
        halting, steady = on_new_stream(device), on_new_stream(device)
        for size in (10, 100_000):  # above the window of a stream
            first, second, third = (random.Random(seed).randbytes(size) for seed in range(3))
            halves = [(client, wire.publish(self.topic(), payload, qos=1,
                                            packet_id=device.take_id()))
                      for client, payload in ((halting, second), (device, third))]
            for client, packet in halves:
                client.send(packet[:-3])
            self.assertEqual(steady.publish(self.topic(), first, qos=1).code, 0)
            for client, packet in halves:
                client.send(packet[-3:])
                client.expect(wire.PUBACK)
            self.assertTrue([m.payload for m in other.messages(3)] == [first, second, third])

    def test_a_stream_that_ends_costs_only_its_partial_packet_and_its_answers(self):
        other = self.watcher(self.topic("#"))
        device = self.quic_device(will={"topic": self.topic("will"), "payload": b"gone"})
        for ending in ("finish_sending", "abort", "stop_reading"):
            with self.subTest(ending):
                client = on_new_stream(device)
                if ending == "stop_reading":
                    client.ping()
                    client.stream.stop_reading()
                client.send(wire.publish(self.topic(), ending, qos=1, packet_id=device.take_id())
                            + wire.publish(self.topic(), b"partial")[:-1])
                self.assertEqual(other.message().payload, ending.encode())
                if ending != "stop_reading":
                    getattr(client.stream, ending)()
                    client.expect(wire.PUBACK)
                    self.assertIsNone(client.wait_closed())
                    self.assertTrue(client.stream.finished)
                device.publish(self.topic(), b"next", qos=1)
                self.assertEqual(other.message().payload, b"next")
        wait_until(lambda: "quic_packet_incomplete" in self.quic_node().output(), "it is logged")

    def test_disconnect_and_an_immediate_close_lose_no_publish_and_cause_no_will(self):
        other = self.watcher(self.topic("#"))
        device = self.quic_device(will={"topic": self.topic("will"), "payload": b"gone", "qos": 1})
        publisher = on_new_stream(device)
        publisher.ping()
        before = self.quic_node().metric("quorate_disconnects_total", reason="normal")
        with device.stream.changed:  # one datagram; FlowSDK puts DISCONNECT first
            device.stream.quic.send_stream_data(publisher.stream.id,
                                                wire.publish(self.topic(), b"last"))
            device.send(wire.disconnect())
        device.stream.abort(0)
        self.assertEqual(other.message().payload, b"last")
        wait_until(lambda: self.quic_node().metric("quorate_disconnects_total", reason="normal")
                   > before, "it has left")
        other.publish(self.topic(), b"end", qos=1)
        self.assertEqual(other.until("end"), [])
