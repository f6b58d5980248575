"""`mqtt.queue_full: reject` for sessions in memory, wherever their publisher is."""

import unittest

from lib.case import BrokerCase, quorate_only
from lib.cluster_case import ClusterCase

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


@quorate_only
class Alone(BrokerCase):
    options = {**OPTIONS, "node.loops": 2}

    def test_publishers_of_every_loop_are_told_0x97_until_the_queue_has_room(self):
        assert_told(self, self.client(), [self.client() for _ in range(8)])


class AmongOthers(ClusterCase):
    options = OPTIONS

    def test_publishers_of_every_node_are_told_0x97_until_the_queue_has_room(self):
        assert_told(self, self.client(self.nodes[0]), [self.client(node) for node in self.nodes])


if __name__ == "__main__":
    unittest.main()
