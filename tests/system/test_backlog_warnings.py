#!/usr/bin/python3
"""Warnings of queues that fill up, and `quoratectl upgrade check`, on one node."""

import json
import unittest

from lib.backlog_warning_cases import OperatorCase, UpgradeCases, WarningCases
from lib.feature_level import CURRENT_LEVEL, level_of_cluster
from lib.upgrade_check import upgrade_check
from lib.users import CTL
from lib.wait import wait_until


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


if __name__ == "__main__":
    unittest.main()
