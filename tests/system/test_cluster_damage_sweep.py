#!/usr/bin/python3
"""No damage to a file crashes a node: it heals, or it says so and a salvage works.

QUORATE_SEED draws a sample. QUORATE_DAMAGE_SWEEP runs all cases whose names match its regular
expression instead, such as "." or "MANIFEST.* two stopped".
"""

import os
import random
import re
import unittest

from lib.case import quorate_only
from lib.damage_sweep import Sweep, all_damage

SAMPLE = 3  # for each number of nodes


@quorate_only
class DamageSweep(unittest.TestCase):
    def sweep(self, nodes, count):
        cases = [each for each in all_damage() if each.nodes == nodes]
        if pattern := os.environ.get("QUORATE_DAMAGE_SWEEP"):
            cases = [each for each in cases if re.search(pattern, str(each))]
        else:
            cases = random.Random(os.environ.get("QUORATE_SEED", "1") + nodes).sample(cases, SAMPLE)
        sweep = Sweep(self, count) if cases else None
        for damage in cases:
            with self.subTest(str(damage)):
                print(f"{damage}: {sweep.run(damage)}", flush=True)

    def test_a_single_node(self):
        self.sweep("alone", 1)

    def test_one_node_of_three(self):
        self.sweep("one", 3)

    def test_two_nodes_at_the_same_moment(self):
        self.sweep("two", 3)


if __name__ == "__main__":
    unittest.main()
