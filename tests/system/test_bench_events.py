#!/usr/bin/python3
"""bench/events.py runs with tiny numbers. Its targets of speed are not judged."""

import os
import subprocess
import sys
import unittest

from lib.broker import BINARY, ROOT
from lib.case import quorate_only
from test_bench_flow_control import rows


@quorate_only
class EventsBench(unittest.TestCase):
    def test_each_target_is_measured(self) -> None:
        done = subprocess.run(
            [sys.executable, os.path.join(ROOT, "bench", "events.py"), "--quorate", BINARY,
             "--baseline", BINARY, "--nodes", "1", "--runs", "1", "--scale", "0.005",
             "--set", "cluster.shards=6"], capture_output=True, text=True, timeout=300, check=False)
        self.assertIn(done.returncode, (0, 1), done.stderr)
        targets = rows(done.stdout.strip().split("\n\n")[-1])
        self.assertEqual(len(targets), 8)
        self.assertNotIn("failed", [row["measured"] for row in targets])
        self.assertEqual(done.returncode, int(any(row["result"] != "met" for row in targets)))


if __name__ == "__main__":
    unittest.main()
