#!/usr/bin/python3
"""The outcomes in a trace and the log of connections, on three nodes."""

import unittest

from lib import mqtt_wire as wire
from lib.case import quorate_only
from lib.nodes import Nodes
from lib.trace_cases import TraceCases, make_options


@quorate_only
class ThreeNodes(TraceCases, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        nodes = Nodes(3, make_options(cls))
        cls.addClassCleanup(nodes.stop)
        cls.nodes = nodes.start()

    # The last by its name, since the cluster is shared.
    def test_without_a_quorum_a_publish_is_never_shown_as_accepted(self):
        self.leave("waiting", "open/stuck")
        writer = self.join("stuck", node=2)
        self.trace("--client", "stuck")
        for node in self.nodes[0], self.nodes[1]:
            node.kill()
        writer.send(wire.publish("open/stuck", b"m", qos=1, packet_id=1))
        line = self.line("publish")
        self.assertIn(line["outcome"], ("refused", "unknown"), line)
        self.assertRegex(line["why"], "quorum|connection ended")


if __name__ == "__main__":
    unittest.main()
