#!/usr/bin/python3
"""Deleting retained messages by filter, on three nodes."""

import unittest

from lib.cluster_case import ClusterCase
from lib.ctl_case import OK, PARTIAL
from lib.message_cases import audit_lines
from lib.nodes import MOVE_DEADLINE
from lib.retained_delete_cases import OPTIONS, RetainedDeleteCases, Retaining
from lib.wait import wait_until


class ThreeNodes(RetainedDeleteCases, ClusterCase):
    options = OPTIONS


class Failing(Retaining, ClusterCase):
    options = OPTIONS
    own = True

    def test_without_one_node_it_works_and_without_two_it_names_the_shards(self):
        node = self.nodes[0]
        self.retain([f"{site}/{at}" for site in ("one", "two") for at in range(20)])
        self.nodes[2].kill()
        wait_until(lambda: node.ctl("retained", "delete", "one/#", "--yes")[0] == OK,
                   "the first site is deleted", MOVE_DEADLINE)
        wait_until(lambda: node.ctl("retained", "list", "--topic", "one/#", "-o", "name")[:2]
                   == (OK, ""), "nothing of it is left", MOVE_DEADLINE)
        self.nodes[1].kill()
        code, out, err = node.ctl("retained", "delete", "two/#", "--yes")
        self.assertEqual((code, out), (PARTIAL, "removed at least 0 messages\n"), err)
        self.assertRegex(err, r"the result is incomplete: .*shard-0")
        wait_until(lambda: any(line["on"] == "two/#" and "shards failed" in line["after"]
                               for line in audit_lines(node, "retained delete")), "it is audited")


if __name__ == "__main__":
    unittest.main()
