#!/usr/bin/python3
"""Flow control (G11) on one node: the cases of lib/flow_cases.py."""

import unittest

from lib import flow_cases


class Queues(flow_cases.Queues):
    node_count = 1


class Holds(flow_cases.Holds):
    node_count = 1


class SharedGroups(flow_cases.SharedGroups):
    node_count = 1


class Budgets(flow_cases.Budgets):
    node_count = 1


class FeatureLevel(flow_cases.FlowCase):
    options = {"cluster.feature_level": 3, "limits.queue_index_bytes": "100KiB"}

    def test_below_level_4_queues_keep_the_old_limit_and_budgets_only_log(self):
        topic, count = self.topic(), 10_100
        away = self.offline("c", topic)
        self.fill(topic, range(count))
        self.assert_logged("event=queue_trim_unavailable", away, "limits.queue_index_bytes")
        self.broker.options = {}
        self.broker.restart_after_kill()
        self.fill(topic, range(count, 2 * count))
        back = self.subscriber("c", topic, client_id=away)
        self.assertEqual(flow_cases.download(back, 2 * count - 100), list(range(100, 2 * count)))


if __name__ == "__main__":
    unittest.main()
