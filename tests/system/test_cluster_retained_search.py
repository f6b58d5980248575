#!/usr/bin/python3
"""A wildcard subscription reads only the shards that hold its retained messages (R-4)."""

import signal
import unittest

from lib import mqtt_wire as wire
from lib.cluster_case import ClusterCase
from lib.wait import wait_until

SHARDS = 16
DEVICES = 30


class SearchCase(ClusterCase):
    options = {"cluster.shards": SHARDS}

    def counted(self, name):
        return sum(node.metric(f"quorate_retained_{name}_total") for node in self.nodes)

    def retain(self, topics, payload="x"):
        writer = self.client(self.nodes[0])
        for topic in topics:
            self.assertLess(writer.publish(topic, payload, 1, retain=True).code, 0x80)
        return writer

    def topics(self, client, count):
        """The topics of so many retained messages. QoS 1 may repeat one while a leader moves."""
        found = set()
        while len(found) < count:
            message = client.message()
            self.assertTrue(message.retain, message)
            found.add(message.topic)
        return found


class Surveys(SearchCase):
    def pages_of_devices(self, connect):
        """The pages that devices read, of which every other one has a retained message."""
        prefix = self.topic(self.new_id())
        writer = self.retain(f"{prefix}/{number}/state" for number in range(0, DEVICES, 2))
        devices = [connect(self.nodes[number % 3]) for number in range(DEVICES)]
        before = self.counted("pages")
        for number, device in enumerate(devices):
            device.send(wire.subscribe(1, [(f"{prefix}/{number}/#", 1)]))
        for number, device in enumerate(devices):
            device.expect(wire.SUBACK)
            writer.publish(f"{prefix}/{number}/live", "live", 1)
            self.assertEqual({message.topic for message in device.until("live")},
                             set() if number % 2 else {f"{prefix}/{number}/state"})
        return self.counted("pages") - before

    def test_devices_read_only_the_shard_that_holds_their_message(self):
        for connect in (self.client, self.durable):
            with self.subTest(connect.__name__):
                # A slow node or a leader that moves costs further pages.
                wait_until(lambda connect=connect: self.pages_of_devices(connect) == DEVICES // 2,
                           "one page for each retained message", 60)
        self.assertGreater(self.counted("surveys"), 0)

    def test_messages_too_large_for_a_small_page_reach_many_subscribers(self):
        topics = {self.topic(f"large/{number}") for number in range(3)}
        self.retain(topics, "x" * 5000)
        readers = [connect(self.nodes[1]) for connect in (self.client, self.durable) * 20]
        for reader in readers:
            reader.send(wire.subscribe(1, [(self.topic("large/+"), 1)]))
        for reader in readers:
            reader.expect(wire.SUBACK)
            self.assertEqual(self.topics(reader, len(topics)), topics)


class ShortQueues(SearchCase):
    own = True
    options = {**SearchCase.options, "mqtt.max_queued_messages": 8}

    def test_a_replay_goes_on_at_another_node_while_a_node_is_silent(self):
        topics = {self.topic(f"many/{number}") for number in range(20)}
        self.retain(topics)
        name = self.new_id()
        first = self.durable(self.nodes[0], name)
        first.subscribe(self.topic("many/#"), qos=1)
        first.next_publish()  # unacknowledged, so the replay waits for room
        first.disconnect()
        self.nodes[2].freeze()
        self.addCleanup(self.nodes[2].process.send_signal, signal.SIGCONT)
        second = self.connect_when_possible(self.nodes[1], name)
        self.assertEqual(self.topics(second, len(topics)), topics)


if __name__ == "__main__":
    unittest.main()
