#!/usr/bin/python3
"""One node converts the data of 0.1.0 to today's rules, wherever it is killed."""

import unittest

import test_fixtures
from lib.broker import command_line
from lib.case import quorate_only
from lib.feature_level import FLOOR_LEVEL
from lib.interrupted_start import check_after_each_kill


@quorate_only
class OneNode(unittest.TestCase):
    def test_a_kill_at_any_step_loses_nothing(self):
        # The elections, the shards' rules and the node's start are separate writes.
        self.assertGreaterEqual(check_after_each_kill(test_fixtures.OneNode), 3)

    def test_a_level_below_the_floor_ends_the_start_before_anything_is_written(self):
        self.addCleanup(test_fixtures.OneNode.doClassCleanups)
        folder = test_fixtures.OneNode.unpack("level16/one-node.tar.xz")

        def files():
            return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}
        before = files()
        done = command_line("--set", f"node.data_dir={folder / 'n1'}",
                            "--set", f"cluster.feature_level={FLOOR_LEVEL - 1}")
        self.assertEqual(done.returncode, 2)
        self.assertIn(f"expected 0 or at least {FLOOR_LEVEL}", done.stdout)
        self.assertEqual(files(), before)


if __name__ == "__main__":
    unittest.main()
