#!/usr/bin/python3
"""bench/batches.py runs with tiny numbers, and made-up figures are judged."""

import json
import os
import subprocess
import sys
import tempfile
import unittest

from lib.broker import BINARY, ROOT
from lib.case import quorate_only

sys.path.append(os.path.join(ROOT, "bench"))
from batches import judge  # noqa: E402
from interleaved import Results  # noqa: E402


@quorate_only
class Runs(unittest.TestCase):
    def test_the_fleet_a_visit_and_the_loop_are_counted_and_the_verdicts_set_the_code(self) -> None:
        with tempfile.NamedTemporaryFile() as file:
            done = subprocess.run(
                [sys.executable, os.path.join(ROOT, "bench", "batches.py"), "--quorate", BINARY,
                 "--only", "fleet,return,rule_loop", "--runs", "1", "--scale", "0.04",
                 "--seconds", "1", "--warmup", "0", "--set", "cluster.shards=3", "--by-thread",
                 "--json", file.name], capture_output=True, text=True, timeout=600, check=False)
            self.assertEqual(done.stderr.count("run 1: "), 3, done.stderr)
            runs = {each["load"]: each["runs"][0] for each in json.load(file)["results"]}
        self.assertEqual(done.returncode, int("NOT MET" in done.stdout), done.stdout)
        for load, figures in runs.items():
            self.assertRegex(done.stdout, rf"\| {load} +\| quorate \|")
            for name in ("syncs", "entries", "commands", "p50_ms"):
                self.assertGreater(figures[name], 0, f"{load}: {name}")
            self.assertAlmostEqual(figures["grpc"], sum(
                figures[f"grpc.{traffic}"] for traffic in ("consensus", "publishes", "bulk")))
        self.assertGreater(runs["fleet"]["cpu_us"], 0)
        # CONNACK and SUBACK each wait for a commit.
        self.assertGreaterEqual(runs["return"]["p50_commits"], 2)


def missed(results: Results) -> list[str]:
    return [verdict.what for verdict in judge(results) if not verdict.met]


class Judging(unittest.TestCase):
    def test_the_fleet_is_judged_only_by_its_latency_against_a_baseline(self) -> None:
        results = {("fleet", "quorate", 3): [{"grpc": 20, "syncs": 9, "cpu_us": 20, "p50_ms": 2}]}
        self.assertEqual(missed(results), [])
        for latency, expected in ((8, []), (7.9, ["fleet: p50_ms over baseline"])):
            results["fleet", "baseline", 3] = [{"cpu_us": 10, "p50_ms": latency}]
            self.assertEqual(missed(results), expected)

    def test_four_workers_are_held_against_one_and_a_finding_is_a_miss(self) -> None:
        for figures, count in (({"grpc": 2.5}, 0), ({"grpc": 2.7}, 1),
                               ({"grpc": 2.5, "found.lost": 1}, 1)):
            self.assertEqual(len(missed({("workers=1", "quorate", 3): [{"grpc": 2}],
                                         ("workers=4", "quorate", 3): [figures]})), count)

    def test_the_loop_may_lose_a_twentieth_of_its_rate(self) -> None:
        for rate, count in ((96, 0), (94, 1)):
            self.assertEqual(len(missed({("rule_loop", "quorate", 3): [{"rate": rate}],
                                         ("rule_loop", "baseline", 3): [{"rate": 100}]})), count)


if __name__ == "__main__":
    unittest.main()
