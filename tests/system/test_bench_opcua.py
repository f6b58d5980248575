#!/usr/bin/python3
"""bench/opcua.py runs briefly, against open62541's server. Its speed is not judged."""

import os
import subprocess
import sys
import unittest

from lib.broker import BINARY, ROOT
from lib.build_options import NO_OPCUA, has_opcua
from lib.case import quorate_only
from test_bench_flow_control import rows


@quorate_only
class OpcuaBench(unittest.TestCase):
    def test_each_target_is_measured(self) -> None:
        if not has_opcua():
            self.skipTest(NO_OPCUA)
        done = subprocess.run(
            [sys.executable, os.path.join(ROOT, "bench", "opcua.py"), "--quorate", BINARY,
             "--runs", "1", "--scale", "0.02"],
            capture_output=True, text=True, timeout=300, check=False)
        self.assertIn(done.returncode, (0, 1), done.stderr)
        self.assertEqual(len(rows(done.stdout.strip().split("\n\n")[-1])), 4)


if __name__ == "__main__":
    unittest.main()
