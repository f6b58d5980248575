#!/usr/bin/python3
"""bench/latency.py runs with tiny numbers."""

import os
import subprocess
import sys
import unittest

from lib.broker import BINARY, ROOT
from lib.case import quorate_only


def latency(*arguments):
    return subprocess.run([sys.executable, os.path.join(ROOT, "bench", "latency.py"), "--quorate",
                           BINARY, *arguments], capture_output=True, text=True, timeout=600,
                          check=False)


@quorate_only
class Runs(unittest.TestCase):
    def test_each_broker_gets_a_row_with_its_latencies(self):
        done = latency("--only", "fleet", "--rates", "50", "--beside", "linger-0", "--runs", "1",
                       "--scale", "0.01", "--seconds", "1", "--warmup", "0",
                       "--set", "cluster.shards=3")
        self.assertEqual(done.returncode, 0, done.stderr)
        for broker in ("quorate", "linger-0"):
            self.assertRegex(done.stdout, rf"\| fleet \| 50 +\| {broker} +(\| [\d.,]+ +){{5}}\|")

    def test_a_queue_and_many_readers_run_without_the_peers(self):
        done = latency("--only", "queue,readers", "--rates", "1000", "--beside", "nats", "--runs",
                       "1", "--scale", "0.02", "--seconds", "1", "--warmup", "0",
                       "--set", "cluster.shards=3")
        self.assertEqual(done.returncode, 0, done.stderr)
        for load in ("queue", "readers"):
            self.assertRegex(done.stdout, rf"\| {load} +\| 1,000 \| quorate +(\| [\d.,]+ +){{5}}\|")

    def test_an_unknown_broker_is_refused(self):
        done = latency("--beside", "nats,emqx")
        self.assertEqual(done.returncode, 2)
        self.assertIn("unknown broker emqx", done.stderr)


if __name__ == "__main__":
    unittest.main()
