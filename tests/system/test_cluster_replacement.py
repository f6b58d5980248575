#!/usr/bin/python3
"""A node that replaces another is ready only when the cluster can lose the next one."""

import json
import os
import shutil
import unittest

from lib.cluster_case import ClusterCase
from lib.nodes import FORM_DEADLINE, MOVE_DEADLINE, Nodes
from lib.wait import wait_until

CLIENTS = 24


def await_readyz(node):
    """Returns the reasons that it gave before."""
    reasons = set()

    def ready():
        passes, reason = node.readiness()
        reasons.add(reason)
        return passes
    wait_until(ready, lambda: f"n{node.number} is ready: {reasons} {node.lines[-5:]}",
               FORM_DEADLINE)
    return reasons


def await_copying(node):
    wait_until(lambda: "still copying" in node.readiness()[1], "it copies", FORM_DEADLINE)


def start_empty(node):
    node.kill()
    shutil.rmtree(node.data_dir)
    node.launch()


class ReplacementCase(ClusterCase):
    own = True
    options = {"cluster.shards": 64}

    def store(self):
        for number in range(CLIENTS):
            reader = self.durable(self.nodes[0], f"keeper{number}")
            reader.subscribe("kept", qos=1)
            reader.disconnect()
        self.assertEqual(self.client(self.nodes[0]).publish("kept", "kept", 1).code, 0)

    def assert_stored(self, node):
        for number in range(CLIENTS):
            reader = self.connect_when_possible(node, f"keeper{number}")
            self.assertEqual(reader.message(MOVE_DEADLINE).payload, b"kept")

    def assert_no_vote_of(self, lost, asked):
        groups = json.loads(asked.ctl("-o", "json", "raft", "groups")[1])["groups"]
        self.assertEqual([each["name"] for each in groups if lost in each["voters"]], [])


class ThreeNodes(ReplacementCase):
    def test_all_machines_are_replaced_each_as_soon_as_the_last_is_ready(self):
        self.store()
        reasons = set()
        for node in self.nodes:
            start_empty(node)
            reasons |= await_readyz(node)
        self.assert_stored(self.nodes[0])
        self.assertRegex("\n".join(reasons), r"replacing a lost node: still copying .*shard-\d+")

    def test_a_replacement_that_restarts_goes_on_waiting(self):
        self.store()
        node = self.nodes[2]
        lost = node.listed()["n3"]["id"]
        start_empty(node)
        await_copying(node)
        node.kill()
        node.launch()
        await_readyz(node)
        self.assert_no_vote_of(lost, node)
        self.nodes[0].kill()
        self.assert_stored(node)

    def test_a_node_that_started_once_without_its_volume_takes_its_place_back(self):
        self.store()
        node = self.nodes[1]
        volume = f"{node.data_dir}.volume"
        self.addCleanup(shutil.rmtree, volume, ignore_errors=True)
        self.assertEqual(node.terminate(), 0)
        os.rename(node.data_dir, volume)
        node.launch()
        await_copying(node)
        node.kill()
        shutil.rmtree(node.data_dir)
        os.rename(volume, node.data_dir)
        node.launch()

        def ready():
            if not node.is_running():
                # On a busy machine the copy may have ended first, and the volume is of no use.
                node.join()
                self.assertIn("was decommissioned", node.output())
                start_empty(node)
            return node.readiness()[0]
        wait_until(ready, lambda: f"n2 is ready: {node.readiness()}", FORM_DEADLINE)
        self.nodes[0].kill()
        self.assert_stored(node)


class FiveNodes(ReplacementCase):
    def setUp(self):
        self.nodes = Nodes(5, {"cluster.shards": 32})
        self.addCleanup(self.nodes.stop)
        self.nodes.start()

    def test_a_replacement_also_waits_for_the_replicas_that_go_to_other_nodes(self):
        node = self.nodes[4]
        lost = node.listed()["n5"]["id"]
        start_empty(node)
        await_readyz(node)
        self.assert_no_vote_of(lost, node)


if __name__ == "__main__":
    unittest.main()
