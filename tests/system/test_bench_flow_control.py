#!/usr/bin/python3
"""bench/flow_control.py runs every load with tiny numbers. Its targets of speed are not judged."""

import os
import subprocess
import sys
import unittest

from lib.broker import BINARY, ROOT
from lib.case import quorate_only

BENCH = os.environ.get("QUORATE_BENCH_BIN") or os.path.join(ROOT, "build", "bin", "quorate-bench")


def flow_control(*arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, os.path.join(ROOT, "bench", "flow_control.py"), "--binary", BINARY,
         "--bench", BENCH, "--nodes", "1", "--runs", "1", "--scale", "0.002", "--seconds", "0.3",
         *arguments], capture_output=True, text=True, timeout=300, check=False)


def rows(table: str) -> list[dict[str, str]]:
    head, _, *body = ([cell.strip() for cell in line.split("|")[1:-1]]
                      for line in table.splitlines())
    return [dict(zip(head, line, strict=True)) for line in body]


@quorate_only
class FlowControlBench(unittest.TestCase):
    def test_every_load_is_measured_and_judged(self) -> None:
        done = flow_control()
        self.assertIn(done.returncode, (0, 1), done.stderr)
        figures, targets = map(rows, done.stdout.split("\n\n"))
        self.assertEqual([row["load"] for row in figures], [
            "fanin, 1 in flight", "fanin, 20 in flight", "upload, durable", "upload, clean",
            "hang, usual", "hang, reading", "hang, hung", "offline, small", "offline, large"])
        self.assertEqual([(row["acknowledged"], row["delivered"], row["lost"]) for row in figures
                          if row["load"].startswith(("upload", "offline"))],
                         [(count, count, "0") for count in ("60", "60", "200", "2,000")])
        self.assertEqual(len(targets), 10)
        self.assertEqual(done.returncode, int(any(row["result"] == "FAIL" for row in targets)))

    def test_a_baseline_is_shown_and_not_judged(self) -> None:
        done = flow_control("--only", "upload", "--baseline", BINARY)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        figures, targets = map(rows, done.stdout.split("\n\n"))
        self.assertEqual([row["build"] for row in figures], ["quorate"] * 2 + ["baseline"] * 2)
        self.assertEqual([row["result"] for row in targets], ["pass"])

    def test_an_unknown_load_is_named(self) -> None:
        done = flow_control("--only", "fanin,other")
        self.assertEqual(done.returncode, 2)
        self.assertIn("unknown load other", done.stderr)


if __name__ == "__main__":
    unittest.main()
