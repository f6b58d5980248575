#!/usr/bin/python3
"""bench/compare_cluster.py runs with tiny numbers, and judges made-up figures as it should."""

import json
import os
import re
import subprocess
import sys
import tempfile
import unittest
from typing import Any

from lib.broker import BINARY, ROOT
from lib.case import quorate_only

sys.path.append(os.path.join(ROOT, "bench"))
from cluster_loads import PUBLIC, TABLE, visit_figures  # noqa: E402
from cluster_targets import Results, judge  # noqa: E402

BENCH = os.environ.get("QUORATE_BENCH_BIN") or os.path.join(ROOT, "build", "bin", "quorate-bench")
Rows = dict[tuple[str, str], dict[str, Any]]


def compare(*arguments: str) -> tuple[subprocess.CompletedProcess[str], Rows]:
    """Tries again with more time if the machine was too busy to deliver anything."""
    with tempfile.NamedTemporaryFile() as results:
        for seconds in ("0.1", "3"):
            done = subprocess.run(
                [sys.executable, os.path.join(ROOT, "bench", "compare_cluster.py"), "--quorate",
                 BINARY, "--bench", BENCH, "--brokers", "quorate", "--runs", "1", "--scale", "0.02",
                 "--seconds", seconds, "--idle-seconds", seconds, "--warmup", "0",
                 "--json", results.name, *arguments],
                capture_output=True, text=True, timeout=600, check=False)
            if "no message was delivered" not in done.stderr:
                break
        rows = json.loads(results.read() or '{"results": []}')["results"]
    return done, {(row["load"], row["broker"]): row for row in rows}


@quorate_only
class Runs(unittest.TestCase):
    def test_every_load_on_one_node(self) -> None:
        done, rows = compare("--only", "all", "--nodes", "1", "--scale", "0.04", "--sessions",
                             "1000", "--visits", "1000", "--by-thread")
        self.assertIn(done.returncode, (0, 1), done.stderr)
        figures = {load: row["runs"][0] for (load, _), row in rows.items()}
        self.assertEqual(set(figures), set(TABLE) - {"F7"})
        self.assertEqual([name for run in figures.values() for name in run if "found" in name], [])
        self.assertEqual((figures["offline"]["devices"], figures["visits"]["devices"]), (32, 40))
        loop_row = r"\| F +\| quorate \| loop "
        if not re.search(loop_row, done.stdout):  # the short load ended before the first scrape
            done, _ = compare("--only", "F", "--nodes", "1", "--seconds", "5", "--by-thread")
        self.assertRegex(done.stdout, loop_row)

    def test_the_public_loads_of_one_node(self) -> None:
        loads = [name for name, load in PUBLIC.items() if load.nodes == 1]
        done, rows = compare("--only", ",".join(loads), "--scale", "0.2", "--seconds", "1")
        self.assertIn(done.returncode, (0, 1), done.stderr)
        figures = {load: rows[load, "quorate"]["runs"][0] for load in loads}
        self.assertEqual([name for run in figures.values() for name in run if "found" in name], [])
        # A small group is served on the loops' threads. Its worker would wake twice a message.
        self.assertLess(figures["sharedsub-1K-5-1K-1K"]["thread_switches.worker"], 0.5)

    def test_counts_per_message_on_three_nodes(self) -> None:
        for seconds in ("0.5", "5"):
            done, rows = compare("--only", "G", "--seconds", seconds)
            # A short load can end before the first scrape, or before the links report their counts.
            if ", syncs " in done.stderr and rows["G", "quorate"]["runs"][0]["grpc"] > 1:
                break
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        figures = rows["G", "quorate"]["runs"][0]
        # One message at a time takes at least two of each.
        self.assertGreater(figures["syncs"], 1)
        self.assertGreater(figures["grpc"], 1)
        self.assertGreater(figures["switches"], 1)

    def test_a_fleet_on_one_node_shares_syncs(self) -> None:
        # 2,000 messages a second. A busy machine may fall below the rate at which a node waits.
        for seconds in ("0.5", "3", "10"):
            done, rows = compare("--only", "B", "--nodes", "1", "--scale", "0.4", "--warmup", "0.5",
                                 "--seconds", seconds, "--set", "cluster.linger=20ms")
            self.assertIn(done.returncode, (0, 1), done.stderr)
            figures = rows["B", "quorate"]["runs"][0]
            self.assertEqual([name for name in figures if "found" in name], [])
            if figures.get("syncs", 1) < 0.2:
                return
        self.fail(f"too many syncs per message: {figures}")

    def test_a_build_that_does_not_start_is_reported_and_the_other_measured(self) -> None:
        done, rows = compare("--only", "idle", "--nodes", "1", "--baseline", BINARY,
                             "--set", "no.such_option=1")
        self.assertEqual(done.returncode, 2)
        self.assertIn("no.such_option", done.stderr)
        self.assertIn("exited with code", rows["idle", "quorate"]["note"])
        self.assertEqual(len(rows["idle", "baseline"]["runs"]), 1)

    def test_an_unknown_load_is_named(self) -> None:
        done, _ = compare("--only", "A,Z")
        self.assertEqual(done.returncode, 2)
        self.assertIn("unknown load 'Z'", done.stderr)


def missed(results: Results, nodes: int = 3, with_baseline: bool = True) -> list[str]:
    return [verdict.what for verdict in judge(results, nodes, with_baseline) if not verdict.met]


class Judging(unittest.TestCase):
    def test_medians_are_compared(self) -> None:
        for middle, expected in ((105, []), (106, ["F: cpu_us over baseline"])):
            self.assertEqual(missed(Results({
                ("F", "quorate"): [{"cpu_us": value, "rate": 1} for value in (1, 900, middle)],
                ("F", "baseline"): [{"cpu_us": 100, "rate": 1}]})), expected)

    def test_one_node_may_be_five_percent_slower(self) -> None:
        for rate, expected in ((96, []), (94, ["F: rate over baseline"])):
            self.assertEqual(missed(Results({
                ("F", "quorate"): [{"cpu_us": 104, "rate": rate}],
                ("F", "baseline"): [{"cpu_us": 100, "rate": 100}]}), nodes=1), expected)

    def test_a_paced_load_may_be_five_percent_later(self) -> None:
        for load, figure in ("B", "ack_p50_ms"), ("I", "e2e_p50_ms"):
            for latency, expected in ((0.52, []), (0.53, [f"{load}: {figure} over baseline"])):
                self.assertEqual(missed(Results({
                    (load, "quorate"): [{"cpu_us": 100, figure: latency}],
                    (load, "baseline"): [{"cpu_us": 100, figure: 0.5}]})), expected)

    def test_some_latencies_have_limits_of_their_own(self) -> None:
        for load, figure, nodes, limit in ("C", "ack_p50_ms", 1, 3), ("I", "e2e_p50_ms", 3, 1):
            for latency, expected in ((limit, []), (limit + 0.1, [f"{load}: {figure}"])):
                self.assertEqual(missed(Results({(load, "quorate"): [{figure: latency}]}), nodes),
                                 expected)

    def test_a_failed_peer_does_not_meet_a_target(self) -> None:
        results = Results({("window20", "quorate"): [{"cpu_us": 1}]})
        self.assertEqual(missed(results, with_baseline=False), [])
        results.notes["window20", "nats"] = "failed"
        self.assertEqual(missed(results, with_baseline=False), ["window20: cpu_us over nats"])

    def test_findings_and_a_missed_rate_count(self) -> None:
        for figures in ({"found.lost": 1.0}, {"rate_share": 0.8}):
            self.assertEqual(len(missed(Results({("A", "quorate"): [figures]}))), 1)

    def test_visits_that_grow_until_a_flush_are_not_flat(self) -> None:
        self.assertEqual(visit_figures([100] * 50 + [900] + [100] * 49)["growth"], 1)
        self.assertGreater(visit_figures([100 + 10 * (n % 50) for n in range(100)])["growth"], 3)


if __name__ == "__main__":
    unittest.main()
