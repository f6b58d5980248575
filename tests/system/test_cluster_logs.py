#!/usr/bin/python3
"""What the nodes of a cluster log when they start, change and lose their quorum."""

import json
import unittest

from lib import mqtt_wire as wire
from lib.case import quorate_only
from lib.json_log import log_entries
from lib.log_cases import JSON_LOG, LogCase, await_logged, logged
from lib.nodes import Nodes
from lib.partition import Partition
from lib.ports import free_port
from lib.wait import let_pass, wait_until

ROUTINE = {"leadership_transferring", "raft_membership_changing", "replica_creating",
           "replica_removing"}


@quorate_only
class ClusterLogCase(LogCase):
    def nodes(self, count=3, options=None):
        nodes = Nodes(count, {**JSON_LOG, **(options or {})})
        self.addCleanup(nodes.stop)
        return nodes

    def assert_one_outage(self, node):
        await_logged(node, "quorum_regained")
        lost, regained = [each for each in log_entries(node) if each["event"].startswith("quorum_")]
        self.assertEqual((lost["event"], lost["level"]), ("quorum_lost", "warn"))
        self.assertIn("docs/disaster-recovery.md", lost["message"])
        self.assertGreaterEqual(regained["duration_ms"], 3000)
        return lost


class FirstStart(ClusterLogCase):
    def start_with_defaults(self, seconds_apart):
        nodes = self.nodes()
        for node in nodes:
            node.options = {"cluster.bootstrap_expect": 3}
            let_pass(seconds_apart if node.number > 1 else 0)
            node.launch()
        return nodes.await_ready()

    def test_three_nodes_that_start_together_log_under_15_lines_each(self):
        self.assert_quiet_start(self.start_with_defaults(0))

    def test_three_nodes_that_start_seconds_apart_log_under_15_lines_each(self):
        self.assert_quiet_start(self.start_with_defaults(3))

    def test_a_wrong_seed_is_named(self):
        node, wrong = self.nodes()[0], f"127.0.0.1:{free_port()}"
        node.seeds = [wrong]
        self.assertIn(wrong, await_logged(node.launch(), "startup_waiting")[0]["for"])


class Quorum(ClusterLogCase):
    def test_only_the_loss_of_a_majority_is_logged_as_one_and_only_once(self):
        nodes = self.nodes().start()
        first, second, third = nodes
        self.assertEqual(first.ctl("node", "drain", "n2", "--wait")[0], 0)
        self.assertEqual(logged(first, "node_command_completed")[0]["node_name"], "n2")
        self.assertGreater(await_logged(first, "raft_summary")[0]["leader_changes"], 0)
        self.assertEqual(first.ctl("node", "undrain", "n2")[0], 0)
        for node in nodes:
            self.assertEqual(node.terminate(), 0)
            node.launch()
            nodes.await_ready()
        mark = len(log_entries(first))

        third.kill()
        dead = wait_until(lambda: logged(first, "node_marked_down") +
                          logged(second, "node_marked_down"), "n3 is marked down")[-1]
        self.assertEqual((dead["level"], dead["node_name"]), ("warn", "n3"))
        # The link problem is told once it has lasted, which is longer than a lost quorum waits.
        wait_until(lambda: any(each["event"] == "link_open_failed" and each["node_name"] == "n3"
                               for each in log_entries(first)[mark:]), "the link problem is told")
        self.assertEqual([each["node_name"] for each in log_entries(first)[mark:]
                          if each["event"] == "link_down"], ["n3"])
        for node in nodes:
            events = {each["event"] for each in log_entries(node)}
            self.assertFalse(events & {"quorum_lost", "quorum_regained", *ROUTINE}, node.output())

        second.kill()
        await_logged(first, "quorum_lost")
        second.launch()
        lost = self.assert_one_outage(first)
        self.assertEqual(sorted(lost["unreachable"].split(",")), ["n2", "n3"])
        self.assertEqual(lost["groups"], lost["groups_total"])
        self.assertEqual(logged(second, "quorum_lost"), [])
        self.assertEqual([each["node_name"] for each in log_entries(first)[mark:]
                          if each["event"] == "link_up"][-1], "n2")

    def test_shards_that_lose_their_majority_are_logged_while_the_others_serve(self):
        nodes = self.nodes(5).start()
        groups = json.loads(nodes[0].ctl("-o", "json", "cluster", "topology")[1])["groups"]
        names = {each["id"]: name for name, each in nodes[0].listed().items()}
        shard = next(each for each in groups if each["name"] == "shard-0")
        doomed = sorted(names[each] for each in shard["voters"][:2])
        dead = [node for node in nodes if f"n{node.number}" in doomed]
        witness = next(node for node in nodes if node not in dead)
        for node in dead:
            node.kill()
        await_logged(witness, "quorum_lost")
        dead[0].launch()
        lost = self.assert_one_outage(witness)
        self.assertEqual(sorted(lost["unreachable"].split(",")), doomed)
        self.assertIn("shard-0", lost["affected"].split(","))
        self.assertLess(lost["groups"], lost["groups_total"])

    def test_a_node_that_was_cut_off_logs_the_end_of_it_after_its_rejoin(self):
        nodes = self.nodes()
        partition = Partition(nodes)
        self.addCleanup(partition.stop)
        alone, *others = nodes.start()
        let_pass(2)  # it has seen its groups serve
        partition.isolate(alone)
        await_logged(alone, "quorum_lost")
        others[0].await_down("n1")
        partition.heal()
        self.assert_one_outage(alone)
        self.assertTrue(logged(alone, "node_fenced"))
        self.assertEqual([logged(node, "quorum_lost") for node in others], [[], []])

    def test_a_node_without_a_quorum_stops_without_waiting_for_its_drain_timeout(self):
        last, *others = self.nodes(options={"node.drain_timeout": "1h"}).start()
        clients = [self.connect(last, "clean"),
                   self.connect(last, "durable", props={"session_expiry": 3600})]
        for node in others:
            node.kill()
        waiting = last.client()
        self.addCleanup(waiting.close)
        waiting.send(wire.connect("waiting"))
        self.assertEqual(last.terminate(), 0)
        for client in clients:
            client.wait_closed()


class OfflineQueues(ClusterLogCase):
    def test_offline_sessions_with_a_backlog_get_one_warning_a_node_and_a_problem(self):
        self.check_offline_queues(self.nodes(options={"mqtt.offline_queue_warning": "2s"}).start())


if __name__ == "__main__":
    unittest.main()
