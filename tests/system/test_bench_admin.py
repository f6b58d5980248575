#!/usr/bin/python3
"""bench/admin.py runs with tiny numbers. It fails if an admin method or a REST route has no case.

Its targets of speed are not judged.
"""

import importlib.util
import os
import re
import subprocess
import sys
import unittest
from pathlib import Path

from lib.broker import BINARY, ROOT
from lib.case import quorate_only
from test_bench_flow_control import rows


@quorate_only
@unittest.skipUnless(importlib.util.find_spec("grpc"), "python3-grpcio is not installed")
class AdminBench(unittest.TestCase):
    def test_every_method_is_called_through_both_interfaces(self) -> None:
        done = subprocess.run(
            [sys.executable, os.path.join(ROOT, "bench", "admin.py"),
             "--programs", os.path.dirname(BINARY), "--scale", "0.001", "--runs", "1",
             "--settle", "0", "--idle-seconds", "0.05", "--set", "cluster.shards=4",
             *(f"--only={part}" for part in ("methods", "idle", "list", "quota"))],
            capture_output=True, text=True, timeout=300, check=False)
        self.assertIn(done.returncode, (0, 1), done.stderr)
        tables = [rows(each) for each in done.stdout.strip().split("\n\n")]
        calls, = (table for table in tables if "call" in table[0])
        table = Path(ROOT, "broker", "admin", "method_table.cpp").read_text(encoding="utf-8")
        self.assertEqual({(row["call"].split()[0], row["through"]) for row in calls},
                         {(method, way) for method in re.findall(r'{"(\w+/\w+)"', table)
                          for way in ("gRPC", "REST")})
        self.assertEqual(len(tables[-1]), 5)
        self.assertEqual(done.returncode, int(any(row["result"] != "met" for row in tables[-1])))


if __name__ == "__main__":
    unittest.main()
