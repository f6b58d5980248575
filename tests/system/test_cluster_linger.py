#!/usr/bin/python3
"""With `cluster.linger: auto`, a node waits for batches only while it is short of something."""

import itertools
import unittest

from lib import mqtt_wire as wire
from lib.case import quorate_only
from lib.sick_disks import DefaultNodes, SlowNode
from lib.wait import wait_until

PATIENCE = 60  # seconds
BURST = 100


@quorate_only
class OneNode(unittest.TestCase):
    count = 1

    def setUp(self):
        self.nodes = DefaultNodes(self.count, kind=SlowNode)
        self.addCleanup(self.nodes.stop)
        self.nodes.start()
        self.reader = self.enterContext(self.nodes[-1].client(5))
        self.reader.connect("reader", props={"session_expiry": 60})
        self.reader.subscribe("load/#", qos=1)
        self.writer = self.enterContext(self.nodes[0].client(5))
        self.writer.connect("writer")
        self.bursts = itertools.count()

    def lingers(self):
        said = self.nodes[0].output()
        return said.rfind("linger_started") > said.rfind("linger_ended")

    def lingers_after_a_burst(self):
        """Retained messages are committed in every shard, so every node has to sync."""
        payload = str(next(self.bursts)).encode()
        self.writer.send(b"".join(
            wire.publish(f"load/{at}", payload, qos=1, retain=True, packet_id=at + 1)
            for at in range(BURST)))
        for _ in range(BURST):
            self.assertEqual(self.writer.expect(wire.PUBACK).code, 0)
        self.assertCountEqual([(each.topic, each.payload) for each in self.reader.messages(BURST)],
                              [(f"load/{at}", payload) for at in range(BURST)])
        return self.lingers()

    def test_a_node_with_slow_syncs_lingers_until_its_load_ends_and_loses_nothing(self):
        self.assertFalse(self.lingers())
        for node in self.nodes:
            node.fault("sync_delay 60")
        # The disk rests between two looks of wait_until, so each is a run of bursts.
        wait_until(lambda: any(self.lingers_after_a_burst() for _ in range(10)),
                   "the node to linger", PATIENCE)
        self.lingers_after_a_burst()
        wait_until(lambda: not self.lingers(), "the end of the linger", PATIENCE)
        self.lingers_after_a_burst()


class ThreeNodes(OneNode):
    count = 3


if __name__ == "__main__":
    unittest.main()
