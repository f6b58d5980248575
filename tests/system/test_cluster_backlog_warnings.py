#!/usr/bin/python3
"""Warnings of queues that fill up, and `quoratectl upgrade check`, on three nodes."""

import json
import unittest

from lib.backlog_warning_cases import OperatorCase, UpgradeCases, WarningCases
from lib.upgrade_check import upgrade_check
from lib.users import CTL


class Warnings(WarningCases, OperatorCase):
    count = 3


class Upgrade(UpgradeCases, OperatorCase):
    count = 3

    def after_the_check(self):
        self.nodes[2].kill()
        done = upgrade_check(CTL, self.nodes[0], "-o", "json")
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("n3", " ".join(json.loads(done.stdout)["unchecked"]))
        self.assertIn("not checked", done.stderr)


if __name__ == "__main__":
    unittest.main()
