#!/usr/bin/python3
"""deploy/monitoring in a real Prometheus that is configured as the manual says."""

import glob
import json
import os
import re
import shutil
import tempfile
import unittest
from typing import Any

import yaml

import chart
from lib.broker import Broker
from lib.manual import example
from lib.nodes import Nodes
from lib.ports import free_port
from lib.prometheus import Prometheus
from lib.wait import wait_until

MONITORING = os.path.join(chart.ROOT, "deploy", "monitoring")
# These judge the machine that runs the test, or the first seconds of a cluster. None of them would
# outlast its `for`, or be wrong if it did.
OF_THE_MACHINE = {"QuorateDiskFilling", "QuorateSlowDisk", "QuorateSlowCommit", "QuorateLoopsLate",
                  "QuorateLinksSlow", "QuorateLinksRefused", "QuorateProposalsFail",
                  "QuorateLeadersFlap"}
DEADLINE = 60

Alert = tuple[str, str, str]  # name, cluster, node


def address(node: Broker) -> str:
    return f"127.0.0.1:{node.metrics_port}"


def manual_configuration() -> Any:
    return yaml.safe_load(example("docs/monitoring.md", "scrape_configs"))


@unittest.skipUnless(shutil.which("prometheus"), "prometheus is not installed")
class PlainJobs(unittest.TestCase):
    """Three nodes in the manual's job, one in a job of its own, two that share a job and differ by
    a label, and targets that are no Quorate nodes."""

    maxDiff = None

    def single(self, packet_size: str) -> Broker:
        broker = Broker({"cluster.shards": 2, "node.loops": 1, "node.workers": 1,
                         "mqtt.max_packet_size": packet_size})
        self.addCleanup(broker.stop)
        broker.start()
        return broker

    def setUp(self) -> None:
        self.nodes = Nodes(3)
        self.addCleanup(self.nodes.stop)
        self.nodes.start()
        self.edge, self.east, self.west = map(self.single, ("1MiB", "2MiB", "3MiB"))
        port = free_port()
        config = manual_configuration()
        config["global"] = {"scrape_interval": "1s", "evaluation_interval": "1s"}
        config["scrape_configs"][0]["static_configs"][0]["targets"] = [*map(address, self.nodes)]
        config["scrape_configs"] += [
            {"job_name": "edge", "static_configs": [{"targets": [address(self.edge)]}]},
            {"job_name": "sites", "static_configs": [
                {"targets": [address(self.east)], "labels": {"cluster": "east"}},
                {"targets": [address(self.west)], "labels": {"cluster": "west"}}]},
            {"job_name": "others", "static_configs": [
                {"targets": [f"127.0.0.1:{port}", f"127.0.0.1:{free_port()}"]}]}]
        folder = tempfile.mkdtemp(prefix="quorate-test-")
        self.addCleanup(shutil.rmtree, folder)
        shutil.copy(os.path.join(MONITORING, "rules.yaml"), folder)
        self.server = Prometheus(folder, config, port)
        self.addCleanup(self.server.stop)
        self.server.await_value("count(up)", 8)
        self.server.await_value("sum(quorate:up)", 6)

    def alerts(self) -> set[Alert]:
        """Pending ones too: test_rules.py covers the waiting."""
        found = [each["labels"] for each in self.server.ask("/api/v1/alerts")["alerts"]]
        return {(each["alertname"], each.get("cluster", each.get("job", "")),
                 each.get("instance", ""))
                for each in found if each["alertname"] not in OF_THE_MACHINE}

    def await_alerts(self, expected: set[Alert]) -> None:
        wait_until(lambda: self.alerts() == expected,
                   lambda: f"{sorted(expected)}, but {sorted(self.alerts())}", DEADLINE)
        rules = [rule for group in self.server.ask("/api/v1/rules")["groups"]
                 for rule in group["rules"]]
        self.assertEqual([rule["lastError"] for rule in rules if rule.get("lastError")], [])

    def queries_with_each_node(self) -> int:
        """Checks the dashboards with the variables that Grafana would choose for the manual's job.
        A scrape that takes more than a second hides its node until the next one."""
        chosen = {"$job": "mqtt", "$namespace": "", "$cluster": "", "$__rate_interval": "1m",
                  "$node": "|".join(map(address, self.nodes))}

        def filled(text: str) -> str:
            return re.sub(r"\$\w+", lambda word: chosen[word[0]], text)

        def await_nodes(query: str, name: str) -> None:
            wait_until(lambda: {each[name] for each in self.server.series(query)}
                       == set(map(address, self.nodes)), f"{query} lists the nodes", DEADLINE)

        per_node = 0
        for path in glob.glob(os.path.join(MONITORING, "dashboards", "*.json")):
            with open(path, encoding="utf-8") as file:
                dashboard = json.load(file)
            selector, label = re.findall(r"label_values\((.*), (\w+)\)",
                                         dashboard["templating"]["list"][-1]["definition"])[0]
            await_nodes(filled(selector), label)
            for target in (each for panel in dashboard["panels"]
                           for each in panel.get("targets", [])):
                named = set(re.findall(r"{{(\w+)}}", target["legendFormat"]))
                found = self.server.series(filled(target["expr"]))
                for labels in found if label in named else []:
                    self.assertLessEqual(named, set(labels), target["expr"])
                per_node += len({each.get(label) for each in found}) == 3
        return per_node

    def test_alerts_follow_each_cluster_through_its_failures(self) -> None:
        self.server.await_value("count(count_over_time(quorate:up[1m]) >= 4)", 6)
        self.await_alerts(set())
        wait_until(lambda: self.queries_with_each_node() > 25,
                   lambda: f"over 25 queries show each node: {self.queries_with_each_node()}",
                   DEADLINE)

        first, second, third = self.nodes
        for node in (third, self.edge, self.east):
            node.kill()
        down = {("QuorateNodeDown", "mqtt", address(third)),
                ("QuorateNodeDown", "edge", address(self.edge)), ("QuorateNoMajority", "edge", ""),
                ("QuorateNodeDown", "east", address(self.east)), ("QuorateNoMajority", "east", "")}
        self.await_alerts(down | {("QuorateQuorumAtRisk", "mqtt", ""),
                                  ("QuorateReplicasMissing", "mqtt", "")})
        self.assertIn(f"Node {address(third)} is down",
                      [each["annotations"]["summary"]
                       for each in self.server.ask("/api/v1/alerts")["alerts"]])

        second.kill()
        lost = down | {("QuorateNodeDown", "mqtt", address(second)),
                       ("QuorateNoMajority", "mqtt", ""),
                       ("QuorateNodeNotReady", "mqtt", address(first))}
        self.await_alerts(lost | {("QuorateReplicasMissing", "mqtt", ""),
                                  ("QuorateShardsWithoutLeader", "mqtt", "")})
        # A node that waits for a majority at its start exports no view of the cluster.
        first.kill()
        first.launch()
        self.await_alerts(lost)

        for node in (second, third, self.edge, self.east):
            node.launch()
        self.nodes.await_ready()
        self.await_alerts(set())


if __name__ == "__main__":
    unittest.main()
