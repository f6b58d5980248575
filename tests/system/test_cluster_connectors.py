#!/usr/bin/python3
"""The mechanism and the commands of connectors, on three nodes."""

import concurrent.futures
import json
import unittest

from lib.connector_cases import FAILURE, PARTIAL, Mechanism
from lib.connectors import ConnectorCase
from lib.nodes import MOVE_DEADLINE
from lib.wait import wait_until


class ThreeNodes(Mechanism, ConnectorCase):
    count = 3

    def await_holder(self, node):
        wait_until(lambda: self.await_state(self.name) is node, lambda: self.show(self.name),
                   MOVE_DEADLINE)

    def test_a_drained_node_hands_it_to_another_allowed_one_and_gets_it_back(self):
        self.define(nodes=["n2", "n3"])
        holder = self.await_state(self.name)
        [other] = [node for node in self.nodes[1:] if node is not holder]
        self.publish([0])
        self.run_ctl("node", "drain", f"n{holder.number}")
        try:
            self.client(node=self.nodes[0]).publish(f"{self.name}/t", b"1", 1)
            self.await_holder(other)
            self.await_arrived(range(2))
        finally:
            self.run_ctl("node", "undrain", f"n{holder.number}")
        self.nodes.await_ready()
        self.await_holder(holder)
        self.publish([2])
        self.await_arrived(range(3))
        self.nodes.await_balance()

    def test_it_waits_for_its_only_node_and_the_status_names_that(self):
        self.define(nodes=["n3"])
        self.failed_node = self.nodes[2]
        self.failed_node.kill()
        try:
            self.nodes[0].await_down("n3")
            self.nodes.await_ready(self.healthy())
            self.publish(range(3))
            self.await_status(state="stopped", lag=3)
            self.assertIn("n3 is not running", self.run_ctl("connector", "list", code=PARTIAL))
            self.assertEqual(self.change("pause", self.name), ["paused"])
        finally:
            self.failed_node.launch()
            self.nodes.await_ready()
            self.failed_node = None
        self.change("resume", self.name)
        self.await_arrived(range(3))
        self.nodes.await_balance()

    def test_tests_run_on_its_nodes_and_a_silent_far_side_holds_up_nothing_else(self):
        self.define(nodes=["n2", "n3"])
        ids = {name: each["id"] for name, each in self.nodes[0].listed().items()}
        for more, nodes in ([], self.status()["nodes"]), (["--all-nodes"], [ids["n2"], ids["n3"]]):
            results = self.asked("test", self.name, *more)["results"]
            self.assertCountEqual([(each["node"], each["ok"]) for each in results],
                                  [(node, True) for node in nodes])
        self.hook.answer = lambda _: None
        silent = self.sink(nodes=["n2"], http={"url": self.hook.url, "format": "influx",
                                               "measurement": "m", "fields": {"v": "${payload}"}})
        path = self.file("silent.yaml", json.dumps({"connectors": {"silent": silent}}))
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            tests = [pool.submit(self.ctl, "test", "-f", path) for _ in range(3)]
            wait_until(lambda: len(self.hook.requests) == 3, "more tests than inspector threads")
            self.assertEqual(self.asked("list")["missing"], [])
        for code, out, err in (each.result() for each in tests):
            self.assertEqual((code, "did not answer within 4 s" in out), (FAILURE, True), out + err)


if __name__ == "__main__":
    unittest.main()
