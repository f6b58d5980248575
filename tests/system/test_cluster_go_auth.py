#!/usr/bin/python3
"""The ACL checks of an HTTP endpoint, with publishers and subscribers on different nodes."""

import unittest

from lib.case import quorate_only
from lib.go_auth import AclCases, UserStore
from lib.nodes import Nodes


@quorate_only
class ThreeNodes(AclCases, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.store = UserStore().start()
        cls.addClassCleanup(cls.store.stop)
        nodes = Nodes(3, {**cls.store.options(), "cluster.shards": 3})
        cls.addClassCleanup(nodes.stop)
        nodes.start()
        cls.near, cls.far = nodes[0], nodes[1]


if __name__ == "__main__":
    unittest.main()
