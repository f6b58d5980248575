"""`mqtt.queue_full: reject` for sessions in memory, wherever their publisher is."""

import unittest

from lib.case import BrokerCase, quorate_only
from lib.cluster_case import ClusterCase
from lib.wait import wait_until

DROPPED, REFUSED = "quorate_publish_dropped_total", "quorate_publish_refused_total"
DURABLE = {"clean": False, "props": {"session_expiry": 3600}}
OPTIONS = {"mqtt.max_queued_messages": 3, "mqtt.queue_full": "reject", "mqtt.max_inflight": 1}


def assert_told(case, reader, writers):
    """What was acknowledged arrives, and nothing of what was refused."""
    topics = [case.topic(str(n)) for n in range(8)]  # of several owners
    reader.subscribe(*[(topic, 0x21) for topic in topics])  # QoS 1, no scan of retained messages
    for n in range(4):
        case.assertEqual(writers[0].publish(topics[0], str(n), qos=1).code, 0)
    for writer in writers:
        for n, topic in enumerate(topics):
            answer = writer.publish(topic, "more", qos=1 + n % 2, retain=n > 5)
            case.assertEqual(answer.code, 0x97)
    case.assertEqual([int(each.payload) for each in reader.messages(4)], [0, 1, 2, 3])
    case.assertEqual(writers[-1].publish(topics[0], "end", qos=1).code, 0)
    case.assertEqual(reader.until("end"), [])


def assert_keeps_what_is_owed(case, reader, sender, lost):
    """QoS 2 of a durable session is acknowledged before the queue sees it."""
    topic = case.topic("owed")
    reader.subscribe((topic, 0x21))
    for n in range(20):
        case.assertEqual(sender.publish(topic, str(n), qos=2).code, 0)
    case.assertEqual([int(each.payload) for each in reader.messages(20)], list(range(20)))
    case.assertEqual(lost(), 0)


@quorate_only
class Alone(BrokerCase):
    options = {**OPTIONS, "node.loops": 2}

    def test_publishers_of_every_loop_are_told_0x97_until_the_queue_has_room(self):
        assert_told(self, self.client(), [self.client() for _ in range(8)])
        wait_until(lambda: self.broker.metric(REFUSED, reason="queue_full") == 64,
                   "the refusals are counted")
        self.assertEqual(self.broker.metric(DROPPED, reason="queue_messages"), 0)

    def test_what_was_acknowledged_earlier_is_taken_beyond_the_limit(self):
        assert_keeps_what_is_owed(self, self.client(), self.client(**DURABLE),
                                  lambda: self.broker.metric(DROPPED, reason="queue_messages"))


class AmongOthers(ClusterCase):
    options = OPTIONS

    def test_publishers_of_every_node_are_told_0x97_until_the_queue_has_room(self):
        assert_told(self, self.client(self.nodes[0]), [self.client(node) for node in self.nodes])

    def test_what_was_acknowledged_earlier_is_taken_beyond_the_limit(self):
        assert_keeps_what_is_owed(
            self, self.client(self.nodes[0]), self.client(self.nodes[1], **DURABLE),
            lambda: sum(node.metric(DROPPED, reason="queue_messages") for node in self.nodes))


if __name__ == "__main__":
    unittest.main()
