"""Reads of table files fail for a while on every node, and no byte is damaged."""

import json
import os
import subprocess
import unittest

from lib.case import quorate_only
from lib.read_faults import UnreadableNode
from lib.recovery import assert_queued, durable
from lib.sick_disks import DefaultNodes
from lib.wait import wait_until

BACKLOG = 1000


@quorate_only
class OneNode(unittest.TestCase):
    count = 1

    def setUp(self):
        self.nodes = DefaultNodes(self.count, {"cluster.shards": 4}, kind=UnreadableNode)
        self.addCleanup(self.nodes.stop)
        self.nodes.start()
        reader = durable(self, self.nodes[0], "reader")
        reader.subscribe("backlog", qos=1)
        reader.disconnect()
        # More than a shard keeps in memory.
        self.payloads = [b"%04d" % number + os.urandom(6000) for number in range(BACKLOG)]
        self.writer = durable(self, self.nodes[0], "writer")
        for payload in self.payloads:
            self.assertEqual(self.writer.publish("backlog", payload, qos=1).code, 0)
        self.writer.publish("kept", b"value", qos=1, retain=True)
        self.await_applied()
        self.nodes.await_ctl("raft", "snapshot")

    def await_applied(self):
        """Without reading the state, which would bring it into the cache."""
        wait_until(lambda: len({(each["group"], each["applied"]) for each in self.status()})
                   == len(self.status()) // self.count, "all replicas have applied the same")

    def status(self):
        return json.loads(self.nodes[0].ctl("-o", "json", "raft", "status")[1])["replicas"]

    def fail_a_flush(self):
        """Makes all tables unreadable. Returns the command that waits for the flush."""
        self.writer.publish("new", b"value", qos=1, retain=True)
        self.await_applied()
        for node in self.nodes:
            node.fail_reads("*.sst")
        command = self.enterContext(subprocess.Popen(
            [*self.nodes[0].ctl_command(), "raft", "snapshot"], stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL))
        self.addCleanup(command.kill)
        wait_until(lambda: all(node.failed_reads() > 1 for node in self.nodes), "flushes fail")
        return command

    def test_a_backlog_arrives_whole_when_the_errors_end(self):
        marks = [len(node.lines) for node in self.nodes]
        flush = self.fail_a_flush()
        reader = durable(self, self.nodes[0], "reader")
        wait_until(lambda: any("state_read_failed" in node.output() for node in self.nodes),
                   self.nodes.why_not)
        viewer = self.nodes[0].client()
        self.addCleanup(viewer.close)
        viewer.connect("viewer")
        viewer.subscribe("kept", qos=1)

        bystander = durable(self, self.nodes[0], "bystander")
        bystander.subscribe("live", qos=1)
        self.assertEqual(self.writer.publish("live", b"served", qos=1).code, 0)
        self.assertEqual(bystander.messages(1)[0].payload, b"served")
        self.assertNotEqual(self.nodes[0].ctl("retained", "get", "kept")[0], 0)

        for node in self.nodes:
            node.heal_reads()
        self.assertEqual([each.payload for each in reader.messages(BACKLOG)], self.payloads)
        self.assertEqual(viewer.messages(1)[0].payload, b"value")
        self.assertEqual(flush.wait(60), 0)
        for node, mark in zip(self.nodes, marks):
            self.assertNotRegex("\n".join(node.lines[mark:]), "event=(replica_|storage_repair)")
        self.assertEqual(self.nodes.errors(), [])

    def test_a_node_stops_while_its_flush_waits(self):
        self.fail_a_flush()
        node = self.nodes[0]
        self.assertEqual(node.terminate(), 0, node.output()[-3000:])
        node.heal_reads()
        node.start()
        assert_queued(self, node, "reader", self.payloads)


class ThreeNodes(OneNode):
    count = 3
    test_a_node_stops_while_its_flush_waits = None
