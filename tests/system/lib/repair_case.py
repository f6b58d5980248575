"""Nodes with two queues in their table files, for tests of a repair beside a second fault."""

import signal
import unittest

from lib.case import quorate_only
from lib.nodes import FORM_DEADLINE
from lib.read_faults import UnreadableNode
from lib.recovery import assert_queued, queue_messages
from lib.shards import named_for
from lib.sick_disks import DefaultNodes, flip_in
from lib.wait import wait_until

FAILURE, CONFLICT, PARTIAL = 1, 6, 7
SHARDS = 8
FIRST, SECOND = named_for(1, SHARDS, "first{}"), named_for(6, SHARDS, "second{}")
NEW_ID = "replica_rebuilding"


def logged(node, event):
    return sum(event in line for line in node.lines)


@quorate_only
class RepairCase(unittest.TestCase):
    count = 3

    def setUp(self):
        self.nodes = DefaultNodes(self.count, {"cluster.shards": SHARDS}, UnreadableNode)
        self.addCleanup(self.nodes.stop)
        self.nodes.start()
        self.queued = {name: queue_messages(self, self.nodes[0], name, 100)
                       for name in (FIRST, SECOND)}
        self.nodes.await_ctl("raft", "hash")
        self.nodes.await_ctl("raft", "snapshot")

    def flip(self, node, name):
        return flip_in(node, "state/*.sst", self.queued[name][50])

    def await_event(self, node, event, times=1, deadline=FORM_DEADLINE):
        wait_until(lambda: logged(node, event) >= times, node.output, deadline)

    def assert_healed(self, *nodes, without):
        for node in nodes:
            self.await_event(node, "storage_repair_completed")
        # No grant is left.
        for node in self.nodes:
            self.nodes.await_ctl("node", "restart-safe", f"n{node.number}")
        without.kill()
        for name, payloads in self.queued.items():
            assert_queued(self, self.nodes.others(without)[0], name, payloads)

    def wait_beside_a_hung_node(self):
        """Damages the first node while the third hangs, and lets that one go on."""
        damaged, other, hung = self.nodes
        hung.freeze()
        path = self.flip(damaged, FIRST)
        self.nodes.await_ctl("node", "scrub", "--node", f"n{damaged.number}", code=FAILURE)
        self.nodes.await_ctl("-o", "json", "cluster", "overview", code=PARTIAL,
                             text="Its repair waits: shard-1 would lose its quorum")
        self.assertEqual(other.ctl("node", "restart-safe", f"n{damaged.number}")[0], CONFLICT)
        self.assertTrue(path.exists())
        self.assertEqual(logged(damaged, "storage_repairing"), 0)
        self.queued[SECOND + "x"] = queue_messages(self, damaged, SECOND + "x", 5)
        hung.process.send_signal(signal.SIGCONT)
