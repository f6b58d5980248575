"""An ACL file per listener, on three nodes whose listeners have different ports."""

import unittest

from lib.case import quorate_only
from lib.listener_acl_cases import FILES, LISTENERS, TRANSPORTS, ListenerAclCases, write_files
from lib.nodes import Nodes


@quorate_only
class ThreeNodes(ListenerAclCases, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        nodes = Nodes(3, {"cluster.shards": 4}, TRANSPORTS, LISTENERS)
        cls.addClassCleanup(nodes.stop)
        for node in nodes:
            write_files(node, FILES)
        nodes.start()
        cls.nodes = list(nodes)


if __name__ == "__main__":
    unittest.main()
