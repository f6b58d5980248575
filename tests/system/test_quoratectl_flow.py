#!/usr/bin/python3
"""What an operator sees of flow control on one node: the cases of lib/flow_operator_cases.py."""

import unittest

from lib import flow_operator_cases
from lib.ctl_case import CONFLICT, OK
from lib.nodes import Nodes


class Operator(flow_operator_cases.Operator):
    node_count = 1


class BelowFeatureLevel4(unittest.TestCase):
    def test_what_an_older_node_would_ignore_is_refused(self):
        nodes = Nodes(1, {"cluster.shards": 1, "cluster.feature_level": 3})
        self.addCleanup(nodes.stop)
        node = nodes.start()[0]
        for command in (("session", "list", "--away-for", "1s"),
                        ("session", "delete", "--away-for", "1s", "--yes"),
                        ("api", "call", "Shards.SessionDeleteAway", "--data",
                         '{"client_id": "c", "away_seconds": 1}'),
                        ("queue", "list", "--shared")):
            code, _, err = node.ctl(*command)
            self.assertEqual(code, CONFLICT, command)
            self.assertIn("feature level 3", err)
        code, _, err = node.ctl("queue", "list")
        self.assertEqual((code, err), (OK, ""))


if __name__ == "__main__":
    unittest.main()
