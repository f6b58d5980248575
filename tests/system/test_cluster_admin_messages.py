#!/usr/bin/python3
"""Test messages, the topic search and users given as fields, on three nodes."""

import json
import unittest

from lib.cluster_case import ClusterCase
from lib.ctl_case import OK, PARTIAL, UNAVAILABLE
from lib.message_cases import OPTIONS, MessageCases, call
from lib.nodes import MOVE_DEADLINE
from lib.wait import wait_until


class ThreeNodes(MessageCases, ClusterCase):
    options = OPTIONS


class Failing(ClusterCase):
    options = OPTIONS
    own = True

    def test_they_work_without_one_node_and_say_what_is_unknown_without_two(self):
        node, names = self.nodes[0], [f"t/{at}" for at in range(8)]
        self.assertEqual(call(node, "UserPut", name="ann", password="p")[0], OK)
        self.nodes[2].kill()
        wait_until(lambda: node.ctl("user", "set-groups", "ann", "ops")[0] == OK,
                   "the groups are set", MOVE_DEADLINE)
        for name in names:
            wait_until(lambda: node.ctl("topic", "publish", name, "v", "--retain")[0] == OK,
                       f"{name} is published", MOVE_DEADLINE)
        wait_until(lambda: node.ctl("topic", "search", "T/", "-o", "name")[:2]
                   == (OK, "\n".join(names) + "\n"), "all are found", MOVE_DEADLINE)
        self.nodes[1].kill()
        code, _, err = node.ctl("topic", "publish", "t/0", "w", "--retain", "--timeout", "30s")
        self.assertEqual(code, UNAVAILABLE, err)
        self.assertIn("the outcome is not known", err)
        wait_until(lambda: "$admin" not in node.ctl("client", "list")[1], "its client is gone")
        code, out, err = node.ctl("topic", "search", "t", "-o", "json", "--timeout", "30s")
        self.assertEqual(code, PARTIAL, err)
        self.assertEqual([each["part"] for each in json.loads(out)["missing"]],
                         [f"shard-{at}" for at in range(4)])


if __name__ == "__main__":
    unittest.main()
