"""What the metrics of a cluster say while messages pass and nodes drain, die and are replaced."""

import os
import re
import shutil
import subprocess
import unittest

from lib.broker import ROOT
from lib.cluster_case import ClusterCase
from lib.connectors import metrics_with_a_connector
from lib.wait import wait_until

PAGES = ("/metrics", "/metrics/groups")
REFERENCE = os.path.join(ROOT, "docs", "reference", "metrics.md")


class MetricsCase(ClusterCase):
    def await_sum(self, name, holds=bool, nodes=None, **labels):
        def value():
            return sum(node.metric("quorate_" + name, **labels) for node in nodes or self.nodes)
        wait_until(lambda: holds(value()), lambda: f"{name} {labels} is {value()}")


class Serving(MetricsCase):
    def test_deliveries_across_nodes_are_timed_but_not_those_that_waited_for_their_client(self):
        topic = self.topic()
        there, away = self.client(self.nodes[1]), self.durable(self.nodes[2])
        for each in (there, away):
            each.subscribe(topic, qos=1)
        away.disconnect()
        writer = self.client(self.nodes[0])
        for _ in range(2 * 127):
            writer.publish(topic, b"x", 1)
        there.messages(2 * 127)
        self.await_sum("end_to_end_delivery_seconds_count", bool, [self.nodes[1]], qos="1")
        self.await_sum("end_to_end_delivery_seconds_sum", lambda seconds: 0 < seconds < 60)
        self.await_sum("match_seconds_count")
        self.await_sum("oldest_queued_age_seconds", lambda seconds: seconds >= 2)
        self.durable(self.nodes[2], away.client_id).messages(2 * 127)
        self.await_sum("oldest_queued_age_seconds", lambda seconds: seconds == 0)
        self.assertEqual(self.nodes[2].metric("quorate_end_to_end_delivery_seconds_count"), 0)

    def test_a_takeover_from_another_node_is_remote(self):
        self.client(self.nodes[0], self.client(self.nodes[1]).client_id)
        self.await_sum("session_takeovers_total", lambda count: count == 1, scope="remote")

    def test_each_peer_has_its_series(self):
        for name in ("link_up", "peer_rtt_seconds", "peer_bytes_total"):
            self.await_sum(name, bool, [self.nodes[0]], peer="n3")
        self.await_sum("raft_spare_voters", lambda count: count == 3)
        self.await_sum("clock_skew_seconds", lambda seconds: seconds == 0)
        self.assertEqual(len({node.metric("quorate_config_hash") for node in self.nodes}), 1)

    def test_each_group_has_three_voters_and_one_leader_that_knows_its_followers(self):
        def counts():
            text = "".join(node.http(PAGES[1])[1] for node in self.nodes)
            return [len(re.findall(each, text))
                    for each in (r"_voters{.*} 3", r'role="leader"} 1', r"_match_lag{")]
        wait_until(lambda: counts() == [30, 10, 20], counts)

    @unittest.skipUnless(shutil.which("promtool"), "promtool is not installed")
    def test_promtool_has_nothing_to_say(self):
        for path in PAGES:
            done = subprocess.run(["promtool", "check", "metrics"], capture_output=True, text=True,
                                  input=self.nodes[0].http(path)[1], check=False)
            self.assertEqual((done.returncode, done.stderr), (0, ""))

    def test_what_the_guide_names_is_exported(self):
        text = metrics_with_a_connector(self.nodes, self.nodes[0].home)
        for name in ("idle", "kept"):
            self.addCleanup(self.nodes[0].ctl, "connector", "remove", name, "--yes")
        self.assertEqual(self.nodes[0].ctl("tenant", "create", "acme", "--max-sessions", "9")[0], 0)
        self.addCleanup(self.nodes[0].ctl, "tenant", "remove", "acme", "--yes")
        wait_until(lambda: "quorate_tenant_quota" in self.nodes[0].http(PAGES[0])[1], "its series")
        self.assertEqual(self.nodes[0].ctl("queue", "create", "idle", "unused")[0], 0)
        self.addCleanup(self.nodes[0].ctl, "queue", "delete", "idle", "--yes")
        text += wait_until(lambda: next(
            (page for page in (node.http(PAGES[0])[1] for node in self.nodes)
             if "quorate_declared_queue_messages{" in page), ""), "the queue has its series")
        text += "".join(self.nodes[0].http(path)[1] for path in PAGES)
        with open(REFERENCE, encoding="utf-8") as guide:
            metrics, _ = guide.read().split("\n## Problem codes\n")
        named = set(re.findall(r"`([a-z]+_[a-z_]+)[`{]", metrics))
        self.assertGreater(len(named), 30)
        self.assertEqual(named - set(re.findall(r"# TYPE quorate_(\w+)", text)), set())


class Changing(MetricsCase):
    own = True
    options = {"storage.flush_interval": "1s", "storage.write_buffer": "1MiB"}

    def test_compactions_a_drain_a_death_and_a_replacement_can_be_followed(self):
        first, _, last = self.nodes
        writer = self.client(first)
        wait_until(lambda: writer.publish("large", os.urandom(500_000), 1, retain=True)
                   and first.metric("quorate_compaction_total", result="ok"), "a compaction")
        writer.subscribe("large")
        self.await_sum("raft_read_index_seconds_count")

        self.assertEqual(first.ctl("node", "drain", "n3", "--wait")[0], 0)
        self.await_sum("drain_state", bool, [last], state="draining")
        self.await_sum("raft_transfer_total", bool, [last], result="ok")
        self.await_sum("drain_remaining_leaders", lambda count: count == 0)
        self.await_sum("raft_log_bytes", lambda size: size < 500_000)  # they were cut

        self.nodes.drop(last)
        self.await_sum("peers", lambda count: count == 2, state="down")
        self.await_sum("raft_spare_voters", lambda count: count == 0)

        new = self.nodes.add("n3")
        self.nodes.await_ready()
        self.await_sum("rebalance_moves_total")
        self.await_sum("raft_snapshot_bytes_total", lambda size: size > 500_000, [new], dir="in")
        self.await_sum("raft_snapshot_total", bool, [new], result="ok")


if __name__ == "__main__":
    unittest.main()
