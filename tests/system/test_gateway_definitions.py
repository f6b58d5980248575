#!/usr/bin/python3
"""Where OPC UA and BACnet are refused: below their feature level, and in a build without OPC UA."""

import json
import unittest

from lib.build_options import NO_OPCUA, has_opcua, without_opcua
from lib.connectors import ConnectorCase
from lib.fixture_gateways import definition

WRONG, CONFLICT = 2, 6


class BelowLevel15(ConnectorCase):
    options = {"cluster.feature_level": 14}

    def assert_refused(self, kind):
        code, _, errors = self.try_put({"c": definition("plant", kind)})
        self.assertEqual((code, "needs feature level 15" in errors), (CONFLICT, True), errors)
        listed = json.loads(self.nodes[0].ctl("-o", "json", "connector", "list")[1])
        self.assertEqual(listed["connectors"], [])

    def test_bacnet_is_refused(self):
        self.assert_refused("bacnet")

    @unittest.skipUnless(has_opcua(), NO_OPCUA)
    def test_opc_ua_is_refused(self):
        self.assert_refused("opcua")


class WithoutOpcUa(ConnectorCase):
    @classmethod
    def prepare(cls, node):
        node.binary = without_opcua()

    def test_each_command_says_how_to_get_it(self):
        file = self.file("press.yaml", json.dumps(
            {"connectors": {"press": definition("plant", "opcua")}}))
        for command in (("put", file), ("test", "-f", file), ("browse", "press", "-f", file)):
            code, _, errors = self.ctl(*command)
            self.assertEqual(code, WRONG, errors)
            self.assertIn(
                "connector press: this build lacks opcua; it needs the build option "
                "-DQUORATE_OPCUA=ON. Debian 12 has no open62541, so use the container image or the "
                "package for Debian 13", errors)

    def test_the_other_gateways_stay(self):
        self.put({"floor": definition("building", "bacnet")})
        self.assertIn("bacnet", self.show("floor"))


if __name__ == "__main__":
    unittest.main()
