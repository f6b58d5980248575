#!/usr/bin/python3
"""Publishes between nodes are acknowledged without a leadership round each (R-1)."""

import time
import unittest

from lib.ctl_case import CtlCase
from lib.nodes import Nodes

MESSAGES = 240
LEASE_ROUNDS_A_SECOND = 15  # at most: two tables, three nodes, every 400 ms


class Witnesses(CtlCase):
    @classmethod
    def setUpClass(cls):
        nodes = Nodes(3, {"cluster.shards": 6})
        cls.addClassCleanup(nodes.stop)
        cls._shared = nodes.start()

    def rounds(self):
        return sum(node.metric("quorate_raft_read_index_seconds_count") for node in self.nodes)

    def test_the_publishers_node_or_the_subscribers_confirms_the_owner(self):
        # With so many topics every node owns some: the publisher's, the subscriber's, the third.
        topics = [self.topic(str(number)) for number in range(24)]
        reader, writer = self.client(self.nodes[0]), self.client(self.nodes[1])
        reader.subscribe(*topics, qos=1)
        began, before = time.monotonic(), self.rounds()
        for number in range(MESSAGES):
            self.assertEqual(writer.publish(topics[number % len(topics)], str(number), 1).code, 0)
            self.assertEqual(self.payloads([reader.message()]), [str(number)])
        rounds = self.rounds() - before
        leases = LEASE_ROUNDS_A_SECOND * (time.monotonic() - began)
        # A subscription may read its retained messages under a round.
        self.assertLess(rounds, leases + len(topics) + MESSAGES / 8)


if __name__ == "__main__":
    unittest.main()
