#!/usr/bin/python3
"""Flow control (G11) on three nodes: the cases of lib/flow_cases.py, and a node that returns."""

import unittest

from lib import flow_cases
from lib.cluster_case import ClusterCase
from lib.nodes import MOVE_DEADLINE
from lib.shards import named_for
from lib.wait import wait_until


class Queues(flow_cases.Queues):
    node_count = 3


class Holds(flow_cases.Holds):
    node_count = 3


class SharedGroups(flow_cases.SharedGroups):
    node_count = 3


class Budgets(flow_cases.Budgets):
    node_count = 3


class CatchUp(ClusterCase):
    """G17: the budget holds 512 messages. A bystander keeps half of that queued."""

    own = True
    options = {"limits.queue_disk_bytes": "16MiB"}

    def fill(self, name, count):
        """An offline session whose topic is its name gets so many messages."""
        reader = self.durable(self.nodes[0], name)
        self.assertEqual(reader.subscribe(name, qos=1).codes, [1])
        reader.disconnect()
        codes = flow_cases.upload(self.client(self.nodes[0]), name, range(count), pad=32 << 10)
        self.assertEqual(codes, [0] * count)

    def fetch(self, name, count):
        reader = self.durable(self.nodes[0], name)
        self.assertNotIn("user_property", reader.connack.props, "messages were dropped")
        self.assertEqual(flow_cases.download(reader, count), list(range(count)))
        reader.disconnect()

    def await_used(self, nodes, messages):
        def used():
            return {node.metric("quorate_queue_budget_used_bytes", budget="disk") // (32 << 10)
                    for node in nodes}
        wait_until(lambda: used() == {messages}, lambda: f"{used()} are stored", MOVE_DEADLINE)

    def test_a_node_that_returns_does_not_add_up_queues_of_different_times(self):
        *others, absent = self.nodes
        bystander, *readers = (named_for(shard, 8, "reader{}") for shard in range(7))
        self.fill(bystander, 256)
        self.await_used(self.nodes, 256)
        absent.kill()
        self.nodes.await_ready(others)
        for reader in readers:
            self.fill(reader, 224)
            self.fetch(reader, 224)
            self.await_used(others, 256)
        absent.launch()
        self.nodes.await_ready()
        code, out, err = absent.ctl("check", "replicas", "--wait")
        self.assertEqual(code, 0, out + err)
        self.fetch(bystander, 256)


if __name__ == "__main__":
    unittest.main()
