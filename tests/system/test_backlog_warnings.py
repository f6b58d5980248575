#!/usr/bin/python3
"""Warnings of queues that fill up, and `quoratectl upgrade check`, on one node."""

import json
import unittest

from lib.backlog_warning_cases import OperatorCase, UpgradeCases, WarningCases
from lib.feature_level import CURRENT_LEVEL, level_of_cluster
from lib.upgrade_check import rule, upgrade_check
from lib.users import CTL
from lib.wait import wait_until

DRIFT = 8


class Warnings(WarningCases, OperatorCase):
    pass


class Upgrade(UpgradeCases, OperatorCase):
    def after_the_check(self):
        node = self.nodes[0]
        node.terminate()
        node.options = {}
        node.start()
        wait_until(lambda: level_of_cluster(CTL, node) == CURRENT_LEVEL, "the new level")
        done = upgrade_check(CTL, node, "-o", "json")
        self.assertEqual((done.returncode, json.loads(done.stdout)["findings"]), (0, []))
        self.settle_the_old_policies()

    def settle_the_old_policies(self):
        problem = self.await_problem("queue_keeps_old_policy", "critical", "Queue behind ")
        self.assertIn("`quoratectl queue set behind --full pace`", problem["advice"])
        self.assertEqual(self.total("quorate_backlog_old_policy", kind="queue"), 1)
        # Another setting is no choice of a policy.
        self.told("queue", "set", "behind", "--max-messages", "20")
        self.assertTrue(self.queue("behind")["keeps_old_policy"])
        filed = {"name": "behind", "filter": "behind", "max_messages": 20, "full": "pace"}
        self.assertEqual(self.apply(filed, "--dry-run", "--exit-code"), DRIFT)
        self.told("queue", "set", "behind", "--full", "pace")
        self.assertFalse(self.queue("behind")["keeps_old_policy"])
        self.assertEqual(self.apply(filed, "--dry-run", "--exit-code"), 0)
        self.await_none("queue_keeps_old_policy")

        self.await_problem("connector_keeps_old_policy", "critical", "connector slow ")
        self.put({"slow": rule("behind", full="reject")})
        self.await_none("connector_keeps_old_policy")


if __name__ == "__main__":
    unittest.main()
