#!/usr/bin/python3
"""A cluster in which only some nodes were built with OPC UA."""

import json
import os
import unittest

from lib.build_options import NO_OPCUA, has_opcua, without_opcua
from lib.connectors import ConnectorCase
from lib.fixture_gateways import definition

WRONG = 2


@unittest.skipUnless(has_opcua(), NO_OPCUA)
class MixedBuilds(ConnectorCase):
    """n3 lacks it."""

    count = 3

    @classmethod
    def prepare(cls, node):
        if node.number == 3:
            node.binary = without_opcua()

    def test_the_listed_nodes_run_it_and_the_other_one_serves_its_topics(self):
        lacking = self.nodes[2]
        self.put({"press": {**definition("plant", "opcua"), "nodes": ["n1", "n2"]}})
        code, _, errors = lacking.ctl("connector", "put",
                                      os.path.join(self.folder, "connectors.yaml"))
        self.assertEqual((code, "this build lacks opcua" in errors), (WRONG, True), errors)
        client = self.client(node=lacking)
        client.subscribe("plant/opcua/speed/result", qos=1)

        def assert_rejected(qos):
            client.publish("plant/opcua/speed/set", b"101", qos=qos)
            result = json.loads(client.message().payload)
            self.assertEqual((result["result"], "100" in result["error"]), ("rejected", True))
        holder = self.await_state("press", "retrying")
        assert_rejected(0)
        self.assertEqual(lacking.ctl("node", "drain", f"n{holder.number}", "--wait")[0], 0)
        self.failed_node = holder
        self.assertIsNot(self.await_state("press", "retrying"), lacking)
        assert_rejected(1)
        lacking.lines_since(0, "connector_unreadable")


if __name__ == "__main__":
    unittest.main()
