#!/usr/bin/python3
"""What operators do with nodes: drain, add, remove and replace them, by quoratectl."""

import json
import time
import unittest

from lib.cluster_case import ClusterCase
from lib.nodes import FORM_DEADLINE, MOVE_DEADLINE, Nodes, without_progress
from lib.wait import wait_until
from lib.workload.driver import Workload
from lib.workload.site import Site
from lib.workload.specs import UNPACED, Source, single

OK, USAGE, NOT_FOUND, UNAVAILABLE, CONFLICT = 0, 2, 3, 5, 6
ELSEWHERE, NO_SUBSCRIBERS, UNAVAILABLE_3 = 0x9C, 0x10, 3
MOVES = 120.0  # every replica of a node, on a busy machine
CROWD, CROWD_SECONDS = 750, 0.7  # a hundred are sent away each tenth of a second


class Draining(ClusterCase):
    own = True
    options = {"node.server_reference": "other.example:1883"}

    def test_a_drained_node_sends_its_clients_away_and_leads_nothing_until_it_is_undrained(self):
        node, other = self.nodes[0], self.nodes[1]
        five, three = self.client(node), self.client(node, version=4)
        stays = self.client(other)
        crowd = [self.client(node) for _ in range(CROWD)]
        began = time.monotonic()
        self.assertEqual(other.ctl("node", "drain", "n1", "--note", "a new kernel")[0], OK)
        self.assertEqual({each.wait_closed(MOVE_DEADLINE).code for each in crowd}, {ELSEWHERE})
        self.assertGreater(time.monotonic() - began, CROWD_SECONDS, "they go in a paced way")
        code, out, err = other.ctl("node", "drain", "n1", "--note", "a new kernel", "--wait")
        self.assertEqual((code, without_progress(err)), (OK, ""))
        self.assertIn("is draining", out)
        last = five.wait_closed(MOVE_DEADLINE)
        self.assertEqual(last.code, ELSEWHERE)
        self.assertEqual(last.props["server_reference"], "other.example:1883")
        self.assertIsNone(three.wait_closed(MOVE_DEADLINE))
        answer = self.raw(node).connect(self.new_id())
        self.assertEqual(answer.code, ELSEWHERE)
        self.assertEqual(answer.props["server_reference"], "other.example:1883")
        self.assertEqual(self.raw(node, 4).connect(self.new_id()).code, UNAVAILABLE_3)
        ready, reason = node.readiness()
        self.assertFalse(ready)
        self.assertIn("draining", reason)
        # The drained node itself, which may hear of its successors later than others.
        listed = node.listed()["n1"]
        self.assertEqual((listed["state"], listed["note"], listed["replicas"], listed["leads"]),
                         ("draining", "a new kernel", 10, 0))
        self.assertIn(stays.publish(self.topic(), "x", 1).code, (0, NO_SUBSCRIBERS))
        # It may be stopped and started meanwhile, and stays drained.
        self.assertEqual(node.terminate(), 0)
        node.launch()
        wait_until(lambda: "draining, as requested by an operator" in node.readiness()[1],
                   lambda: f"drained again: {node.readiness()}", FORM_DEADLINE)
        self.assertEqual(node.ctl("node", "undrain", "1")[0], OK)
        self.nodes.await_ready()
        self.client(node).disconnect()
        wait_until(lambda: node.listed()["n1"]["leads"] > 0, "it leads again", MOVE_DEADLINE)

    def test_groups_and_checks_say_what_a_dead_node_means(self):
        node, *others = self.nodes
        self.assertEqual(node.ctl("cluster", "wait", "--for", "settled")[0], OK)
        groups = json.loads(node.ctl("-o", "json", "raft", "groups")[1])["groups"]
        self.assertEqual([each["name"] for each in groups],
                         ["meta", "wildcards", *(f"shard-{n}" for n in range(8))])
        for group in groups:
            self.assertEqual(sorted(group["voters"]), [1, 2, 3])
            self.assertIn(group["leader"], group["voters"])
        shown = json.loads(node.http("/status.json")[1])["cluster"]
        self.assertEqual([each["running"] for each in shown["nodes"]], [True] * 3)
        self.assertEqual([each["name"] for each in shown["groups"]],
                         [each["name"] for each in groups])
        self.assertEqual(node.ctl("check", "quorum"), (0, "OK - 1 more node may fail\n", ""))
        self.assertEqual(node.ctl("check", "leader")[:2], (0, "OK - all 10 groups have a leader\n"))
        others[0].kill()
        wait_until(lambda: node.ctl("check", "quorum")[0] == 1, "a warning", MOVE_DEADLINE)
        self.assertEqual(node.ctl("--timeout", "1", "cluster", "wait")[0], UNAVAILABLE)
        self.assertEqual(node.ctl("cluster", "wait", "--for", "nodes=2")[0], OK)
        others[0].launch()
        self.assertEqual(node.ctl("cluster", "wait")[0], OK)

    def test_what_cannot_be_done_is_refused_with_its_exit_code_and_a_reason(self):
        node = self.nodes[0]
        for arguments, code, why in (
                (("node", "drain", "n9"), NOT_FOUND, 'node "n9" not found'),
                (("node", "forget", "n2", "--yes"), CONFLICT, "is running"),
                (("node", "remove", "n2"), USAGE, "--yes"),
                (("node", "remove", "n2", "--yes"), CONFLICT, "too few nodes"),
                (("node", "dig", "n2"), USAGE, 'unknown command "node dig"')):
            with self.subTest(arguments=arguments):
                status, out, err = node.ctl(*arguments)
                self.assertEqual((status, out), (code, ""), err)
                self.assertIn(why, err)
        for name in ("n1", "n2"):
            self.assertEqual(node.ctl("node", "drain", name)[0], OK)
        status, _, err = node.ctl("node", "drain", "n3")
        self.assertEqual(status, CONFLICT, err)
        self.assertIn("the last node serving clients", err)
        for name in ("n1", "n2"):
            self.assertEqual(node.ctl("node", "undrain", name)[0], OK)
        for other in self.nodes.others(node):
            other.kill()
        status, _, err = node.ctl("--timeout", "20", "node", "drain", "n2")
        self.assertEqual(status, UNAVAILABLE, err)
        node.kill()
        self.assertEqual(node.ctl("cluster", "status")[0], UNAVAILABLE)

    def test_the_status_of_the_cluster_is_the_same_whoever_is_asked(self):
        told = []
        for node in self.nodes:
            code, out, err = node.ctl("-o", "json", "cluster", "status")
            self.assertEqual(code, OK, err)
            told.append(json.loads(out))
            self.assertIn("3 of 3 running", node.ctl("cluster", "status")[1])
        self.assertEqual([each["answered_by"] for each in told], [1, 2, 3])
        self.assertEqual({each["cluster_id"] for each in told}, {told[0]["cluster_id"]})
        for each in told:
            self.assertEqual((each["nodes"], each["nodes_running"], each["shards"]), (3, 3, 8))


class Replacing(ClusterCase):
    own = True

    def test_a_node_that_is_dead_for_good_is_replaced_and_forgotten(self):
        identity, topic = self.new_id("keeper"), self.topic()
        reader = self.durable(self.nodes[0], identity)
        reader.subscribe(topic, qos=1)
        reader.disconnect()
        self.assertEqual(self.client(self.nodes[0]).publish(topic, "kept", 1).code, 0)
        dead = self.nodes[2]
        dead.kill()
        self.nodes.drop(dead)
        self.nodes.await_ready(deadline=MOVE_DEADLINE)
        asked = self.nodes[0]
        asked.await_down("n3")
        self.nodes.add()
        self.nodes.await_ready()
        code, _, err = asked.ctl("node", "remove", "n3", "--yes", "--wait")
        self.assertEqual(code, OK, err)
        code, out, err = asked.ctl("node", "forget", "n3", "--yes")
        self.assertEqual((code, out), (OK, "deleted the record of the node\n"), err)
        wait_until(lambda: asked.listed()["n4"]["replicas"] == 10, "n4 holds all", MOVES)
        # The leader of `meta` has answered, and this node's replica may be a moment behind.
        wait_until(lambda: sorted(asked.listed()) == ["n1", "n2", "n4"], "n3 is forgotten")
        # With another one dead, what is left is the newcomer's copies and one old node's.
        self.nodes[0].kill()
        reader = self.connect_when_possible(self.nodes[2], identity)
        self.assertEqual(reader.message(MOVE_DEADLINE).payload, b"kept")


class SingleReplicas(ClusterCase):
    """The state of a restored or formerly single node that others joined before it had raised the
    replication factor."""

    own = True
    options = {"cluster.replication_factor": 1}

    def voters(self):
        groups = json.loads(self.nodes[0].ctl("-o", "json", "raft", "groups")[1])["groups"]
        return {len(each["voters"]) for each in groups if each["name"].startswith("shard-")}

    def test_the_configured_replication_factor_is_reached_although_others_have_joined(self):
        self.assertEqual(self.voters(), {1})
        for node in self.nodes:
            self.assertEqual(node.terminate(), 0)
            node.options = {**node.options, "cluster.replication_factor": 3}
        self.nodes.start()
        wait_until(lambda: self.voters() == {3}, lambda: f"three voters: {self.voters()}", MOVES)


class GrowingAndShrinking(unittest.TestCase):
    def test_nothing_acknowledged_is_lost_from_one_node_to_three_to_five_and_back_to_three(self):
        nodes = Nodes(1, {"mqtt.max_queued_messages": 1000000, "mqtt.max_queued_bytes": "1GiB"})
        self.addCleanup(nodes.stop)
        nodes[0].seeds = []
        nodes.start()
        nodes.options["cluster.bootstrap_expect"] = 3  # who comes later founds nothing
        load = self.enterContext(Workload(Site(nodes)))
        load.expect_faults()
        load.subscribe(single("all", "load"), single("exact", "load", range(4)))
        load.publish(*(Source(f"p{n}", "load", qos=1 + n % 2, window=4, first_topic=n, rate=UNPACED)
                       for n in range(4)))
        load.await_progress(21)
        for _ in range(2):
            nodes.add()
        nodes.await_ready()
        groups = lambda: json.loads(nodes[0].ctl("-o", "json", "raft", "groups")[1])["groups"]
        wait_until(lambda: all(len(each["voters"]) == 3 for each in groups()),
                   lambda: f"every group has three voters: {groups()}", MOVES)
        load.await_progress(21)
        for _ in range(2):
            nodes.add()
            nodes.await_ready()
        wait_until(lambda: min(each["replicas"] for each in nodes[0].listed().values()) > 2,
                   lambda: f"the new nodes hold something: {nodes[0].listed()}", MOVES)
        load.await_progress(21)
        for name in ("n1", "n2"):
            leaves = nodes[0]
            code, _, err = nodes[-1].ctl("node", "remove", name, "--yes", "--wait", timeout=MOVES)
            self.assertEqual(code, OK, err)
            wait_until(lambda node=leaves: not node.is_running(), "its process ends", 60)
            leaves.join()
            self.assertEqual(leaves.process.returncode, 0, leaves.output()[-2000:])
            self.assertIn("has left its cluster", leaves.output())
            nodes.nodes.remove(leaves)
            self.addCleanup(leaves.stop)
            load.await_progress(21)
        # It is told so when it is started again.
        again = leaves.launch()
        wait_until(lambda: not again.is_running(), "it does not come back", 60)
        again.join()
        self.assertEqual(again.process.returncode, 3)
        self.assertIn("was decommissioned", again.output())
        load.drain(120)
        self.assertEqual(load.findings(), [])


if __name__ == "__main__":
    unittest.main()
