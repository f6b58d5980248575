#!/usr/bin/python3
"""bench/scale_out.py and bench/zones.py run with tiny numbers, and made-up figures are judged."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from lib.broker import BINARY, ROOT
from lib.case import quorate_only

sys.path.append(os.path.join(ROOT, "bench"))
from cpu_quota import CpuQuota, find_parent  # noqa: E402
from interleaved import Results  # noqa: E402
from scale_out import judge  # noqa: E402

BENCH = os.environ.get("QUORATE_BENCH_BIN") or os.path.join(ROOT, "build", "bin", "quorate-bench")
CTL = os.path.join(os.path.dirname(BINARY), "quoratectl")


@quorate_only
class Runs(unittest.TestCase):
    def first_run(self, script: str, *arguments: str) -> dict[str, float]:
        """Tries again with more time if the machine was too busy to deliver anything."""
        with tempfile.NamedTemporaryFile() as results:
            for seconds in ("0.5", "5"):
                done = subprocess.run(
                    [sys.executable, os.path.join(ROOT, "bench", script), "--quorate", BINARY,
                     "--bench", BENCH, "--runs", "1", "--scale", "0.05", "--seconds", seconds,
                     "--warmup", "0", "--json", results.name, *arguments],
                    capture_output=True, text=True, timeout=600, check=False)
                if "no message was delivered" not in done.stderr:
                    break
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
            return dict(json.loads(results.read())["results"][0]["runs"][0])

    def test_without_a_quota_the_busiest_of_three_nodes_and_their_counts_are_found(self) -> None:
        figures = self.first_run("scale_out.py", "--only", "pairs", "--nodes", "3", "--set",
                                 "cluster.shards=3")
        self.assertTrue(1 <= figures["busiest"] < 3, figures)
        self.assertGreater(figures["commands"], 0)
        self.assertNotIn("used.0", figures)

    def test_a_node_under_a_quota_feeds_a_sink_and_leaves_no_cgroup(self) -> None:
        try:
            CpuQuota().remove()
        except RuntimeError as error:
            self.skipTest(str(error))
        before = set(find_parent()[0].glob("quorate-bench-*"))
        figures = self.first_run("scale_out.py", "--quota", "--only", "sink", "--nodes", "1",
                                 "--ctl", CTL)
        self.assertGreater(figures["rate"], 0)
        self.assertGreater(figures["used.0"], 0)
        self.assertLessEqual(set(find_parent()[0].glob("quorate-bench-*")), before)

    def test_a_puback_waits_for_the_delay_and_the_sync(self) -> None:
        if not shutil.which("c++"):
            self.skipTest("no C++ compiler")
        if b"san.so" in subprocess.check_output(["ldd", BINARY]):
            self.skipTest("a sanitizer's library must be loaded first")
        figures = self.first_run("zones.py", "--only", "G", "--delay-ms", "5", "--sync-ms", "10")
        self.assertGreaterEqual(figures["delay_ms"], 5)
        self.assertGreaterEqual(figures["sync_ms"], 10)
        self.assertGreaterEqual(figures["ack_p50_ms"], 2 * 5 + 10)


class Quota(unittest.TestCase):
    def test_version_2_uses_the_nearest_ancestor_that_passes_the_controller_on(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            home = Path(folder)
            (home / "fs/slice/scope").mkdir(parents=True)
            (home / "fs/slice/cgroup.subtree_control").write_text("cpu memory\n")
            (home / "fs/slice/scope/cgroup.subtree_control").write_text("\n")
            (home / "cgroup").write_text("0::/slice/scope\n")
            (home / "mounts").write_text(f"cgroup2 {home}/fs cgroup2 rw 0 0\n")
            quota = CpuQuota(home)
            self.assertEqual(quota.path.parent, home / "fs/slice")
            for cores, written in ((0.2, "4000 20000"), (None, "max 20000")):
                quota.limit(cores)
                self.assertEqual((quota.path / "cpu.max").read_text(), written)


def missed(results: Results, quota: bool = True) -> list[str]:
    return [line for line, met in judge(results, quota) if not met]


class Judging(unittest.TestCase):
    def test_the_gain_follows_from_the_cpu_time_and_the_busiest_node(self) -> None:
        small = [{"rate": 1.0, "cpu_us": cpu_us, "busiest": 1.02} for cpu_us in (40, 10, 500)]
        for cpu_us, busiest, lines in ((48, 1.02, []),
                                       (48, 1.14, ["pairs, 7 nodes over 3: 1.74, at least 1.9"]),
                                       (50, 1.02, ["pairs, 7 nodes over 3: 1.87, at least 1.9"])):
            large = [{"rate": 1.0, "cpu_us": cpu_us, "busiest": busiest}]
            self.assertEqual(missed({("pairs", "quorate", 3): small,
                                     ("pairs", "quorate", 7): large}, quota=False), lines)

    def test_under_a_quota_the_gain_is_that_of_the_median_rates(self) -> None:
        small = [{"rate": rate} for rate in (100.0, 10.0, 500.0)]
        for rate, lines in ((171.0, []), (169.0, ["pairs, 7 nodes over 3: 1.69, at least 1.7"])):
            self.assertEqual(missed({("pairs", "quorate", 3): small,
                                     ("pairs", "quorate", 7): [{"rate": rate}]}), lines)

    def test_a_load_may_lose_a_twentieth_of_the_baselines_rate(self) -> None:
        for rate, count in ((96.0, 0), (94.0, 1)):
            self.assertEqual(len(missed({("sink", "quorate", 3): [{"rate": rate}],
                                         ("sink", "baseline", 3): [{"rate": 100.0}]})), count)

    def test_a_finding_in_one_run_is_a_miss(self) -> None:
        runs = [{"rate": 1.0}, {"rate": 1.0, "found.lost": 1.0}, {"rate": 1.0}]
        self.assertEqual(missed({("group", "quorate", 3): runs}), ["group, 3 nodes: found lost"])


if __name__ == "__main__":
    unittest.main()
