#!/usr/bin/python3
"""Repairs in a cluster that still has a node of 0.5.0: tests/upgrade/repair.py OLD_BIN_DIR"""

import pathlib
import sys
import unittest

from lib.feature_level import level_of_cluster
from lib.nodes import CTL, FORM_DEADLINE
from lib.repair_case import FAILURE, FIRST, NEW_ID, SECOND, RepairCase, logged
from lib.wait import wait_until

OLD_LEVEL = 16


class MixedCase(RepairCase):
    old_folder = pathlib.Path()
    old = 0  # the index of the old node

    def prepare(self):
        self.nodes[self.old].binary = str(self.old_folder / "quorate")


class TheOldNodeHangs(MixedCase):
    old = 2

    def test_a_new_node_waits_for_it_and_takes_a_new_replica_id(self):
        self.wait_beside_a_hung_node()
        self.assert_healed(self.nodes[0], without=self.nodes[1])
        self.assertGreater(logged(self.nodes[0], NEW_ID), 0)


class TheOldNodeServes(TheOldNodeHangs):
    old = 1


class TheOldNodeIsDamaged(MixedCase):
    old = 1

    def repair(self, node, name, times):
        self.flip(node, name)
        self.nodes.await_ctl("node", "scrub", "--node", f"n{node.number}", code=FAILURE)
        self.await_event(node, "storage_repair_completed", times)

    def test_it_repairs_itself_as_before_and_keeps_its_replica_ids_after_its_upgrade(self):
        node = self.nodes[self.old]
        self.repair(node, FIRST, 1)
        new_ids = logged(node, NEW_ID)
        self.assertEqual((level_of_cluster(CTL, node), new_ids > 0), (OLD_LEVEL, True))
        self.assertEqual(node.terminate(), 0)
        node.binary = self.nodes[0].binary
        self.nodes.await_ready([node.launch()])
        wait_until(lambda: level_of_cluster(CTL, node) > OLD_LEVEL, "the level rises",
                   FORM_DEADLINE)
        self.repair(node, SECOND, 2)
        self.assertEqual(logged(node, NEW_ID), new_ids)
        self.assert_healed(without=self.nodes[2])


if __name__ == "__main__":
    MixedCase.old_folder = pathlib.Path(sys.argv.pop(1)).resolve()
    unittest.main()
