#!/usr/bin/python3
"""The traffic of clients and the top lists on three nodes."""

import json
import unittest

from lib import mqtt_wire as wire
from lib.nodes import Nodes
from lib.traffic_cases import LISTENERS, OPTIONS, TRANSPORTS, TrafficCases
from lib.wait import wait_until


class ThreeNodes(TrafficCases, unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.nodes = Nodes(3, OPTIONS, TRANSPORTS, LISTENERS)
        cls.addClassCleanup(cls.nodes.stop)
        cls.nodes.start()

    # Its name sorts last, because it leaves no whole cluster for other tests.
    def test_without_a_node_the_lists_have_the_others_and_name_it(self):
        lost = self.show(self.join("lost", 2).client_id)["node"]
        survivor = self.join("survivor", 1)
        self.nodes[2].kill()

        def listed():
            survivor.send(wire.publish("still/here", b"1") * 20)
            reply = json.loads(self.nodes[0].ctl("-o", "json", "cluster", "overview")[1])
            return reply["top_missing"] == [lost] and "survivor" in [
                each["client_id"] for each in reply["top_publishers"]]
        wait_until(listed, "the survivor is listed, and the lost node is named")


if __name__ == "__main__":
    unittest.main()
