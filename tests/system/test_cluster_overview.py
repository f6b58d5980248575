#!/usr/bin/python3
"""`quoratectl cluster overview` and `cluster history` on three nodes, while they fail."""

import json
import re
import signal
import unittest

from lib.case import quorate_only
from lib.ctl_case import OK
from lib.nodes import Nodes
from lib.overview_case import OverviewCase, codes
from lib.wait import wait_until

OPTIONS = {"cluster.shards": 4, "node.loops": 1, "node.workers": 1,
           "storage.disk_high_water": 100, "storage.disk_stop": 100}


def missing(reply):
    return sorted(each["node"] for each in reply["missing"])


def acks(history):
    return sum(each["acks"] for each in history["samples"])


@quorate_only
class ThreeNodes(OverviewCase):
    def test_the_overview_and_the_history_follow_the_cluster_through_its_failures(self):
        nodes = Nodes(3, OPTIONS)
        self.addCleanup(nodes.stop)
        first, second, third = nodes.start()
        ids = [first.listed()[f"n{node.number}"]["id"] for node in nodes]

        self.assert_healthy(first, "All 3 nodes are healthy.")
        self.assert_tolerates(first, 1)
        self.assertEqual(first.ctl("node", "drain", "n2")[0], OK)
        drained = self.await_overview(first, ["node_draining"])
        if len(drained["problems"]) == 1:
            self.assertEqual(drained["status"], "ok")
        self.assertEqual(first.ctl("node", "undrain", "n2")[0], OK)
        nodes.await_ready().await_spread()
        self.await_overview(first, [])
        self.check_that_each_thing_counts_once(nodes)
        # A sample may end between the last queued message and the last retained one.
        before = self.await_reply(first, "history", lambda reply: any(
            (each["connections"], each["queued"], each["missing"]) == (3, 1213, [])
            for each in reply["samples"]) and acks(reply) >= 1213 + 13)
        self.assertEqual(acks(before), 1213 + 13)

        third.kill()
        overview = self.await_overview(
            first, queued=1213, retained=13, clients=2, status="warning",
            summary="n3 is down; the cluster still serves clients, but cannot lose another node.")
        self.assertEqual(codes(overview), ["node_down", "groups_under_replicated"])
        self.assertEqual((overview["partial"], missing(overview)), (True, [ids[2]]))
        self.assert_tolerates(first, 0)
        # An overview leaves out a node whose report is late.
        wait_until(lambda: re.search(r"(?s)at least 1213\n.*n3 +down +-",
                                     first.ctl("cluster", "overview")[1]),
                   lambda: first.ctl("cluster", "overview"))
        after = self.await_reply(first, "history",
                                 lambda reply: reply["samples"][-1]["missing"] == [ids[2]])
        self.assertEqual(missing(after), [ids[2]])
        self.assertEqual(after["samples"][:len(before["samples"])], before["samples"])

        second.process.send_signal(signal.SIGSTOP)
        overview = self.await_reply(first, "overview", lambda reply: len(reply["missing"]) == 2)
        self.assertEqual(missing(overview), sorted(ids[1:]))
        overview = self.await_overview(
            first, status="critical", failures_tolerated=0,
            summary="n3 is down and n2 is unreachable; n1 has no quorum and cannot store messages.")
        self.assertEqual(codes(overview)[0], "no_quorum")
        self.assertEqual(missing(self.ask(first, "cluster", "history")), sorted(ids[1:]))

    def assert_tolerates(self, node, failures):
        self.await_overview(node, failures_tolerated=failures)
        check = json.loads(node.ctl("-o", "json", "check", "quorum")[1])
        self.assertEqual(check["value"], failures)

    def check_that_each_thing_counts_once(self, nodes):
        writers = [self.connect(node, f"writer-{node.number}") for node in nodes]
        for number, count in enumerate((4, 300, 400, 509)):
            self.leave_session(nodes[number % 3], f"away-{number}", f"work/{number}")
            self.publish_many(writers[number % 3], f"work/{number}", count)
        for number in range(13):
            writers[2].publish(f"kept/{number}", "x", qos=1, retain=True)
        writers[0].subscribe("other/#")
        for node in nodes:
            self.await_overview(node, clients=3, sessions=7, subscriptions=5, queued=1213,
                                retained=13, partial=False)


if __name__ == "__main__":
    unittest.main()
