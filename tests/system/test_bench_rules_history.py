#!/usr/bin/python3
"""bench/rules.py and bench/history.py run with tiny numbers. Their targets are not judged."""

import os
import subprocess
import sys
import unittest

from lib.broker import BINARY, ROOT
from lib.case import quorate_only
from test_bench_flow_control import rows


@quorate_only
class RulesAndHistoryBench(unittest.TestCase):
    def targets(self, script: str) -> int:
        done = subprocess.run(
            [sys.executable, os.path.join(ROOT, "bench", script), "--quorate", BINARY,
             "--runs", "1", "--scale", "0.002"],
            capture_output=True, text=True, timeout=300, check=False)
        self.assertIn(done.returncode, (0, 1), done.stderr)
        found = rows(done.stdout.strip().split("\n\n")[-1])
        self.assertEqual(done.returncode, int(any(row["result"] != "met" for row in found)),
                         done.stderr)
        return len(found)

    def test_each_target_of_rules_is_measured(self) -> None:
        self.assertEqual(self.targets("rules.py"), 7)

    def test_each_target_of_histories_is_measured(self) -> None:
        self.assertEqual(self.targets("history.py"), 30)


if __name__ == "__main__":
    unittest.main()
