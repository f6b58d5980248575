#!/usr/bin/python3
"""A stopped cluster of an earlier release opens whole although one of its nodes is missing."""

import shutil
import unittest

import test_cluster_fixtures as whole
from lib.case import quorate_only
from lib.feature_level import FLOOR_LEVEL, level_of_cluster
from lib.interrupted_start import check_after_each_kill
from lib.nodes import CTL, FORM_DEADLINE
from lib.wait import wait_until


class OneReturnsLate:
    @classmethod
    def before_start(cls, nodes):
        alone = nodes[0].launch()
        wait_until(lambda: "a leader of the meta group" in alone.readiness()[1], alone.output,
                   FORM_DEADLINE)
        cls.cluster.await_ready([alone, nodes[1].launch()])
        assert level_of_cluster(CTL, alone) == FLOOR_LEVEL


class OneIsLost(OneReturnsLate):
    @classmethod
    def before_start(cls, nodes):
        super().before_start(nodes)
        shutil.rmtree(nodes[2].data_dir)


class OneReturnsLateAtLevel8(OneReturnsLate, whole.ThreeNodesOfLevel8):
    pass


class OneIsLostAtLevel12(OneIsLost, whole.ThreeNodesOfLevel12):
    pass


class OneIsLostAtLevel16(OneIsLost, whole.ThreeNodesOfLevel16):
    pass


@quorate_only
class Kills(unittest.TestCase):
    def test_a_kill_at_any_step_loses_nothing(self):
        class OfLevel3(whole.ThreeNodes):
            running = 2
            test_the_replicas_of_every_group_are_equal = None  # that needs all nodes
        # An election, both starts, the raise and the shards' rules are separate writes.
        self.assertGreaterEqual(check_after_each_kill(OfLevel3), 4)


if __name__ == "__main__":
    unittest.main()
