#!/usr/bin/python3
"""bench/reconnect.py runs with tiny numbers. Its targets of speed are not judged."""

import os
import subprocess
import sys
import unittest

from lib.broker import BINARY, ROOT
from lib.case import quorate_only
from test_bench_flow_control import rows


def reconnect(*arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, os.path.join(ROOT, "bench", "reconnect.py"), "--quorate", BINARY,
         "--nodes", "1", "--runs", "1", "--devices", "20", "--subscribers", "5", "--retained", "20",
         *arguments], capture_output=True, text=True, timeout=300, check=False)


@quorate_only
class ReconnectBench(unittest.TestCase):
    def test_loads_are_measured_and_judged(self) -> None:
        done = reconnect("--only", "durable-wildcard,retained", "--baseline", BINARY)
        self.assertIn(done.returncode, (0, 1), done.stderr)
        figures, targets = map(rows, done.stdout.strip().split("\n\n"))
        self.assertEqual([(row["load"], row["broker"]) for row in figures], [
            (load, broker) for load in ("durable-wildcard", "retained")
            for broker in ("quorate", "baseline", "mosquitto")])
        self.assertEqual([row["target"] for row in targets],
                         ["durable-wildcard: CPU, ratio to the baseline", "retained: seconds"])
        self.assertEqual(done.returncode, int(any(row["result"] != "met" for row in targets)))

    def test_an_unknown_load_is_named(self) -> None:
        done = reconnect("--only", "retained,other")
        self.assertEqual(done.returncode, 2)
        self.assertIn("unknown load other", done.stderr)


if __name__ == "__main__":
    unittest.main()
