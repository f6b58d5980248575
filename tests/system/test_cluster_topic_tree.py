#!/usr/bin/python3
"""`quoratectl topic tree` on three nodes."""

import json
import unittest

from lib.cluster_case import ClusterCase
from lib.ctl_case import OK, PARTIAL
from lib.nodes import MOVE_DEADLINE
from lib.topic_tree_cases import OPTIONS, TreeCases
from lib.wait import wait_until


class ThreeNodes(TreeCases, ClusterCase):
    options = OPTIONS


class Failing(ClusterCase):
    options = OPTIONS
    own = True

    def test_the_tree_is_whole_without_one_node_and_names_the_shards_without_two(self):
        writer, names = self.client(self.nodes[0]), [f"t/{at:02}" for at in range(20)]
        for name in names:
            writer.publish(name, "v", qos=1, retain=True)
        self.nodes[2].kill()
        wait_until(lambda: self.nodes[0].ctl("topic", "tree", "t", "-o", "name")[:2]
                   == (OK, "\n".join(names) + "\n"), "the tree is whole", MOVE_DEADLINE)
        self.nodes[1].kill()
        code, out, err = self.nodes[0].ctl("topic", "tree", "t", "-o", "json", "--timeout", "30s")
        self.assertEqual(code, PARTIAL, err)
        self.assertEqual([each["part"] for each in json.loads(out)["missing"]],
                         [f"shard-{at}" for at in range(4)])
        self.assertIn("no answer from shard-", err)


if __name__ == "__main__":
    unittest.main()
